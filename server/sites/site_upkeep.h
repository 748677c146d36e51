// SiteUpkeep: what a linked node does at intervals, whatever its links do.
//
//   - a round of marks (mark_book.h), four times in each anti-entropy-interval
//   - it notes which edges are linked, retires those that stay away, and lists its site's addresses
//   - it drops old conflicts, and purges the dead rows that all sites hold
//   - without a cluster, it counts what is set aside, and stores how far its writes have come
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <optional>
#include <string>

#include "server/cluster/replication/set_aside_watch.h"
#include "server/sites/link_table.h"
#include "server/sites/purge/site_purger.h"

namespace syntropy {

class SiteUpkeep {
 public:
  /// Both outlive this; no job of the context's `work` may be left when it goes.
  SiteUpkeep(const LinkContext& context, LinkTable& links);

  /// The reign or the digest is another: all marks are void.
  void reset(TimeMs now);
  /// To be called often.
  void tick(const SiteList& list, TimeMs now);

  /// Takes the purge a step further, if one is due. Returns when the next one is; UINT64_MAX: a step is under way,
  /// or this node leads no slot. Steps follow each other far more quickly than ticks.
  TimeMs pump_purger(TimeMs now);

  /// When tick() has something to do, unless a link or a commit brings work sooner.
  TimeMs next_deadline() const;
  /// Of a site of one node: a core site holds its writes up to this stamp. 0: none has said so since the start.
  HlcStamp delivered(const SiteList& list);

  /// Why the last round has failed. Empty: it has not.
  const std::string& error() const { return error_; }
  const SitePurger& purger() const { return purger_; }

 private:
  void begin_round(const SiteList& list);
  void await_shard(const MarkBook::Round& round, const SiteStore::StoredMarks& stored);
  void end_round(const Status& status);
  void tend_list(const SiteList& list, TimeMs now);
  HlcStamp max_promise(const SiteList& list);
  void drop_old_conflicts();

  const LinkContext& context_;
  LinkTable& links_;
  LoopCalls calls_{context_};
  TimeMs began_at_ = 0;  // of the last reset()
  TimeMs round_at_ = 0;  // UINT64_MAX: one is under way
  TimeMs list_at_ = 0;
  uint64_t links_begun_ = 0;  // when the last round began
  bool is_dropping_ = false;  // drop_old_conflicts() is under way
  HlcStamp delivered_ = 0;
  std::string error_;
  SitePurger purger_;
  SetAsideWatch set_aside_{context_.keyspace(), context_.work};
};

}  // namespace syntropy

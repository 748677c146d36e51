// SiteStore: what links and operators do to the store of a primary. Each call is one commit, unless it says
// otherwise. It fails with kUnavailable if this node doesn't lead the slots, or has begun another lineage.
//
// Thread safety: any thread that may wait for the disk. reign() and is_site_loading() don't wait.
#pragma once

#include <algorithm>
#include <functional>
#include <iterator>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>

#include "server/sites/echo_table.h"
#include "server/sites/link_terms.h"
#include "server/sites/site_home.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/site_log.h"
#include "storage/types/sites/offline_work.h"

namespace syntropy {

/// For as long as it stays equal, the store keeps all that it has taken from other sites.
struct Reign {
  SlotRanges slots;  // LedSlots::led
  LineageId lineage;

  bool operator==(const Reign&) const = default;
};

/// For what needs a linked store.
inline Status not_a_site() {
  return Status::invalid_argument("this node is no site: see 'syntropy site --help'");
}

/// Collects the writes that lose in the merges of one link. Any thread.
class LoserList {
 public:
  void add(SiteLosers more) {
    const std::lock_guard lock(mutex_);
    std::ranges::move(more.theirs, std::back_inserter(losers_.theirs));
    std::ranges::move(more.own, std::back_inserter(losers_.own));
  }
  SiteLosers take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(losers_, {});
  }

 private:
  std::mutex mutex_;
  SiteLosers losers_;
};

class SiteStore {
 public:
  /// Both outlive this, and the keyspace's engine has a log. While `is_disk_spent`
  /// holds, merge() takes only deletions. It is called on any thread, and may be empty.
  SiteStore(Keyspace& keyspace, SiteHome& home, std::function<bool()> is_disk_spent = {})
      : keyspace_(keyspace), home_(home), is_disk_spent_(std::move(is_disk_spent)) {}

  Keyspace& keyspace() const { return keyspace_; }
  SiteLog& log() const { return keyspace_.site_log(); }
  /// Where the engine's log ends, for SiteHome. Under the keyspace's lock, it has all rows that log() has.
  uint64_t shard_offset() const { return keyspace_.engine().log()->state().end; }
  SiteHome& home() const { return home_; }
  const EchoTable& echoes() const { return echoes_; }
  Reign reign() const;
  /// Whether a slot of the site is not known to be loaded, here or at another primary.
  bool is_site_loading() const;

  /// What create() and join() would refuse.
  Status check_create() const;
  Status check_join(const SiteList& list) const;
  /// Makes the store the founder's. kAlreadyExists: it is linked. kInvalidArgument: it has swapped databases.
  Status create(const SiteList& list);
  /// Makes an empty store that of a new site; it may have been given a list before, if it has loaded
  /// nothing. Removes dead rows first, in several commits. kInvalidArgument says why it isn't empty.
  /// An edge of one node may hold keys. Those under its write prefixes become offline work (offline_work.h).
  Status join(const SiteList& list);
  /// To be called before each comparison, in the lane of changes. The first call of a lineage removes the dead keys
  /// of the slots that a core site's shard has yet to load. They may be from before join(), which removes only those
  /// that the primary of that time had. The comparisons bring the group's own again.
  Status drop_deletions_of_unloaded_slots();
  /// Takes the list of another primary of this site.
  Status adopt(const SiteList& list);
  /// Stores and syncs what `change` makes of the list, unless that is an error or no change.
  /// kInvalidArgument: the store isn't linked.
  Status change_list(const std::function<Status(SiteList*)>& change);
  /// Of an edge. Stores and syncs what take_renewal() does (edge_renewal.h).
  Status renew(std::string_view renewal);
  /// Makes the store, which must be all of its site, an ordinary one. It keeps its keys.
  Status unlink();
  /// Of a site of one node: another site holds its writes up to this stamp. Reads the disk.
  Result<HlcStamp> delivered() const;
  /// Stores a later such stamp, without a sync.
  Status note_delivered(HlcStamp stamp);
  /// Merges a piece of the offline work (offline_work.h).
  Result<OfflineMerge> merge_offline_piece();
  /// Stores work that find_offline_work() has found before the store was emptied, and syncs it.
  Status keep_offline_work(const OfflineWork& work);
  /// Drops the oldest conflicts, as trim_conflicts() does (storage/merge/set_aside.h).
  Status drop_old_conflicts();
  /// Retires this site, and has it serve no keys, so that it can be emptied.
  Status close_site();

  struct Merging {
    /// The store has had the peer's writes up to this stamp.
    HlcStamp received = 0;
    /// The other core sites may lack these rows for good, so this one passes them on.
    bool passes_on = false;
    /// Rows to remove first, if they are as old as their slot's stamp in `watermark`.
    std::span<const std::string> purged = {};
    const SlotStamps* watermark = nullptr;
    /// Of an edge: the rows and `purged` go to SiteMerger::mirror(), whatever their stamps.
    bool mirrors = false;
    /// Gets the writes that have lost. May be null.
    std::shared_ptr<LoserList> losers = nullptr;
  };
  /// kInvalidArgument: the peer may not send one of the rows. kNoSpace: the disk is nearly full.
  /// Other errors are SiteMerger's.
  Result<SiteMergeCounts> merge(const LinkTerms& terms, std::span<const SiteRow> rows,
                                const Merging& merging);
  /// The store has all rows that the peer had at that LinkStart. So it takes the peer's marks for its
  /// slots that were not loaded.
  Status finish_loading(const LinkTerms& terms, const LinkStart& start);

  struct StoredMarks {
    HlcStamp clock = 0;  // as write_site_marks() gives it, but not above the date
    SlotRanges unloaded;
  };
  using MarksChange = std::function<SiteMarks(SiteMarks stored, const SlotRanges& owned)>;
  /// It also fails if the list no longer has that digest. A site of one node promises no clock above
  /// `max_clock`, so that a wrong date of its own can be undone (VersionClock::promise()).
  Result<StoredMarks> change_marks(const Reign& reign, uint64_t digest, const MarksChange& change,
                                   HlcStamp max_clock = UINT64_MAX);

 private:
  /// With `reign` unset, any lineage will do.
  Status commit(const std::optional<Reign>& reign, const std::function<Status(Tick&)>& fill);
  /// It also fails if this edge has got other prefixes since the link began.
  Status commit_for(const LinkTerms& terms, const std::function<Status(Tick&)>& fill);
  Status keep_dead_rows();
  Status empty_store();
  Status check_join(const SiteList& list, bool keeps_keys) const;
  /// It takes the keyspace's lock.
  bool may_keep_keys(const SiteList& list) const;
  HlcStamp last_flush() const;

  Keyspace& keyspace_;
  SiteHome& home_;
  const std::function<bool()> is_disk_spent_;
  EchoTable echoes_;
  LineageId cleaned_lineage_;  // of the last drop_deletions_of_unloaded_slots() that has succeeded
};

}  // namespace syntropy

// SiteTroubles: what goes wrong in the simulation, within the sites and between them, and what their
// operators do meanwhile.
//
// Thread safety: none.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sites/site_clients.h"
#include "tests/sites/site_operator.h"

namespace syntropy::testing {

class SiteTroubles {
 public:
  /// All outlive this.
  SiteTroubles(SiteWorld& world, SiteOperator& site_operator, SiteClients& clients,
               SiteFigures& figures)
      : world_(world), operator_(site_operator), clients_(clients), figures_(figures) {}

  /// Chooses the kinds of trouble of this run. They go on while the world is troubled.
  void begin();
  /// Whether all that was broken is mended. Call it often once the world is no longer troubled.
  bool mend();
  /// Whether the node's log up to `mark` went with its disk, and its shard was recovered from a shorter log.
  bool has_lost(const LinkedNode& node, const LogMark& mark) const;

 private:
  using Nodes = std::vector<LinkedNode*>;
  /// From the reports of a node.
  struct LoadSeen {
    TimeMs loading_until = 0;
    std::map<std::string, uint64_t> comparisons;  // by the name of the peer
  };
  /// The one disk that a run may lose.
  struct LostDisk {
    LinkedNode* node = nullptr;
    NodeId shard;
    LogMark log;                               // how far the log on that disk had come
    std::optional<TimeMs> stalled_since = {};  // unset: the shard needs no operator
    std::optional<LogMark> kept =
        {};  // the log from which the shard goes on; unset: it was not recovered
  };

  void strike();
  /// `undo` runs after that time, or at the first mend().
  void for_a_while(TimeMs max_ms, std::function<void()> undo);
  void cut(const Nodes& from, const Nodes& to, int change);
  void cut_for(const Nodes& one, const Nodes& other, TimeMs max_ms, bool is_both_ways = true);
  Nodes all_but(const Nodes& nodes) const;
  /// Null: none fits.
  LinkedNode* any_node_that(const std::function<bool(LinkedNode*)>& fits);
  bool have_all_joined() const;
  bool has_edges(const SimSite& site) const;
  bool has_source(const SimSite& site) const;

  void part_two_sites();
  void isolate_site();
  void isolate_node();
  void kill();
  void kill_for(LinkedNode& node, TimeMs max_ms);
  void lose_power();
  void stop_process();
  void fail_disk();
  void lose_disk();
  void lose_disk_of(LinkedNode& node);
  void lose_only_copy();
  void set_clock();
  void skip_days();
  void lose_messages();
  void fail_over();
  void move_slots();
  void pause();
  void retire();
  void rescope();
  void rotate_secret();
  void keep_copy();
  void restore_copy(LinkedNode& node, const std::shared_ptr<std::unique_ptr<MemoryDisk>>& disk,
                    size_t write_number);
  void find_heirs();
  void retire_if_refused();
  void retire_heirs();
  LinkedNode* survivor_behind_witness() const;
  void recover_if_stalled();

  SiteWorld& world_;
  SiteOperator& operator_;
  SiteClients& clients_;
  SiteFigures& figures_;
  std::vector<void (SiteTroubles::*)()> kinds_;
  std::map<uint64_t, std::function<void()>> undos_;
  uint64_t undo_count_ = 0;
  std::map<std::pair<std::string, std::string>, int> cuts_;  // how many troubles cut each way
  // One was retired, or comes from an old copy, or the secret has changed, or a shard has no copy.
  bool has_lost_site_ = false;
  std::optional<LostDisk> lost_disk_;
  bool is_pausing_ = false;
  LinkedNode* restored_ = nullptr;
  std::set<const SimSite*> heirs_;
  std::map<const LinkedNode*, LoadSeen> loads_;
};

}  // namespace syntropy::testing

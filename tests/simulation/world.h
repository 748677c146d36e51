// World: what the clients, the troubles and the checks of one simulation (simulation.h) share: the
// mix, the nodes, their network, the random numbers, the ledger, the observer, the excuses, and what has
// happened so far.
//
// The order of the random draws decides what a seed does.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "tests/simulation/excuses.h"
#include "tests/simulation/health_watch.h"
#include "tests/simulation/ledger.h"
#include "tests/simulation/mix.h"
#include "tests/simulation/observer.h"
#include "tests/simulation/rare_states.h"
#include "tests/simulation/shard_watch.h"
#include "tests/simulation/sim_node.h"
#include "tests/support/memory_network.h"

namespace syntropy::testing {

/// What a test breaks on purpose in the nodes' surroundings. Faults of the nodes' own code are
/// planted: tests/planted/simulated.txt.
enum class WorldFault : uint8_t {
  kNone,
  kSyncsLie,    // a sync says that it is done, and forgets everything at the loss of power
  kEarlyPurge,  // a replica's compaction drops rows with an expiry that the log has not declared dead
  kNoLinger,    // whose slot it was is forgotten before whose it is now is heard
};

struct SimulationOptions {
  uint64_t seed = 1;
  Narrowing narrowing = {};
  TimeMs trouble_ms = 15'000;
  bool trace = false;          // prints what happens
  std::string trace_key = {};  // and what the nodes have of this key
  /// Violations that don't contain it are passed over: a mutant breaks more than one invariant.
  std::string only{};
  WorldFault world_fault = WorldFault::kNone;
};

struct SimulationFigures {
  uint64_t writes = 0;
  uint64_t acknowledged = 0;
  uint64_t unchanged = 0;   // requests that found nothing to change, such as DEL of a missing key
  uint64_t early = 0;       // early replies
  uint64_t linearized = 0;  // replies that BankClients have checked
  uint64_t refused = 0;     // nobody served the slot
  uint64_t flushes = 0;
  uint64_t compared = 0;    // looks at a replica that had just been found equal to its primary
  uint64_t moves = 0;       // of slots, that were begun
  uint64_t moved = 0;       // and came to their end
  uint64_t events = 0;      // of trouble
  TimeMs rest_ms = 0;       // from the end of trouble until the cluster was one
  uint64_t trace_hash = 0;  // of everything sent
  RareStates reached;
  UsedExcuses excuses;  // at the end of the run
};

/// What has happened in a run. Nodes are named by their index.
struct Past {
  struct Flush {
    SlotRanges slots;  // whose keys it may have deleted
    TimeMs at = 0;
  };

  NodeTimes lost_disk;  // its disk was emptied, salvaged, damaged or replaced by an older one
  NodeTimes lost_power;
  NodeTimes forgotten;                   // another node was told to forget it, or it got a new id
  TimeMs resolver_fails_until = 0;       // lookups may fail until then; UINT64_MAX: DNS is down
  std::vector<NodeId> former_ids;        // of members that have come back as new nodes
  bool has_changed_members = false;      // an operator or a lost disk may have resized a shard
  std::vector<Flush> flushes;            // with or without a reply
  std::set<std::string> set_aside_keys;  // of all rows that a shard has had set aside

  /// The nodes whose disks have counted for nothing at that time or later.
  NodeBits given_up_since(TimeMs time) const {
    return lost_disk.since(time) | forgotten.since(time);
  }
  /// Whether a flush at that time or later may have deleted the keys of the slot.
  bool may_have_flushed(uint16_t slot, TimeMs since) const;
};

class World {
 public:
  /// Draws the mix. The nodes are not started.
  explicit World(const SimulationOptions& options);
  ~World();

  const SimulationOptions& options() const { return options_; }
  const Mix& mix() const { return mix_; }
  SimSettings& settings() { return settings_; }
  SeededRandom& random() { return random_; }
  /// Apart from random(), so that the rest of a run doesn't depend on the deletions.
  SeededRandom& deletions_random() { return deletions_random_; }
  MemoryNetwork& network() { return network_; }
  MemoryDns& dns() { return dns_; }
  Ledger& ledger() { return ledger_; }
  Observer& observer() { return observer_; }
  Past& past() { return past_; }
  SimulationFigures& figures() { return figures_; }
  const SimulationFigures& figures() const { return figures_; }
  ShardWatch& shards() { return shards_; }
  const HealthWatch& health() const { return health_; }
  Excuses& excuses() { return excuses_; }
  /// Brings shards(), health() and excuses() up to date. Without any call, nothing is excused.
  void watch_faults();
  void reach(RareState state) { figures_.reached.set(static_cast<size_t>(state)); }
  bool has_reached(RareState state) const { return figures_.reached[static_cast<size_t>(state)]; }

  // --- time --------------------------------------------------------------------------------------

  TimeMs now() const { return network_.now(); }
  void in(TimeMs ms, std::function<void()> job) { network_.at(now() + ms, std::move(job)); }
  /// Ends early at a violation.
  void run_for(TimeMs ms);
  /// Asks `done` every 100 ms. False after `most` ms, or at a violation.
  bool run_until(const std::function<bool()>& done, TimeMs most);
  /// True during the part of the run in which clients write and things go wrong.
  bool troubled() const { return troubled_; }
  void set_troubled(bool troubled) { troubled_ = troubled; }
  /// Mix::spell_percent. No trouble strikes before spell_end().
  void begin_spell();
  TimeMs spell_end() const { return spell_end_; }
  /// The last step of a trouble has come: if there is a spell, it begins anew.
  void renew_spell() {
    if (now() < spell_end_) begin_spell();
  }
  /// Draws how long a process stays away: up to about `max_ms`, or to the end of a spell.
  TimeMs downtime_ms(TimeMs max_ms);

  // --- nodes -------------------------------------------------------------------------------------

  const std::vector<std::unique_ptr<SimNode>>& nodes() const { return nodes_; }
  SimNode& node(size_t index) { return *nodes_[index]; }
  SimNode& any_node() { return *nodes_[random_.below(nodes_.size())]; }
  /// One more, which is not started.
  SimNode& add_node();
  /// Null if no node has this id.
  SimNode* find(const NodeId& id);
  /// At rest: the primary that serves the slot.
  SimNode& owner_of(uint16_t slot);
  /// The others that are up and in the same shard as this one, which is up.
  std::vector<SimNode*> peers_of(SimNode& node);
  /// SimNode::Watch::goes_on.
  void on_resume(std::function<void(SimNode&)> resumed) { watch_.goes_on = std::move(resumed); }
  /// Whether a node that is up has forgotten this one, and has not met it again.
  bool is_forgotten(const SimNode& node) const;

  // --- violations and the trace ------------------------------------------------------------------

  /// The first violation ends the run.
  void fail(std::string what);
  /// The same, unless a rollback excuses it. judge_rollbacks() has the last word on that.
  void fail_unless_rolled_back(const Loss& loss, std::string what);
  /// The same for a write of the key, which is missing now. A later flush is no violation.
  void report_loss(std::string_view key, TimeMs written_at, std::string what);
  /// At the end of the run.
  void judge_rollbacks();
  bool over() const { return !violation_.empty(); }
  const std::string& violation() const { return violation_; }
  void trace(const std::string& what) const;
  /// Traces the node's state if it differs from what was traced last.
  void trace_change(SimNode& node);

 private:
  std::string describe(SimNode& node, bool all);
  std::string describe_row(SimNode& node) const;
  void trace_nodes();
  bool claimed_out_of_reach(uint16_t slot) const;

  const SimulationOptions options_;
  const Mix mix_;
  SeededRandom random_;
  SeededRandom deletions_random_;
  MemoryNetwork network_;
  MemoryDns dns_{network_};
  SimSettings settings_;
  SimNode::Watch watch_;
  Observer observer_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
  ShardWatch shards_{*this};
  HealthWatch health_{*this};
  Excuses excuses_{*this};
  std::vector<std::pair<Loss, std::string>> doubts_;  // that wait for judge_rollbacks()
  Ledger ledger_;
  Past past_;
  bool troubled_ = false;
  TimeMs spell_end_ = 0;
  std::map<size_t, std::string> traced_;  // by node
  std::string violation_;
  SimulationFigures figures_;
};

}  // namespace syntropy::testing

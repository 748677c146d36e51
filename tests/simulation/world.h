// World: what the clients, the troubles and the checks of one simulation (simulation.h) share: the
// mix, the nodes, their network, the random numbers, the ledger, the observer, and what has happened so far.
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
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "tests/simulation/impairments.h"
#include "tests/simulation/ledger.h"
#include "tests/simulation/mix.h"
#include "tests/simulation/observer.h"
#include "tests/simulation/rare_states.h"
#include "tests/simulation/sim_node.h"
#include "tests/support/memory_network.h"

namespace syntropy::testing {

/// What a test breaks on purpose in the nodes' surroundings. Faults of the nodes' own code are
/// planted: tests/planted/simulated.txt.
enum class WorldFault : uint8_t {
  kNone,
  kSyncsLie,  // a sync says that it is done, and forgets everything at the loss of power
  kPurge,     // tombstones go at once, whoever may still have what they delete
  kNoLinger,  // whose slot it was is forgotten before whose it is now is heard
  kAllHeard,  // a primary believes at once that nobody has rows that it lacks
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
  uint64_t guaranteed = 0;  // by several nodes
  uint64_t ordered = 0;     // writes that MajorityClients have checked
  uint64_t linearized = 0;  // replies that BankClients have checked
  uint64_t set_aside = 0;   // transfers of BankClients
  uint64_t refused = 0;     // nobody served the slot
  uint64_t lost_with_disks = 0;
  uint64_t purged = 0;  // deletions of which nothing is left
  uint64_t absent = 0;  // deletions of keys that weren't there
  uint64_t flushes = 0;
  uint64_t compared = 0;    // looks at a replica that had just been found equal to its primary
  uint64_t moves = 0;       // of slots, that were begun
  uint64_t moved = 0;       // and came to their end
  uint64_t events = 0;      // of trouble
  TimeMs rest_ms = 0;       // from the end of trouble until the cluster was one
  uint64_t trace_hash = 0;  // of everything sent
  RareStates reached;
};

/// What has happened in a run that the checks of merge mode must allow for. Impairments has what those of
/// strict mode do. Nodes are named by their index.
struct Past {
  bool may_have_lost = false;   // acknowledged writes: with a disk, the power or a member
  bool forced = false;          // a failover without the primary's consent was asked for
  bool took_over = false;       // a failover without an election was asked for
  std::set<size_t> forgotten;   // nodes that were forgotten at some time
  std::set<size_t> slow;        // nodes whose links are, or were, slow
  std::vector<TimeMs> lost_at;  // by node: when its disk last lost something; 0: never
  std::map<LineageId, uint64_t> skewed_at;  // Write::skewed_at
  TimeMs resolver_fails_until = 0;          // lookups may fail until then; UINT64_MAX: DNS is down
  std::vector<NodeId> former_ids;           // of members that have come back as new nodes
  size_t changed_disks = 0;                 // empty, salvaged or older ones
  bool lost_unnoticed = false;              // a node may lack acknowledged writes, and not know it
  bool left_strict = false;                 // the nodes were told to merge for a while

  /// Whether a write that a majority has acknowledged may be missing at a later primary.
  bool breaks_majority() const {
    return took_over || !forgotten.empty() || changed_disks > 1 || lost_unnoticed;
  }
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
  Impairments& impairments() { return impairments_; }
  void reach(RareState state) { figures_.reached.set(static_cast<size_t>(state)); }
  bool has_reached(RareState state) const { return figures_.reached[static_cast<size_t>(state)]; }

  // --- what the checks allow for -----------------------------------------------------------------

  /// kNone if the shards were never strict.
  Excuse excuse() const { return mix_.strict ? impairments_.excuse() : Excuse::kNone; }
  bool is_always_strict() const { return mix_.strict && !past_.left_strict; }
  bool is_linearizable() const {
    return is_always_strict() && excuse() == Excuse::kNone && !impairments_.has_merged_tails();
  }
  /// Whether an acknowledged write may be missing in the end.
  bool may_have_lost() const {
    return excuse() != Excuse::kNone || (!is_always_strict() && past_.may_have_lost);
  }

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
  bool is_forgotten(const SimNode& node) const;
  std::vector<Engine*> other_stores(const SimNode& but);
  /// Tells the ledger of deletions that the node has purged.
  void note_purges(SimNode& node);
  std::vector<Ledger::Number> held_by(SimNode& node);
  /// For the ledger: a write of that key, executed by that node now.
  Write write_at(SimNode& node, const std::string& key);

  // --- violations and the trace ------------------------------------------------------------------

  /// The first violation ends the run.
  void fail(std::string what);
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
  Impairments impairments_{nodes_};
  Ledger ledger_;
  Past past_;
  bool troubled_ = false;
  TimeMs spell_end_ = 0;
  std::map<size_t, std::string> traced_;  // by node
  std::string violation_;
  SimulationFigures figures_;
};

}  // namespace syntropy::testing

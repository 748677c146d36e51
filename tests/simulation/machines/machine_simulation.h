// MachineSimulation: a cluster of machines in virtual time, which nobody places by hand.
//
//   1. Three machines form, in some seeds under faults.
//   2. Machines come and go under faults (fleet.h), while clients write (key_clients.h, bank_clients.h).
//   3. The faults end, and the cluster must settle.
//
// It checks all the time what observer.h says, and that a shard with slots never goes below three members.
// In the end the layout is even, the copies are equal, and no acknowledged write is lost. Nothing is excused.
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/bank_clients.h"
#include "tests/simulation/machines/fleet.h"
#include "tests/simulation/machines/key_clients.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class MachineSimulation {
 public:
  /// The narrowing doesn't count.
  explicit MachineSimulation(const SimulationOptions& options);

  /// Runs to the end; the first violation in words, or nothing.
  std::string run();
  const Mix& mix() const { return world_.mix(); }
  const SimulationFigures& figures() const { return world_.figures(); }

 private:
  struct Placed {
    SimNode* node;
    const SimMachine* machine;
  };
  using Shards = std::map<NodeId, std::vector<Placed>>;

  void look();
  void look_at_members(SimNode& node);
  void send_requests();
  void settle(const std::string& what);
  std::string unrest();  // why the layout is not as it should be; empty: it is
  std::string unrest_of(const std::vector<Placed>& members, size_t shards);

  World world_;
  Fleet fleet_{world_};
  BankClients banks_{world_};
  KeyClients keys_{world_};
  std::set<NodeId> whole_shards_;  // that have had three members
};

}  // namespace syntropy::testing

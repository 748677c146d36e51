// Fleet: the machines of one simulation, what their operator does to them, and the faults that strike them.
//
// Machines join, are removed, stay away for long, and are lost for good. Meanwhile processes are killed and
// halted, machines lose power, links are cut, disks hang, and a second planner gives orders.
//
// A machine is lost or stays away only when the cluster has replaced the one before it. And no machine loses
// power while a lost one has yet to be replaced. Either could take a shard's majority, which is the operator's to mend.
//
// Thread safety: none.
#pragma once

#include <deque>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "tests/simulation/machines/sim_machine.h"

namespace syntropy::testing {

class Fleet {
 public:
  /// Draws the zones, the shards of a machine, and the kinds of faults.
  explicit Fleet(World& world);

  /// Starts three machines, one after the other.
  void found();
  /// Until World::troubled() is false: changes of the machines, and faults.
  void begin_changes();
  void begin_faults();
  /// Ends all faults. Starts another machine if fewer than three would be left.
  void repair();
  /// Several times a second.
  void look();

  /// Those that are meant to be in the cluster.
  const std::vector<SimMachine*>& staying() const { return staying_; }
  /// Those that were told to leave, and have yet to.
  const std::vector<SimMachine*>& leaving() const { return leaving_; }
  uint64_t shards_per_machine() const { return shards_; }

 private:
  enum class Fault : uint8_t {
    kKillNode,
    kKillMachine,
    kStopMachine,
    kLosePower,
    kLoseAllPower,
    kHaltProcess,
    kIsolate,
    kPartition,
    kCutLink,
    kHangDisk,
    kSecondPlanner,
    kOldOrder,
  };

  SimMachine& add_machine();
  SimMachine& any_machine();
  void change();
  bool may_lose_one() const;
  void take_away(bool is_for_good);
  void remove(SimMachine& machine);
  void strike();
  void cause(Fault fault, TimeMs span_ms);
  void restart_in(TimeMs ms, SimMachine& machine);
  void cut(SimMachine& from, SimMachine& to, TimeMs span_ms);
  void isolate(SimMachine& machine, TimeMs span_ms);
  void apply_cut(const SimMachine& from, const SimMachine& to);
  bool is_wanted(const SimMachine& machine) const;
  bool is_known(const NodeId& id) const;

  World& world_;
  std::vector<std::string> zones_;
  uint64_t shards_ = 1;
  TimeMs lost_after_ms_ = 0;
  std::vector<Fault> faults_;
  TimeMs fault_pause_ms_ = 0;
  std::vector<std::unique_ptr<SimMachine>> machines_;
  std::vector<SimMachine*> staying_;
  std::vector<SimMachine*> leaving_;
  bool is_formed_ = false;      // a shard has had three members
  SimMachine* away_ = nullptr;  // until the cluster has forgotten it, or it has returned
  bool is_lost_ = false;        // away_ won't return
  std::multiset<std::pair<const SimMachine*, const SimMachine*>> cuts_;
  std::deque<PlacementStep> orders_;  // the last ones of any planner
};

}  // namespace syntropy::testing

// SimMachine: a front and its nodes in virtual time. They run the server's FrontAgent and NodeAgent. This class
// stands for server/machine: it starts, stops and retires nodes as the front's agent says.
//
// Each process has a host of its own on the network. So a cut of machines is a cut of many pairs of hosts.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/machines/front_agent.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class SimMachine {
 public:
  struct Options {
    std::string name;
    std::string zone;
    uint64_t shards = 1;
    TimeMs lost_after_ms = 0;
    /// Called with each new process, before its first start.
    std::function<void(SimMachine&, SimNode&)> added;
  };

  /// `world` outlives this. The machine is off.
  SimMachine(World& world, Options options);

  const std::string& name() const { return options_.name; }
  const std::string& zone() const { return options_.zone; }
  SimNode& front() { return front_; }
  /// Those with a folder that isn't retired.
  const std::vector<SimNode*>& nodes() const { return nodes_; }
  /// The front and the nodes.
  std::vector<SimNode*> processes() const;
  size_t retired() const { return retired_; }
  bool is_on() const { return front_.up(); }
  /// Null while it is off, or has just started.
  std::shared_ptr<const MachineReport> report() const {
    return agent_ ? agent_->report() : nullptr;
  }

  /// Does nothing while it is on, or while its disk hangs.
  void start();
  /// The front's process ends, and its nodes with it.
  void kill();
  void lose_power();
  /// As on SIGTERM: its primaries hand over, and it is off a moment later.
  void stop_in_order();
  void hang_disk(DiskHang hang);
  /// For so long, the front says that it has run longest. So it plans beside the planner until that has heard
  /// of it. With `order`, it gossips that in place of its own, as a planner with an old view would.
  void usurp(TimeMs span_ms, const std::optional<PlacementStep>& order);

 private:
  SimNode& add_process(const std::function<void(ClusterNodeOptions*)>& amend);
  void add_node();
  void start_node(SimNode& node);
  void tick_front();
  FrontAgent::Local local();

  World& world_;
  const Options options_;
  SimNode& front_;
  std::vector<SimNode*> nodes_;
  size_t retired_ = 0;
  std::optional<FrontAgent> agent_;
  DiskHang hang_ = DiskHang::kNone;
  bool is_stopping_ = false;
  TimeMs usurps_until_ = 0;
  std::optional<PlacementStep> old_order_;
};

}  // namespace syntropy::testing

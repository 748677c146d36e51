// NetworkTrouble: what goes wrong between the nodes of a simulation.
//
// Thread safety: none.
#pragma once

#include <set>

#include "tests/simulation/world.h"

namespace syntropy::testing {

class NetworkTrouble {
 public:
  explicit NetworkTrouble(World& world) : world_(world) {}

  // Kinds of trouble. Each draws the nodes that it hits.
  void partition();
  void isolate();
  void one_way();
  void bridge();
  void cut_link();
  void heal_network();
  void slow_links();
  void message_trouble();
  /// For all nodes, or for one.
  void fail_resolver();
  void repair_resolver();

  /// In one direction.
  void cut(const SimNode& from, const SimNode& to);
  /// In one direction, unless one of the two is dark.
  void heal(const SimNode& from, const SimNode& to);
  /// The node has lost its power: it is cut off until reconnect().
  void go_dark(const SimNode& node);
  /// Does nothing unless the node is dark.
  void reconnect(const SimNode& node);

 private:
  void cut_both(const SimNode& a, const SimNode& b);

  World& world_;
  std::set<size_t> dark_;
  bool has_hung_lookups_ = false;
};

}  // namespace syntropy::testing

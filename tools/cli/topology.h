// TopologyFinder: which nodes serve which slots, for a single server, a replica set, a cluster, or the
// primary that a Sentinel names. It remembers the nodes that it has heard of, and asks them when the
// given one is down.
//
// Thread safety: one thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/protocol/client/node_connection.h"
#include "storage/base/slot_ranges.h"
#include "tools/cli/inner_ports.h"

namespace syntropy {

struct ShardNodes {
  NodeAddress primary;
  std::vector<NodeAddress> replicas = {};
  SlotRanges slots = SlotRanges::all();
};

struct Topology {
  std::vector<ShardNodes> shards;          // at least one; each has slots
  std::vector<NodeAddress> slotless = {};  // primaries, if they were asked for
  bool is_cluster = false;
  bool is_syntropy = false;
  bool is_of_machines = false;  // then `slotless` has only the primaries of new shards

  /// Whether the same primaries serve the same slots.
  bool has_same_owners(const Topology& other) const;
  std::vector<NodeAddress> all_nodes() const;
};

/// For requests beside the main work, which must not hold that up for long.
NodeAddress impatient(NodeAddress address);

struct TopologyOptions {
  bool lists_slotless = false;
  bool wants_primary = false;      // a single server that is a replica stands for its primary
  std::string sentinel_name = {};  // of the primary; empty: the only one that the Sentinel has
};

/// Whether the front of a machine listens there: the process that has no keys. False without an answer.
bool is_front_of_machine(const NodeAddress& address);

class TopologyFinder {
 public:
  /// The password and the TLS options of `address` are used for all nodes.
  explicit TopologyFinder(const NodeAddress& address, TopologyOptions options = {})
      : given_(address), options_(std::move(options)), seeds_{address} {}

  /// Each call begins with another node, because one that is cut off names former primaries. Errors
  /// name the node. kUnavailable: trying again may help.
  Result<Topology> find();
  /// Whether any node has ever answered.
  bool was_reached() const { return was_reached_; }

 private:
  Result<Topology> ask(const NodeAddress& seed);
  Result<Topology> ask_cluster(const NodeAddress& seed, NodeConnection& connection);
  Result<Topology> ask_set(const NodeAddress& seed, NodeConnection& connection);
  Result<Topology> ask_sentinel(const NodeAddress& seed, NodeConnection& connection);
  void add_seed(const NodeAddress& node);

  const NodeAddress given_;
  const TopologyOptions options_;
  std::vector<NodeAddress> seeds_;
  std::shared_ptr<InnerPorts> ports_ = std::make_shared<InnerPorts>();
  size_t turn_ = 0;
  bool was_reached_ = false;
  bool is_cluster_ = false;
  bool is_of_machines_ = false;
};

}  // namespace syntropy

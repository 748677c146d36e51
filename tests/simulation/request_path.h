// The path of a client's request through a simulated node. All clients take it, and decide none of
// these steps themselves:
//
//   1. admit     may this node serve the slot now?
//   2. execute   by the authority of the routing that admitted the request
//   3. wait      for the sync, and then for copies on replicas, before the client is answered
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "server/config/write_acks.h"
#include "tests/simulation/sim_node.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

/// A request that a node has admitted.
struct Admitted {
  SimNode* node = nullptr;
  uint64_t generation = 0;  // Routing::generation at that moment
  TimeMs began = 0;         // SimNode::began() at that moment
};

/// Nullopt if the node would not execute a write to the slot now.
std::optional<Admitted> admit_at(SimNode& node, uint16_t slot);
/// At a random one of the nodes that admit it, be it an old primary. Nullopt if none does.
std::optional<Admitted> admit_anywhere(World& world, uint16_t slot);
/// For a request that has waited since: the same process runs, and it has a lease.
bool may_still_execute(const Admitted& request);

/// Runs `command` in a tick of its own, and commits that.
Status execute_admitted(const Admitted& request, const std::function<void(Tick&)>& command);

/// Calls `reply` once what the node has committed is durable; never if the sync fails.
void when_durable(SimNode& node, std::function<void()> reply);
/// After when_durable(). Calls `reply` once enough replicas hold what the node has committed; never
/// if they don't in time.
void when_copied(SimNode& node, WriteAcks acks, std::function<void()> reply);

}  // namespace syntropy::testing

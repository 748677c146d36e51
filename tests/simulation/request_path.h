// The path of a client's request through a simulated node. All clients take it, and decide none of
// these steps themselves:
//
//   1. admit     the server's admit() (server/execution/admission.h)
//   2. execute   by the authority of the routing that admitted the request
//   3. wait      the server's ReplyGate (server/execution/reply_gate.h)
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "server/execution/copies.h"
#include "tests/simulation/sim_node.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

/// A request that a node has admitted.
struct Admitted {
  SimNode* node = nullptr;
  std::shared_ptr<const Routing> routing;  // that has admitted it; a thread keeps it, too
  TimeMs began = 0;                        // SimNode::began() at that moment
  Guarantee guarantee = {};
};

/// What kind of request a client sends.
struct Wish {
  WriteAcks acks = WriteAcks::kMajority;
  bool writes = true;
  bool only_deletes = false;
};

/// Nullopt if the node would not execute the request for the key now.
std::optional<Admitted> admit_at(SimNode& node, std::string_view key, const Wish& wish = {});
/// Nullopt if the node would not execute FLUSHDB now.
std::optional<Admitted> admit_flush_at(SimNode& node);
/// At a random one of the nodes that admit it, be it an old primary. Nullopt if none does.
std::optional<Admitted> admit_anywhere(World& world, std::string_view key, const Wish& wish = {});
/// For a request that has waited since: the same process runs, it has a lease, and its volume is not
/// frozen.
bool may_still_execute(const Admitted& request);

/// Runs `command` in a tick of its own, and commits that.
Status execute_admitted(const Admitted& request, const std::function<void(Tick&)>& command);

/// After a commit that has succeeded: calls `reply` when its gate opens, and never if that fails.
/// What a tick without writes has read is no promise on a failed disk, so there is no reply then.
void when_released(SimNode& node, bool wrote, const Guarantee& guarantee,
                   std::function<void()> reply, TimeMs timeout_ms = SimNode::kWriteAcksTimeoutMs);

}  // namespace syntropy::testing

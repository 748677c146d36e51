// Requests that the ledger records (ledger.h), and the checks of them:
//
//   at the reply   as many disks have synced the write as its client has asked for
//   at rest        the ledger has no gap, unless a rollback excuses it (excuses.h); a write that was
//                  rolled back is set aside, if a node has kept it
//
// Thread safety: none.
#pragma once

#include <functional>
#include <string>

#include "tests/simulation/request_path.h"

namespace syntropy::testing {

/// All that the key holds at the node, which is up, as a short text. Empty: the key is absent.
std::string value_at(SimNode& node, const std::string& key);

/// Runs `command`, which changes no other key. The request must not be answered early. Calls `replied`,
/// if that is set, when the client gets its reply within `timeout_ms`.
void execute_recorded(World& world, const Admitted& request, const std::string& key,
                      const std::function<void(Tick&)>& command,
                      const std::function<void()>& replied = {},
                      TimeMs timeout_ms = SimNode::kWriteAcksTimeoutMs);

/// After the request has flushed its node. The keys of the slots `served` are gone if it gets its reply.
/// Those of the slots `moving` may be gone.
void record_flush(World& world, const Admitted& request, const SlotRanges& served,
                  const SlotRanges& moving);

/// At rest.
void check_recorded_writes(World& world);

}  // namespace syntropy::testing

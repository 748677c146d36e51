// What `syntropy status` and `syntropy cluster` print of machines, and how a machine is removed.
//
// Thread safety: one thread. Functions that take a client block.
#pragma once

#include <cstddef>
#include <string>

#include "server/services/health/machine_view.h"
#include "tools/cli/cluster_client.h"

namespace syntropy {

/// A line for each machine.
std::string machine_table_text(const MachineView& view);
/// The running step, and up to `max_steps` of those to come.
std::string placement_text(const MachineView& view, size_t max_steps);

/// As the entry sees them. `without`: a machine by its id, address or host; empty: none. The error is the
/// node's refusal.
Result<MachineView> ask_placement(ClusterClient& cluster, const std::string& without);

/// Has the cluster empty `plan.without`, and waits until the cluster has forgotten it. After an error the
/// removal may go on; the message says so.
Status remove_machine(ClusterClient& cluster, const std::vector<ClusterMember>& members,
                      const MachineView& plan);

}  // namespace syntropy

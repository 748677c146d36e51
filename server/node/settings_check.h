// Whether a node may start with its users and options. A start and `--check-config` ask the same.
//
// Thread safety: any thread, while nothing else uses the keyspace.
#pragma once

#include "server/services/settings/start_settings.h"

namespace syntropy {

class Keyspace;

/// kInvalidArgument: nothing would guard the bus (bus_guard.h), or an edit of the node's files would cause a
/// mass eviction (server/services/upkeep/eviction_limit.h). Without a keyspace, only the bus is checked.
Status check_start_settings(const StartSettings& start, Keyspace* keyspace);

}  // namespace syntropy

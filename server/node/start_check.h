// What `syntropyd --check-config` does: finds all that would stop a start, and changes nothing.
//
// Users, certificates, secrets, addresses and the store are read by the code that a start uses. What a start
// would create or bind is only tested for. If a node runs in the data directory, it holds the store and the
// ports, so these are not examined.
//
// Thread safety: one thread, once in a process: it renames commands, as a start does.
#pragma once

#include <vector>

#include "server/config/config.h"
#include "storage/base/status.h"

namespace syntropy {

struct StartCheck {
  std::vector<Status> refusals;  // empty: a start would succeed
  bool is_running = false;       // a process has the store open
};

StartCheck check_start(const Config& config);

/// Of `machine yes`: whether its nodes have the memory and the ports that they need. A start asks this too.
Status check_machine(const Config& config, bool is_running);

}  // namespace syntropy

#include "server/node/settings_check.h"

#include "server/node/bus_guard.h"
#include "server/services/upkeep/eviction_limit.h"

namespace syntropy {

Status check_start_settings(const StartSettings& start, Keyspace* keyspace) {
  if (const Status guarded = check_bus_at_start(start.config, start.users); !guarded.ok())
    return guarded;
  // A node whose files are unchanged has run before, and must start again. So must a machine's node, which
  // has no files. Such a node refuses the limit while it runs.
  const bool has_edits = start.has_edits && start.config.machine.front_id.empty();
  return keyspace != nullptr && has_edits ? check_eviction_at_start(start.config, *keyspace)
                                          : Status();
}

}  // namespace syntropy

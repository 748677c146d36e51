// Makes a store that keeps dead rows, and is no site, a standalone store. That is the store of a shard of
// versions 1.x, or of a site that has left its group. Its leader does this; followers replay it.
//
//   1. One commit changes DeadRows::kKept to kLeaving. From then on, all writes are those of a standalone store.
//   2. A pass over the summaries of large values does what such a store does when a value dies. Otherwise
//      compaction could drop a head whose parts are still listed, and dead parts would never be swept.
//   3. One commit changes kLeaving to kDropped. Compaction takes dead rows once the shard has committed that.
//
// After a restart or a failover, the pass begins again. A site's store only gets the record `dead-rows` in place
// of the records `replication/` of versions 1.x.
//
// Thread safety: any thread that may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// At most one commit; nearly always there is nothing to do. `now_ms` is Unix time. Errors are those of reading
/// and of Tick::commit(). The caller makes it durable.
Status step_dead_row_change(Keyspace& keyspace, uint64_t now_ms);

}  // namespace syntropy

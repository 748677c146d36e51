// Functions of Keyspace whose callers have yet to call storage/upkeep/ themselves.
#include "storage/keyspace/keyspace.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/discard.h"
#include "storage/upkeep/part_sweeper.h"

namespace syntropy {

Result<uint64_t> Keyspace::expire_due(uint64_t now_ms, uint64_t limit) {
  return syntropy::expire_due(*this, now_ms, limit);
}

Result<uint64_t> Keyspace::listed_parts() { return count_listed_parts(*this); }

Status Keyspace::discard_rows() { return syntropy::discard_rows(*this); }

}  // namespace syntropy

// Eviction: deletes the keys that are worth least, until the rest fit into a number of bytes.
//
// As in Redis, the choice is among samples. The SizeLedger draws keys, and a short run of rows is read at
// each, without the lock. Then the coldest keys are deleted as DEL does it.
//
// Thread safety: one thread at a time, which may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>

#include "storage/base/random.h"
#include "storage/base/status.h"
#include "storage/keyspace/size_ledger.h"

namespace syntropy {

class Keyspace;

/// Which keys go first.
enum class EvictionOrder : uint8_t { kLeastRecent, kLeastFrequent, kSoonestExpiry, kRandom };

struct EvictionTerms {
  uint64_t target_bytes = 0;  // as the SizeLedger counts them
  EvictionOrder order = EvictionOrder::kLeastRecent;
  bool only_expiring = false;
  uint32_t samples = 5;  // keys that are looked at for each that goes; at least 1, above 64 as 64
  SizeLedger::Slots slots = SizeLedger::Slots().set();  // whose keys may go
  uint64_t routing_generation = UINT64_MAX;             // Tick::set_routing_generation()
  uint64_t now_ms = 0;                                  // Unix time
};

/// Deletes at most 512 keys in one commit, each with the event "evicted", and says how many. 0: the target
/// is met, or others have deleted the chosen keys. kNotFound: no key may go. Other errors are those of reading
/// and of Tick::commit(). The caller makes it durable.
Result<uint64_t> evict_some(Keyspace& keyspace, const EvictionTerms& terms, Random& random);

}  // namespace syntropy

#include "storage/keyspace/space/dead_space.h"

#include <algorithm>

namespace syntropy {
namespace {

// Deleting has paused when no more than this has died for so long.
constexpr uint64_t kDeletionPauseMs = 10'000;
constexpr uint64_t kPauseDeletedBytes = uint64_t{64} << 10;
constexpr uint64_t kPauseExpiredKeys = 1000;
// Less is not worth a compaction, however small the store is.
constexpr uint64_t kMinDeadBytes = uint64_t{1} << 20;

}  // namespace

bool DeadSpace::take_if_due(const Moment& moment, const std::function<uint64_t()>& store_bytes) {
  const Totals now{deleted_bytes_.load(std::memory_order_relaxed), moment.expired_keys};
  const bool is_busy = now.deleted_bytes - at_pause_.deleted_bytes > kPauseDeletedBytes ||
                       now.expired_keys - at_pause_.expired_keys > kPauseExpiredKeys;
  if (!is_busy && moment.now_ms - pause_began_ms_ < kDeletionPauseMs) return false;
  at_pause_ = now;
  pause_began_ms_ = moment.now_ms;
  const uint64_t deleted_bytes = now.deleted_bytes - at_compaction_.deleted_bytes;
  const uint64_t expired_keys = now.expired_keys - at_compaction_.expired_keys;
  if (is_busy || (deleted_bytes < kMinDeadBytes && expired_keys == 0)) return false;

  // Expiry doesn't read the rows, so an expired key counts as one of average size.
  const uint64_t all_bytes = store_bytes();
  const uint64_t key_bytes = all_bytes / std::max<uint64_t>(moment.keys + expired_keys, 1);
  const uint64_t dead_bytes = deleted_bytes + expired_keys * key_bytes;
  if (dead_bytes < kMinDeadBytes || dead_bytes * kRewrittenPerFreed < all_bytes) return false;
  at_compaction_ = now;
  return true;
}

}  // namespace syntropy

#include "storage/keyspace/space/dead_space.h"

#include <algorithm>

namespace syntropy {
namespace {

constexpr uint64_t kDeletionPauseMs = 10'000;
// Less is not worth a compaction, however small the store is.
constexpr uint64_t kMinDeadBytes = uint64_t{1} << 20;

// How much may die during a pause. A trickle of small deaths, as of locks, must not keep much dead
// data on the disk. Under a faster load, RocksDB compacts by itself.
uint64_t max_bytes_in_pause(uint64_t dead_bytes) {
  constexpr uint64_t kShareOfDead = 64;
  constexpr uint64_t kAlwaysAllowedBytes = uint64_t{64} << 10;
  return std::clamp(dead_bytes / kShareOfDead, kAlwaysAllowedBytes, kMinDeadBytes);
}

}  // namespace

bool DeadSpace::take_if_due(uint64_t now_ms, const std::function<uint64_t()>& store_bytes) {
  const uint64_t deleted_bytes = deleted_bytes_.load(std::memory_order_relaxed);
  const uint64_t dead_bytes = deleted_bytes - at_compaction_;
  const bool is_busy = deleted_bytes - at_pause_ > max_bytes_in_pause(dead_bytes);
  if (!is_busy && now_ms - pause_began_ms_ < kDeletionPauseMs) return false;
  at_pause_ = deleted_bytes;
  pause_began_ms_ = now_ms;
  if (is_busy || dead_bytes < kMinDeadBytes) return false;
  if (dead_bytes * kRewrittenPerFreed < store_bytes()) return false;
  at_compaction_ = deleted_bytes;
  return true;
}

}  // namespace syntropy

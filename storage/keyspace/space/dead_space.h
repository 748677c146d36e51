// DeadSpace: says when a compaction of the whole store should free the space of what was deleted or
// has expired. RocksDB compacts only while it is written to, so a quiet node would keep that space.
//
// A compaction is due when a tenth of the store has died since the last one, and little dies any more.
// So it rewrites at most ten bytes for each one that it frees: no more than the compactions that every
// byte goes through once it is written.
//
// Thread safety: note_deleted() from any thread, take_if_due() from one at a time.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

namespace syntropy {

class DeadSpace {
 public:
  static constexpr uint64_t kRewrittenPerFreed = 10;

  /// A commit has deleted rows of so many bytes, before compression. Expired rows count as deleted
  /// once a compaction may take them.
  void note_deleted(uint64_t bytes) { deleted_bytes_.fetch_add(bytes, std::memory_order_relaxed); }
  /// Since the start.
  uint64_t deleted_bytes() const { return deleted_bytes_.load(std::memory_order_relaxed); }

  /// To be called about once a second. `now_ms` is monotonic. True: the caller compacts, and counting
  /// begins anew. `store_bytes` is asked only when the answer depends on it.
  bool take_if_due(uint64_t now_ms, const std::function<uint64_t()>& store_bytes);

 private:
  std::atomic<uint64_t> deleted_bytes_{0};  // since the start
  uint64_t at_compaction_ = 0;              // deleted_bytes_ at the last compaction
  uint64_t at_pause_ = 0;                   // deleted_bytes_ when the present pause began
  uint64_t pause_began_ms_ = 0;
};

}  // namespace syntropy

// Stop points: named places at which a test can hold a thread, so that a race needs no luck. See
// tests/support/thread_stop.h.
//
// A stop point changes when a thread goes on, never what it does. Without a test it costs one load.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>

namespace syntropy {

enum class StopPoint : uint8_t {
  kRowRead,       // a row has been read from the engine, and is not in the row cache yet
  kBatchWritten,  // the engine has a commit's batch; the row cache and the counts don't show it yet
  kTickCommitted,   // other threads see a tick's writes, and Durability has not counted them yet
  kSlotRowsSummed,  // the trees have read many rows of a slot, and will read more
};

/// Null, unless a test wants to hold a thread.
inline std::atomic<void (*)(StopPoint)> stop_point_hook{nullptr};

/// Called by the thread that passes the point.
inline void pass_stop_point(StopPoint point) {
  if (const auto hook = stop_point_hook.load(std::memory_order_acquire)) hook(point);
}

}  // namespace syntropy

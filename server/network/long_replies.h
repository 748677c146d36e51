// LongReplies: one connection's part of all long replies that wait in this process.
//
// A timer applies 'maxmemory-clients'. Between two of its rounds, clients that don't read could be given
// more long replies than there is memory. So those are also counted at once.
//
// Thread safety: an object belongs to one thread at a time. The sum is shared by all threads.
#pragma once

#include <atomic>
#include <cstdint>

#include "server/config/config.h"
#include "server/services/clients/client.h"
#include "server/system/logger.h"
#include "server/system/process_limits.h"

namespace syntropy {

/// 'maxmemory-clients' of this node, in bytes. UINT64_MAX: there is no limit.
inline uint64_t client_memory_limit(const Config& config) {
  const uint64_t bytes = config.clients.max_memory.resolve(process_limits().memory_bytes);
  return bytes == 0 ? UINT64_MAX : bytes / config.storage.memory_shares;
}

class LongReplies {
 public:
  /// Less is left to the timer.
  static constexpr uint64_t kMinBytes = uint64_t{4} << 20;

  LongReplies() = default;
  ~LongReplies() { count(0); }
  LongReplies(const LongReplies&) = delete;
  LongReplies& operator=(const LongReplies&) = delete;

  /// The connection's replies now take so many bytes. Returns the bytes of all other connections, or 0
  /// if this one has no long replies.
  uint64_t count(uint64_t bytes) {
    if (bytes < kMinBytes) bytes = 0;
    if (bytes == 0 && bytes_ == 0) return 0;
    const uint64_t of_others = all_bytes.fetch_add(bytes - bytes_) - bytes_;
    bytes_ = bytes;
    return bytes == 0 ? 0 : of_others;
  }

 private:
  static inline std::atomic<uint64_t> all_bytes{0};

  uint64_t bytes_ = 0;
};

/// Whether the client must be closed for `bytes` of replies, beside what LongReplies::count() has
/// returned. It logs that. One client alone is left to its own output limit.
inline bool exceeds_client_memory(uint64_t of_others, uint64_t bytes, const Client& client,
                                  const Config& config) {
  if (of_others == 0 || bytes < LongReplies::kMinBytes || client.shared.no_evict ||
      client.shared.replica || of_others + bytes <= client_memory_limit(config))
    return false;
  logger().warn("closing client {}: client buffers exceed 'maxmemory-clients' with its {} bytes",
                client.address, bytes);
  return true;
}

}  // namespace syntropy

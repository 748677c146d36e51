#include "server/services/upkeep/background_pace.h"

#include <chrono>
#include <thread>

namespace syntropy {

void pace_background_write(Keyspace& keyspace) {
  constexpr uint64_t kMaxUnreadLogBytes = uint64_t{1} << 20;
  constexpr std::chrono::milliseconds kLookInterval{2};
  constexpr int kMaxLooks = 50;
  const ReplicationLog* const log = keyspace.replication_log();
  const auto is_behind = [&] {
    return keyspace.engine().is_behind() ||
           (log != nullptr && log->unread_bytes() > kMaxUnreadLogBytes);
  };
  for (int looks = 0; looks < kMaxLooks && is_behind(); ++looks)
    std::this_thread::sleep_for(kLookInterval);
}

void pace_spool_step(Keyspace& keyspace) {
  // The keyspace's lock is not fair. This gives a thread that has waited for it the time to wake up.
  constexpr std::chrono::microseconds kWakeTime{100};
  std::this_thread::sleep_for(kWakeTime);
  pace_background_write(keyspace);
}

}  // namespace syntropy

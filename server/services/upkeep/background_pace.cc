#include "server/services/upkeep/background_pace.h"

#include <chrono>
#include <thread>

#include "storage/keyspace/spool/spool_applier.h"

namespace syntropy {
namespace {

bool is_far_behind(Keyspace& keyspace) {
  constexpr uint64_t kMaxUnreadLogBytes = uint64_t{1} << 20;
  const ReplicationLog* const log = keyspace.replication_log();
  return keyspace.engine().is_behind() || keyspace.spools().is_braked() ||
         (log != nullptr && log->unread_bytes() > kMaxUnreadLogBytes);
}

template <class Condition>
void pause_while(const Condition& condition) {
  constexpr std::chrono::milliseconds kLookInterval{1};
  constexpr int kMaxLooks = 100;
  for (int looks = 0; looks < kMaxLooks && condition(); ++looks)
    std::this_thread::sleep_for(kLookInterval);
}

}  // namespace

void pace_background_write(Keyspace& keyspace) {
  pause_while([&] { return is_far_behind(keyspace); });
}

void pace_spool_step(Keyspace& keyspace) {
  const SpoolApplier applier(keyspace);
  pause_while([&] { return is_far_behind(keyspace) || applier.is_ahead_of_replicas(); });
}

}  // namespace syntropy

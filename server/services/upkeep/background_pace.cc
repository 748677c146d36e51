#include "server/services/upkeep/background_pace.h"

#include <chrono>
#include <thread>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/spool/spool_applier.h"

namespace syntropy {
namespace {

// A write of a client is answered only when all that lies before it in the log is committed.
bool has_much_uncommitted(Keyspace& keyspace) {
  constexpr uint64_t kMaxUncommittedBytes = uint64_t{1} << 20;
  const CommitLog* const log = keyspace.engine().log();
  if (log == nullptr) return false;
  const LogState state = log->state();
  return state.role == LogRole::kLeader && state.end > state.committed + kMaxUncommittedBytes;
}

bool is_far_behind(Keyspace& keyspace) {
  return keyspace.engine().is_behind() || keyspace.spools().is_braked() ||
         has_much_uncommitted(keyspace);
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

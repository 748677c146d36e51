#include "server/cluster/sets/write_pause.h"

#include "server/cluster/write_fence.h"

namespace syntropy {
namespace {

constexpr TimeMs kLastWritesMs = 2000;  // less than half of a manual failover's time

}  // namespace

void WritePause::begin(TimeMs now) {
  is_paused_ = true;
  stop_at_ = now + WriteFence::kGraceMs;
}

void WritePause::tick(TimeMs now) {
  if (now < stop_at_) return;
  stop_at_ = Transport::kNoAlarm;
  const uint64_t stop = ++stops_;
  const auto await_copies = [this, stop] {
    if (stop != stops_) return;
    replication_.await_last_writes(transport_.now() + kLastWritesMs,
                                   [this, stop](const LogPoint& end) {
                                     if (stop == stops_) events_.stopped(end);
                                   });
    events_.waiting();
  };
  work_.change([this, await_copies] {
    if (keyspace_.pause_writes(true).ok()) transport_.post(await_copies);
  });
}

void WritePause::end() {
  if (!is_paused_.exchange(false)) return;
  stop_at_ = Transport::kNoAlarm;
  ++stops_;
  work_.change([this] {
    (void)keyspace_.pause_writes(false);  // only a pause can be refused
    transport_.post([this] {
      if (!is_paused_) events_.resumed();
    });
  });
}

}  // namespace syntropy

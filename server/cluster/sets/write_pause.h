// WritePause: a primary's part in a manual failover (membership/election/election.h). It brings its log to a stop, so
// that its successor can get all of it.
//
//   1. begin()  Clients' writes wait from here on. Those that were admitted before have WriteFence::kGraceMs to end.
//   2. tick()   The keyspace refuses all writes.
//   3.          The writes that wait for their copies get them, and Events::stopped is told where the log ends.
//   4. end()    The keyspace takes writes again, and then the clients go on.
//
// Thread safety: the cluster's loop; is_paused() from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "rpc/transport.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/shipping/driver.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class WritePause {
 public:
  struct Events {
    /// No row changes behind this point. It is not called after end().
    std::function<void(const LogPoint&)> stopped;
    /// The keyspace takes writes again, and no further pause has begun.
    std::function<void()> resumed;
    /// The driver's next deadline may be another.
    std::function<void()> waiting;
  };

  /// The references outlive this, and no job of `work` or `transport` may be left when it goes.
  WritePause(Keyspace& keyspace, shipping::Driver& replication, StoreWork& work,
             Transport& transport, Events events)
      : keyspace_(keyspace),
        replication_(replication),
        work_(work),
        transport_(transport),
        events_(std::move(events)) {}

  /// The caller has made the clients wait.
  void begin(TimeMs now);
  /// Nothing happens without a pause.
  void end();
  bool is_paused() const { return is_paused_; }

  void tick(TimeMs now);
  TimeMs next_deadline() const { return stop_at_; }

 private:
  Keyspace& keyspace_;
  shipping::Driver& replication_;
  StoreWork& work_;
  Transport& transport_;
  const Events events_;
  std::atomic<bool> is_paused_{false};
  TimeMs stop_at_ = Transport::kNoAlarm;
  uint64_t stops_ =
      0;  // grows with each stop and each end, so that no earlier stop is taken for the present one
};

}  // namespace syntropy

// KeyWatch: hands the keyspace's stream of changes (storage/keyspace/commit/key_changes.h) to waiting clients,
// to clients that cache, and as keyspace notifications to Pub/Sub.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <vector>

#include "server/services/clients/pubsub.h"
#include "server/services/clients/tracking.h"
#include "server/services/clients/waiters.h"
#include "server/services/clients/watch_list.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/commit/key_changes.h"

namespace syntropy {

class Keyspace;

class KeyWatch final : public CommitListener {
 public:
  /// All must outlive this. No tick may run while it is made or destroyed.
  KeyWatch(Keyspace& keyspace, PubSub& pubsub, ClientRegistry& clients);
  ~KeyWatch() override;

  Waiters& waiters() { return waiters_; }
  Tracking& tracking() { return tracking_; }

  /// The option notify-keyspace-events, as bits of EventClass. One thread at a time.
  void set_notifications(uint32_t classes);
  bool publishes(EventClass type) const { return (classes_ & type) != 0; }

  /// Holds notifications back while `applies()`: `run` gets the job that publishes those of a commit, and
  /// runs it later or never. Both are called under the keyspace's lock.
  struct Delay {
    std::function<bool()> applies;
    std::function<void(std::function<void()> publish)> run;
  };
  /// At most once.
  void set_delay(Delay delay);

  /// While it isn't empty, keys that come and go must leave a trace.
  WatchList& watched() { return watched_; }

  void committed(const CommitView& commit, bool written) override;

 private:
  void publish(const std::vector<KeyEvent>& events);

  CommitListeners& listeners_;
  KeyInterest& interest_;
  PubSub& pubsub_;
  Waiters waiters_;
  Tracking tracking_;
  std::atomic<uint32_t> classes_{0};
  WatchList watched_;
  Delay delay_;
  std::atomic<bool> has_delay_{false};  // set after delay_
};

}  // namespace syntropy

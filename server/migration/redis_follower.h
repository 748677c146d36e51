// RedisFollower: follows a redis-server (REPLICAOF), so that a service can move here while it runs:
// all keys are copied, then each write follows within moments, until REPLICAOF NO ONE makes this
// node the one that is written to.
//
//   follow() -> connecting -> copying -> following -> ... -> stop(): a node of its own
//                   ^____________________/  a link that breaks: goes on where it was, or copies anew
//
// While it follows, clients can't write, and while it copies, they can't read: the copy begins with
// an empty store. Whom it follows is kept in the store (record redis/upstream), so that a restart
// goes on with a new copy. A node whose keys aren't such a copy follows nobody: they would be lost.
//
// What there is no place for (upstream_store.h), or a database that isn't here, ends it, so that
// somebody has to look: INFO replication says why. Until another REPLICAOF clients still can't write,
// nor read a copy that isn't whole. A copy that has failed twice for one reason is tried again only
// after a long pause (retry_pause.h). The pause ends early at the next REPLICAOF, when a disk that was
// full has more room, and when proto-max-bulk-len is raised.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "server/execution/context.h"
#include "server/migration/redis_upstream.h"
#include "server/migration/retry_pause.h"
#include "server/services/follower.h"

namespace syntropy {

class UpstreamStore;

class RedisFollower final : public Follower {
 public:
  /// `server` outlives this.
  explicit RedisFollower(ServerContext& server);
  ~RedisFollower() override;

  /// Goes on with what the store says: whom it followed when it was stopped. An empty node that
  /// follows nobody logs which files of Redis lie in its folder.
  Status resume();

  // Follower
  Status follow(const std::string& host, uint16_t port) override;
  Result<bool> stop() override;
  View view() const override;

 private:
  enum class Copy : uint8_t {
    kNone,        // until the redis-server announces a dump
    kUnfinished,  // until all of the dump is in the store
    // Until the link has lasted some seconds more. A redis-server that has dropped the writes behind
    // the dump closes the link, and has nothing but the next copy to give.
    kUnproven,
  };

  void end_thread();
  void start(std::string host, uint16_t port);
  void run();
  /// One connection, until it breaks; the error says why, kInvalidArgument that there is no use in
  /// another one.
  Status serve();
  /// Counts the copy that has failed for `reason`, if there was one. Returns the long pause; 0: none.
  uint64_t count_failed_copy(std::string_view reason);
  /// For so long or until `ends_early`, which is asked once a second; and until the disk is well.
  void wait(uint64_t pause_ms, const std::function<bool()>& ends_early) const;
  Status take(RedisUpstream& upstream);
  Status commit();
  Status on_event(RedisUpstream& upstream, RedisUpstream::Event event);
  Status remember(const std::string& host, uint16_t port);
  Status forget();
  void show();
  void set_link(Link link, std::string error = {});

  ServerContext& server_;
  std::mutex control_;  // one follow() or stop() at a time
  std::atomic<bool> stopping_{false};
  std::thread thread_;

  // Of the thread.
  RedisUpstream::Place place_;  // all up to there is in the store; no id: nothing
  std::unique_ptr<UpstreamStore> store_;
  Copy copy_ = Copy::kNone;  // of this connection
  uint64_t copied_ms_ = 0;  // monotonic
  FailedCopies failed_copies_;

  mutable std::mutex view_mutex_;  // guards down to the end
  View view_;
  uint64_t heard_ms_ = 0;  // monotonic
  uint64_t up_ms_ = 0;
  uint64_t retry_at_ms_ = 0;  // monotonic: the end of a long pause
};

}  // namespace syntropy

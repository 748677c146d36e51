// Durability: when what was committed is safe from the loss of power, and who waits for it.
//
// Policies, with the meaning that Redis gives to appendfsync:
//   always        replies of a tick leave only after everything written before them is synced
//   every second  everything is synced once a second; a writer waits when the oldest unsynced write
//                 is older than 1.5 s, so that at most two seconds can be lost
//   no            the operating system decides
//
// Group commit. One thread syncs, and whoever needs it waits for a *point*: a number of ticks that
// wrote. While one sync is under way, I/O threads go on with other clients; the next sync covers
// everything that they wrote meanwhile. It begins when they have nothing left to do and as many
// replies wait for it as waited when the last one ended, or after a short patience, so that those
// whom the last one released join it: otherwise they would just miss it. Clients that come back at
// once thus end up in one group, which costs one sync; those that don't are waited for once,
// because the next sync expects only as many as there were.
//
// Where a sync is short and a tick small, handing the replies over costs more than the sync: then the I/O
// thread syncs itself (sync_here()). Who comes meanwhile is in its next tick, all together.
//
// Failure. A sync that failed is an error to everyone who waited, and the engine is degraded
// (storage/engine/engine.h). It is degraded, too, when a write was applied and could not be stored;
// whatever the policy, no tick that wrote is told that all is well then. The thread calls
// Engine::recover() once a second until it works.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "storage/base/clock.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

enum class SyncPolicy : uint8_t { kAlways, kEverySecond, kNever };

class Durability {
 public:
  struct Events {
    /// After each sync: how long it took, and how it ended.
    std::function<void(uint64_t micros, const Status&)> synced;
    /// When the engine became degraded or healthy again.
    std::function<void(const Status&)> health_changed;
  };

  /// How many ticks had written. 0: nothing to wait for.
  using Point = uint64_t;
  /// Ok: everything up to the point is durable.
  using Done = std::function<void(const Status&)>;

  /// Syncs everything that was written before the call, and then calls `done`.
  using Syncer = std::function<void(Done done)>;

  /// `events` are called from the thread that syncs. With a `syncer` there is no such thread, and there
  /// are no events: the owner calls await_sync() once a second, and recovers the engine.
  Durability(Engine& engine, Clock& clock, SyncPolicy policy, Events events, Syncer syncer = {});
  ~Durability();  // ends the thread; syncs what is left unless the policy is kNever
  Durability(const Durability&) = delete;
  Durability& operator=(const Durability&) = delete;

  void set_policy(SyncPolicy policy) { policy_.store(policy, std::memory_order_relaxed); }
  SyncPolicy policy() const { return policy_.load(std::memory_order_relaxed); }

  /// Lives from before a tick's commit until after its end_tick(). Other ticks can read what it
  /// writes before it is counted, and under "always" they must wait for a sync all the same.
  class Committing {
   public:
    Committing(Durability& durability, bool writes)
        : commits_(writes ? &durability.uncounted_commits_ : nullptr) {
      if (commits_ != nullptr) commits_->fetch_add(1);
    }
    ~Committing() {
      if (commits_ != nullptr) commits_->fetch_sub(1);
    }
    Committing(const Committing&) = delete;
    Committing& operator=(const Committing&) = delete;

   private:
    std::atomic<int>* const commits_;  // null: the tick writes nothing
  };

  /// A tick is executed and committed; `wrote`: it wrote to the engine. The point that its replies
  /// have to wait for as far as the policy is concerned. An error: what it wrote may not be stored,
  /// or, under "always", what it read.
  Result<Point> end_tick(bool wrote);
  /// Calls `done` once, soon after everything up to the point is durable, or when that failed. From
  /// the thread that syncs, or at once if the point is durable already: it must not block. `replies`: how many
  /// clients it lets go on.
  void await(Point point, size_t replies, Done done);
  /// await() for everything that was committed before, whatever the policy. That sync gathers no clients.
  void await_sync(Done done);
  /// Syncs on this thread if that is short and nobody else waits for a sync or is at it. Ok: everything up to
  /// the point is durable. Nullopt: await() it.
  std::optional<Status> sync_here(Point point);
  /// await_sync() on this thread, however long the sync takes. After a failure it wakes the thread that recovers the engine.
  void sync_here_or_await(Done done);
  /// end_tick() and, where there is a point to wait for, waiting for it.
  Status finish_tick(bool wrote);

  /// An I/O thread has something to do, from busy() to idle(): a sync may be worth waiting for it.
  void busy() { busy_.fetch_add(1, std::memory_order_relaxed); }
  void idle();

  /// A write outside of a tick of a client (active expiry): durable some time by the policy.
  void note_write();

  /// Syncs now whatever the policy (SHUTDOWN, SAVE). Ok when everything written before is durable.
  Status sync_now();

  /// Writes not known to be durable.
  bool has_unsynced() const { return written_.load() != synced_.load(); }
  uint64_t last_sync_ms() const { return last_sync_ms_.load(std::memory_order_relaxed); }
  DiskActivity disk_activity() const { return engine_.disk_activity(); }
  /// How the last sync ended.
  bool last_sync_ok() const { return last_sync_ok_.load(std::memory_order_relaxed); }

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Waiter {
    Point point;
    size_t replies;
    Done done;
  };

  bool overdue() const;
  Status wait(Point point);
  void run();
  void rest(Lock& lock, Point written);
  void gather(Lock& lock);
  void sync(Lock& lock);
  void ask_syncer(Done done);
  void note_sync(Point covers, uint64_t started_us, const Status& synced);
  void heal(Lock& lock);
  void answer(Lock& lock, Point synced, const Status& failure);

  Engine& engine_;
  Clock& clock_;
  const Events events_;
  const Syncer syncer_;
  std::atomic<SyncPolicy> policy_;
  std::atomic<int> busy_{0};            // I/O threads
  std::atomic<bool> gathering_{false};  // the thread waits for them to become idle
  std::atomic<int> uncounted_commits_{0};
  std::atomic<Point> written_{0};
  std::atomic<Point> synced_{0};                 // of written_
  std::atomic<uint64_t> oldest_unsynced_us_{0};  // monotonic; 0: none
  std::atomic<uint64_t> last_sync_ms_{0};
  std::atomic<bool> last_sync_ok_{true};

  std::mutex mutex_;  // guards all below
  std::condition_variable wake_;
  std::condition_variable sync_ended_;
  bool syncing_ = false;       // or healing
  uint64_t last_sync_us_ = 0;  // how long it took
  Point wanted_ = 0;
  std::vector<Waiter> waiters_;
  size_t waiting_ = 0;   // replies of waiters_
  size_t expected_ = 0;  // of the next sync
  bool stopping_ = false;

  bool degraded_ = false;  // the thread's own: what it told health_changed last
  std::atomic<bool> is_resting_{false};  // the thread has no rounds until the next write
  std::thread thread_;
};

}  // namespace syntropy

// StoreWork: where the loop of a cluster node has done what it must not wait for: merging rows,
// reading rows, syncs. Threads in the server (store_threads.h), virtual time in tests/simulation.
//
// Jobs of one lane run one after the other, in the order in which they were given. The lanes run
// beside each other.
//
// Thread safety: any thread. After stop() no job begins.
#pragma once

#include <functional>
#include <utility>

#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

class StoreWork {
 public:
  virtual ~StoreWork() = default;

  /// What changes the store: roles, records of the log, copied rows.
  virtual void change(std::function<void()> job) = 0;
  /// What reads much of it.
  virtual void read(std::function<void()> job) = 0;
  /// Calls `done` once, from whatever thread, when all that was committed before is as durable as
  /// appendfsync demands of a client's write; not ok: it isn't, and won't be.
  virtual void when_durable(std::function<void(const Status&)> done) = 0;
  /// Calls `done` in that way when all that was committed before is synced, whatever appendfsync says.
  virtual void when_synced(std::function<void(const Status&)> done) = 0;
  /// when_synced() for a job of the lane of changes. A short sync runs on the thread of that job.
  virtual void sync_in_job(std::function<void(const Status&)> done) { when_synced(std::move(done)); }
  /// What calls Engine::write_own(), and so waits for a sync of another file than the log. It holds up no lane.
  /// Work without a thread for that lets it take the time of a sync.
  virtual void store_own(std::function<void()> job) {
    when_synced([job = std::move(job)](const Status& /*synced*/) { job(); });
  }
  /// Engine::disk_activity(), by the time of this work.
  virtual DiskActivity disk_activity() const = 0;
};

}  // namespace syntropy

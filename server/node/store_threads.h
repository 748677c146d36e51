// StoreThreads: StoreWork on threads, one for each lane and one for the node's own records, with the server's Durability.
//
// Thread safety: any thread; stop() by the one that owns it.
#pragma once

#include <functional>

#include "server/cluster/replication/store_work.h"
#include "storage/base/threads/job_threads.h"
#include "storage/engine/durability.h"

namespace syntropy {

class StoreThreads final : public StoreWork {
 public:
  /// `durability` must outlive this.
  explicit StoreThreads(Durability& durability);
  ~StoreThreads() override;

  /// Waits for the jobs under way; forgets those that haven't begun.
  void stop();

  void change(std::function<void()> job) override;
  void read(std::function<void()> job) override { reads_.post(std::move(job)); }
  void when_durable(std::function<void(const Status&)> done) override;
  void when_synced(std::function<void(const Status&)> done) override {
    durability_.await_sync(std::move(done));
  }
  void sync_in_job(std::function<void(const Status&)> done) override {
    durability_.sync_here_or_await(std::move(done));
  }
  void store_own(std::function<void()> job) override { own_.post(std::move(job)); }
  DiskActivity disk_activity() const override { return durability_.disk_activity(); }

 private:
  Durability& durability_;
  JobThreads changes_;
  JobThreads reads_;
  JobThreads own_;
};

}  // namespace syntropy

// TestWork: a StoreWork whose jobs run when the test lets them, and whose syncs it can hold back.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "server/cluster/replication/store_work.h"
#include "storage/engine/engine.h"

namespace syntropy::testing {

class TestWork final : public StoreWork {
 public:
  using Job = std::function<void()>;

  /// `soon` runs what it is given after its caller has returned, in the order of the calls.
  TestWork(Engine& engine, std::function<void(Job)> soon)
      : engine_(engine), soon_(std::move(soon)) {}

  void change(Job job) override { add(std::move(job)); }
  void read(Job job) override { add(std::move(job)); }
  void when_durable(std::function<void(const Status&)> done) override {
    waiting_.push_back(std::move(done));
    if (!held_) soon_([this] { sync(); });
  }
  void when_synced(std::function<void(const Status&)> done) override {
    when_durable(std::move(done));
  }
  DiskActivity disk_activity() const override { return {}; }

  /// No job begins from here on, until release_jobs().
  void hold_jobs() { jobs_held_ = true; }
  void release_jobs() {
    jobs_held_ = false;
    for (Job& job : std::exchange(held_jobs_, {})) soon_(std::move(job));
  }
  /// Nobody syncs from here on, until release_syncs().
  void hold_syncs() { held_ = true; }
  void release_syncs() {
    held_ = false;
    soon_([this] { sync(); });
  }

 private:
  void add(Job job) {
    if (jobs_held_) {
      held_jobs_.push_back(std::move(job));
    } else {
      soon_(std::move(job));
    }
  }
  void sync() {
    if (held_ || waiting_.empty()) return;
    const Status synced = engine_.sync();
    for (const auto& done : std::exchange(waiting_, {})) done(synced);
  }

  Engine& engine_;
  const std::function<void(Job)> soon_;
  std::vector<std::function<void(const Status&)>> waiting_;
  bool held_ = false;
  std::vector<Job> held_jobs_;
  bool jobs_held_ = false;
};

}  // namespace syntropy::testing

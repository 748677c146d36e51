#include "tests/simulation/virtual_work.h"

#include <algorithm>
#include <utility>

namespace syntropy::testing {
namespace {

constexpr TimeMs kEverySecondMs = 1000;

}  // namespace

VirtualWork::VirtualWork(Process& process, Engine& engine, SyncPolicy policy, Random& random)
    : process_(process), engine_(engine), policy_(policy), random_(random) {
  process_.in(kEverySecondMs, [this] { recover_every_second(); });
  // Not all nodes sync at the same moment.
  if (policy == SyncPolicy::kEverySecond) {
    process_.in(random_.below(kEverySecondMs), [this] { sync_every_second(); });
  }
}

void VirtualWork::add(Lane& lane, std::function<void()> job) {
  lane.jobs.push_back(std::move(job));
  if (!lane.busy) next(lane);
}

void VirtualWork::next(Lane& lane) {
  lane.busy = !lane.jobs.empty();
  if (!lane.busy) return;
  const TimeMs takes = random_.one_in(50) ? random_.below(100) : random_.below(4);
  process_.in(takes, [this, &lane] { run_first(lane); });
}

void VirtualWork::run_first(Lane& lane) {
  if (hang_ == DiskHang::kWrites && &lane == &lanes_[0]) {
    if (!write_began_) write_began_ = process_.network().now();
    return hung_.push_back([this, &lane] { run_first(lane); });
  }
  const std::function<void()> job = std::move(lane.jobs.front());
  lane.jobs.pop_front();
  if (spools_ != nullptr) job_spools_ = spools_->pending_count();
  job_commits_ = 0;
  has_job_synced_ = false;
  job();
  const TimeMs taken_ms = busy_ms() + (has_job_synced_ ? sync_delay_ : 0);
  job_spools_.reset();
  if (has_job_synced_ && hang_ != DiskHang::kNone) {
    if (!write_began_) write_began_ = process_.network().now();
    return hung_.push_back([this, &lane] { next(lane); });
  }
  if (taken_ms == 0) return next(lane);
  process_.in(taken_ms, [this, &lane] { next(lane); });
}

void VirtualWork::charge_for_spools(const SpoolTable& spools, const TimeMs& step_ms) {
  spools_ = &spools;
  spool_step_ms_ = &step_ms;
}

TimeMs VirtualWork::busy_ms() const {
  if (!job_spools_ || job_commits_ == 0 || spools_->pending_count() >= *job_spools_) return 0;
  return (job_commits_ - 1) * *spool_step_ms_;
}

void VirtualWork::set_hang(DiskHang hang) {
  hang_ = hang;
  if (hang == DiskHang::kNone) write_began_.reset();
  for (auto& job : std::exchange(hung_, {})) process_.in(0, std::move(job));
}

void VirtualWork::when_durable(std::function<void(const Status&)> done) {
  if (policy_ != SyncPolicy::kAlways) return done(Status());
  when_synced(std::move(done));
}

void VirtualWork::when_synced(std::function<void(const Status&)> done) {
  if (const TimeMs taken_ms = busy_ms(); taken_ms != 0) {
    return process_.in(taken_ms, [this, done = std::move(done)] { when_synced(done); });
  }
  waiting_.push_back(std::move(done));
  if (!std::exchange(syncing_, true)) {
    sync_began_ = process_.network().now();
    process_.in(sync_delay_ + 1 + random_.below(6), [this] { sync(); });
  }
}

DiskActivity VirtualWork::disk_activity() const {
  DiskActivity activity = ended_;
  if (syncing_) activity.waiting_ms = process_.network().now() - sync_began_;
  if (write_began_)
    activity.waiting_ms = std::max(activity.waiting_ms, process_.network().now() - *write_began_);
  return activity;
}

void VirtualWork::sync() {
  if (hang_ != DiskHang::kNone) return hung_.push_back([this] { sync(); });
  note_sync(process_.network().now() - sync_began_);
  syncing_ = false;
  const Status synced = engine_.sync();
  for (const auto& done : std::exchange(waiting_, {})) done(synced);
}

void VirtualWork::sync_every_second() {
  process_.in(kEverySecondMs, [this] { sync_every_second(); });
  if (hang_ != DiskHang::kNone || sync_delay_ != 0) return when_synced([](const Status&) {});
  (void)engine_.sync();
}

void VirtualWork::recover_every_second() {
  process_.in(kEverySecondMs, [this] { recover_every_second(); });
  if (hang_ == DiskHang::kNone) (void)engine_.recover();
}

}  // namespace syntropy::testing

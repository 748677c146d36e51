// VirtualWork: the StoreWork of a simulated node: each job takes some virtual time. Also its
// appendfsync: who syncs, and when.
//
// Thread safety: none.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "server/cluster/replication/store_work.h"
#include "storage/base/random.h"
#include "storage/engine/durability.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/spool/spool_table.h"
#include "tests/simulation/process.h"

namespace syntropy::testing {

enum class DiskHang : uint8_t {
  kNone,
  kSyncs,   // no sync ends
  kWrites,  // the volume is frozen: no write ends either
};

class VirtualWork final : public StoreWork {
 public:
  VirtualWork(Process& process, Engine& engine, SyncPolicy policy, Random& random);

  void change(std::function<void()> job) override { add(lanes_[0], std::move(job)); }
  void read(std::function<void()> job) override { add(lanes_[1], std::move(job)); }
  void when_durable(std::function<void(const Status&)> done) override;
  void when_synced(std::function<void(const Status&)> done) override;
  DiskActivity disk_activity() const override;
  /// Each sync that begins from now on takes so much longer.
  void set_sync_delay(TimeMs delay) { sync_delay_ = delay; }
  /// The cluster's loop has synced by itself, which took so long.
  void note_sync(TimeMs took_ms) { ended_ = {.syncs = ended_.syncs + 1, .last_sync_ms = took_ms}; }
  /// Something has synced a file by itself, and not on the loop. If that was a job, its lane waits for the disk
  /// afterwards: a call can't wait in virtual time.
  void note_direct_sync() { has_job_synced_ = true; }
  /// What has waited goes on with kNone.
  void set_hang(DiskHang hang);

  /// From now on a job that ends a pending spool takes `step_ms` for each commit but its first. Both
  /// outlive this.
  void charge_for_spools(const SpoolTable& spools, const TimeMs& step_ms);
  /// The store has made a commit.
  void note_commit() { job_commits_ += job_spools_.has_value(); }
  /// How long the job that runs now has taken so far. 0 outside of a job.
  TimeMs busy_ms() const;

  /// What a tick waits for, as Durability::end_tick() says it. 0: no sync.
  Durability::Point sync_point() const { return policy_ == SyncPolicy::kAlways ? 1 : 0; }

 private:
  struct Lane {
    std::deque<std::function<void()>> jobs;
    bool busy = false;
  };

  void add(Lane& lane, std::function<void()> job);
  void next(Lane& lane);
  void run_first(Lane& lane);
  void sync();
  void sync_every_second();
  void recover_every_second();

  Process& process_;
  Engine& engine_;
  const SyncPolicy policy_;
  Random& random_;
  std::array<Lane, 2> lanes_;
  std::vector<std::function<void(const Status&)>> waiting_;
  bool syncing_ = false;
  TimeMs sync_began_ = 0;
  std::optional<TimeMs> write_began_;  // of a job that waits for the hung disk
  DiskActivity ended_;  // of the syncs so far
  TimeMs sync_delay_ = 0;
  DiskHang hang_ = DiskHang::kNone;
  std::vector<std::function<void()>> hung_;  // what goes on when the disk does

  const SpoolTable* spools_ = nullptr;  // null: no job takes long
  const TimeMs* spool_step_ms_ = nullptr;
  std::optional<size_t> job_spools_;  // pending when the running job began; unset: none runs
  uint64_t job_commits_ = 0;
  bool has_job_synced_ = false;
};

}  // namespace syntropy::testing

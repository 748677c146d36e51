// FollowerJobs: runs the jobs of a Replica (replica.h) on its store. It holds the exchange that is under way: a tail
// that is being set aside, or a snapshot that is being installed.
//
// Thread safety: the lane of changes. Its functions may wait for the disk.
#pragma once

#include <memory>

#include "server/cluster/shipping/member_store.h"
#include "server/cluster/shipping/replica.h"
#include "server/cluster/snapshot/snapshot_transfer.h"

namespace syntropy::shipping {

class FollowerJobs {
 public:
  /// Both outlive this.
  FollowerJobs(MemberStore& store, SnapshotStore& snapshots)
      : store_(store), snapshots_(snapshots) {}

  /// After an error no exchange is under way. An AppendJob leaves the sync to the caller.
  JobOutcome run(const ReplicaJob& job);

 private:
  Result<JobOutcome> perform(const DemoteJob& job);
  Result<JobOutcome> perform(const AppendJob& job);
  Result<JobOutcome> perform(const ReplayJob& job);
  Result<JobOutcome> perform(const TruncateJob& job);
  Result<JobOutcome> perform(const SetAsideJob& job);
  Result<JobOutcome> perform(const InstallJob& job);
  Result<JobOutcome> perform(const ResumeJob& job);
  Result<JobOutcome> perform(const AbandonJob& job);
  Result<JobOutcome> perform(const FingerprintJob& job);

  Result<JobOutcome> compared(Result<SnapshotInstaller::Step> step);
  Result<JobOutcome> send_batch();
  void end_exchange();

  MemberStore& store_;
  SnapshotStore& snapshots_;
  std::unique_ptr<Tail> tail_;
  std::unique_ptr<SnapshotInstaller>
      comparison_;  // with a tail, it only lists the rows that differ
};

}  // namespace syntropy::shipping

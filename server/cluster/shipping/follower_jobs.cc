#include "server/cluster/shipping/follower_jobs.h"

#include <cassert>
#include <utility>

namespace syntropy::shipping {

JobOutcome FollowerJobs::run(const ReplicaJob& job) {
  Result<JobOutcome> outcome = std::visit([this](const auto& kind) { return perform(kind); }, job);
  if (!outcome.ok() || outcome->is_done) end_exchange();
  return outcome.ok() ? *std::move(outcome) : JobOutcome{.status = outcome.status()};
}

void FollowerJobs::end_exchange() {
  comparison_.reset();
  tail_.reset();
}

Result<JobOutcome> FollowerJobs::perform(const DemoteJob&) {
  return JobOutcome{.status = store_.follow()};
}

Result<JobOutcome> FollowerJobs::perform(const AppendJob& job) {
  return JobOutcome{.status = job.commits.empty() ? Status() : store_.log().append(job.commits)};
}

Result<JobOutcome> FollowerJobs::perform(const ReplayJob& job) {
  const Result<CommitLog::Applied> applied = store_.apply(job.max_bytes);
  if (!applied.ok()) return applied.status();
  return JobOutcome{.has_no_room = *applied == CommitLog::Applied::kNoRoom};
}

Result<JobOutcome> FollowerJobs::perform(const TruncateJob& job) {
  return JobOutcome{.status = store_.truncate(job.offset)};
}

Result<JobOutcome> FollowerJobs::perform(const SetAsideJob& job) {
  assert(!tail_ && !comparison_);
  Result<std::unique_ptr<Tail>> tail = store_.open_tail(job.primary, job.common);
  if (!tail.ok()) return tail.status();
  tail_ = *std::move(tail);
  if (!tail_) return JobOutcome{.is_done = true};
  if (tail_->is_in_log()) return send_batch();
  // The Replica asks for a snapshot after this error.
  if (!job.snapshot) return Status::not_found("the end of this replica's log can't be read");
  comparison_ = snapshots_.list_differences(
      *job.snapshot,
      [this](std::string_view key, bool is_here) { tail_->add_difference(key, is_here); });
  return compared(comparison_->begin());
}

Result<JobOutcome> FollowerJobs::perform(const InstallJob& job) {
  assert(!tail_ && !comparison_);
  comparison_ = snapshots_.install(job.snapshot.position, job.snapshot.committed);
  return compared(comparison_->begin());
}

Result<JobOutcome> FollowerJobs::perform(const ResumeJob& job) {
  assert(tail_ || comparison_);
  if (!job.reply) return compared(comparison_->resume());
  if (job.reply->topic != (comparison_ ? Topic::kSnapshot : Topic::kTail))
    return Status::unavailable("the primary has answered another request");
  return comparison_ ? compared(comparison_->receive(job.reply->bytes)) : send_batch();
}

Result<JobOutcome> FollowerJobs::perform(const AbandonJob&) { return JobOutcome{.is_done = true}; }

Result<JobOutcome> FollowerJobs::perform(const FingerprintJob&) {
  return JobOutcome{.fingerprint = store_.fingerprint()};
}

Result<JobOutcome> FollowerJobs::compared(Result<SnapshotInstaller::Step> step) {
  if (!step.ok()) return step.status();
  if (step->is_done && tail_) {
    comparison_.reset();
    return send_batch();
  }
  JobOutcome outcome{.is_busy = step->is_busy, .is_done = step->is_done, .records = step->records};
  for (std::string& request : step->requests)
    outcome.requests.push_back({Topic::kSnapshot, std::move(request)});
  return outcome;
}

// One batch at a time. Its reply says that the primary has synced it.
Result<JobOutcome> FollowerJobs::send_batch() {
  Result<std::optional<std::string>> batch = tail_->next_batch();
  if (!batch.ok()) return batch.status();
  JobOutcome outcome{.is_done = !batch->has_value()};
  if (batch->has_value()) outcome.requests.push_back({Topic::kTail, **std::move(batch)});
  return outcome;
}

}  // namespace syntropy::shipping

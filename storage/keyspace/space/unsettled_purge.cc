#include "storage/keyspace/space/unsettled_purge.h"

#include <algorithm>
#include <cassert>

#include "storage/engine/commit_log.h"

namespace syntropy {

void UnsettledPurge::wait_for(EngineSnapshot& snapshot) {
  const std::lock_guard lock(mutex_);
  snapshot.hold(snapshots_);
}

void UnsettledPurge::note_watermark(uint64_t expires_at_ms) {
  const std::lock_guard lock(mutex_);
  policy_.limit_drained_watermark(expires_at_ms);
  // Of the last millisecond some may still have to be drained.
  if (expires_at_ms > 0) watermark_ms_ = expires_at_ms - 1;
  if (next_) next_->watermark_ms = std::min(next_->watermark_ms, watermark_ms_);
}

void UnsettledPurge::limit_watermark(uint64_t expires_at_ms) {
  const std::lock_guard lock(mutex_);
  policy_.limit_drained_watermark(expires_at_ms);
}

void UnsettledPurge::note_flush(uint16_t db, HlcStamp stamp, uint64_t killed_keys) {
  const std::lock_guard lock(mutex_);
  if (killed_keys != 0) flushed_keys_[db] += killed_keys;
  flush_stamps_.emplace_back(db, stamp);
}

void UnsettledPurge::keep_dead_rows() {
  const std::scoped_lock lock(mutex_);
  policy_.set_mode(PurgePolicy::Mode::kNever);
  dead_rows_may_go_ = false;
  if (next_) next_->dead_rows_may_go = false;
}

void UnsettledPurge::note_dead_rows_may_go() {
  const std::scoped_lock lock(mutex_);
  dead_rows_may_go_ = true;
}

void UnsettledPurge::forget_flushes() {
  const std::lock_guard lock(mutex_);
  policy_.forget_flush_stamps();
  flush_stamps_.clear();
  flushed_keys_.clear();
  ++discards_;
}

void UnsettledPurge::forget_all() {
  const std::scoped_lock lock(mutex_);
  forget_unsettled();
  policy_.forget_flush_stamps();
  policy_.limit_drained_watermark(0);
  settled_offset_ = 0;
}

void UnsettledPurge::forget_unsettled() {
  // Marks that are noted again must still wait for the snapshots that held these back.
  if (next_) abandoned_.push_back(next_->older_snapshots);
  next_.reset();
  dead_rows_may_go_ = false;
  watermark_ms_ = 0;
  flush_stamps_.clear();
  flushed_keys_.clear();
}

uint64_t UnsettledPurge::settled_offset() const {
  const std::scoped_lock lock(mutex_);
  return settled_offset_;
}

void UnsettledPurge::note_settled(uint64_t offset) {
  const std::scoped_lock lock(mutex_);
  settled_offset_ = std::max(settled_offset_, offset);
}

bool UnsettledPurge::take_back_beyond(uint64_t offset) {
  const std::scoped_lock lock(mutex_);
  if (offset < settled_offset_) return false;
  forget_unsettled();
  return true;
}

Result<UnsettledPurge::Settled> UnsettledPurge::settle(Engine& engine) {
  std::unique_lock lock(mutex_);
  CommitLog* const log = engine.log();
  if (!next_) choose_next(log);
  if (!next_) return Settled::kNoFlush;
  if (!next_->older_snapshots.expired()) return Settled::kNotYet;
  std::erase_if(abandoned_, [](const auto& snapshots) { return snapshots.expired(); });
  if (!abandoned_.empty()) return Settled::kNotYet;
  // A truncation must be able to bring back the rows that an uncommitted flush or drain has killed.
  const LogState state = log != nullptr ? log->state() : LogState();
  const bool is_member = state.role != LogRole::kAlone;
  if (is_member && state.committed < next_->offset) return Settled::kNotYet;
  lock.unlock();
  // A member must not start again with an earlier state, in which the dropped rows were alive.
  const Status synced = is_member ? log->sync_committed() : engine.sync();
  if (!synced.ok()) return synced;
  lock.lock();
  if (!next_) return Settled::kNotYet;  // a truncation or an install has come between
  return tell_policy(*std::exchange(next_, std::nullopt));
}

// Later snapshots don't hold these marks back, so a node that always has one still gets on.
void UnsettledPurge::choose_next(const CommitLog* log) {
  if (watermark_ms_ == 0 && flush_stamps_.empty() && !dead_rows_may_go_) return;
  // A mark is noted once its commit is applied.
  const uint64_t offset = log != nullptr ? log->state().applied : 0;
  next_ = {watermark_ms_,
           flush_stamps_,
           discards_,
           offset,
           std::exchange(snapshots_, std::make_shared<char>()),
           dead_rows_may_go_};
}

UnsettledPurge::Settled UnsettledPurge::tell_policy(const Marks& marks) {
  assert(marks.older_snapshots.expired());
  settled_offset_ = std::max(settled_offset_, marks.offset);
  if (marks.dead_rows_may_go) {
    policy_.set_mode(PurgePolicy::Mode::kImmediate);
    dead_rows_may_go_ = false;
  }
  policy_.set_drained_watermark(marks.watermark_ms);
  if (marks.discards != discards_) return Settled::kNoFlush;
  for (const auto& [db, stamp] : marks.flush_stamps) policy_.set_flush_stamp(db, stamp);
  if (watermark_ms_ == marks.watermark_ms) watermark_ms_ = 0;
  flush_stamps_.erase(flush_stamps_.begin(),
                      flush_stamps_.begin() + std::ssize(marks.flush_stamps));
  return marks.flush_stamps.empty() ? Settled::kNoFlush : Settled::kFlush;
}

FlushedKeys UnsettledPurge::flushed_keys() const {
  const std::lock_guard lock(mutex_);
  return flushed_keys_;
}

void UnsettledPurge::forget_flushed_keys() {
  const std::lock_guard lock(mutex_);
  flushed_keys_.clear();
}

}  // namespace syntropy

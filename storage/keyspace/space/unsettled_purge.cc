#include "storage/keyspace/space/unsettled_purge.h"

#include <algorithm>
#include <cassert>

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

void UnsettledPurge::forget_flushes() {
  const std::lock_guard lock(mutex_);
  policy_.forget_flush_stamps();
  flush_stamps_.clear();
  flushed_keys_.clear();
  ++discards_;
}

Result<UnsettledPurge::Settled> UnsettledPurge::settle(Engine& engine) {
  std::unique_lock lock(mutex_);
  if (!next_) choose_next();
  if (!next_) return Settled::kNoFlush;
  if (!next_->older_snapshots.expired()) return Settled::kNotYet;
  lock.unlock();
  const Status synced = engine.sync();
  if (!synced.ok()) return synced;
  lock.lock();
  return tell_policy(*std::exchange(next_, std::nullopt));
}

// Later snapshots don't hold these marks back, so a node that always has one still gets on.
void UnsettledPurge::choose_next() {
  if (watermark_ms_ == 0 && flush_stamps_.empty()) return;
  next_ = {watermark_ms_, flush_stamps_, discards_,
           std::exchange(snapshots_, std::make_shared<char>())};
}

UnsettledPurge::Settled UnsettledPurge::tell_policy(const Marks& marks) {
  assert(marks.older_snapshots.expired());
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

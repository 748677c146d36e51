#include "storage/engine/wal/write_ahead_log.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

WriteAheadLog::WriteAheadLog(SegmentFiles& files, uint64_t sequence, uint64_t segment,
                             std::unique_ptr<SegmentFile> file)
    : files_(files),
      sequence_(sequence),
      durable_(sequence),
      segment_(segment),
      newest_(std::move(file)),
      unsynced_{newest_} {}

Status WriteAheadLog::health() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

DiskActivity WriteAheadLog::activity() const {
  return {std::max(append_timer_.waiting_ms(), sync_timer_.waiting_ms()), syncs_, last_sync_ms_};
}

Status WriteAheadLog::fail(Status failure) {
  const std::lock_guard lock(mutex_);
  if (failure_.ok()) failure_ = std::move(failure);
  return failure_;
}

WriteAheadLog::Appended WriteAheadLog::append(CommitBuilder& commit) {
  const uint64_t next = sequence() + 1;
  const std::string_view bytes =
      commit.finish({.sequence = next, .durable = durable()}, {segment(), newest_bytes_});
  Status status = health();
  append_timer_.begin(bytes.size());
  if (status.ok()) status = newest_->append(bytes);
  append_timer_.end();
  unsynced_bytes_.fetch_add(bytes.size(), std::memory_order_relaxed);
  // A sync that sees the new number must see the failure too.
  if (!status.ok()) status = fail(status);
  newest_bytes_ += bytes.size();
  sequence_.store(next, std::memory_order_release);
  return {status, bytes.size()};
}

Status WriteAheadLog::sync() {
  const uint64_t wanted = sequence();
  const std::lock_guard one_at_a_time(sync_mutex_);
  // Every commit up to `covered` lies in one of the files, because those are noted afterwards.
  const uint64_t covered = sequence();
  Files files;
  {
    const std::lock_guard lock(mutex_);
    if (!failure_.ok()) return failure_;
    if (durable() >= wanted && unsynced_.size() == 1) return {};
    files = unsynced_;
  }
  return sync_files(files, covered, /*has_newest=*/true);
}

Status WriteAheadLog::sync_older_segments() {
  const std::lock_guard one_at_a_time(sync_mutex_);
  std::unique_lock lock(mutex_);
  if (!failure_.ok()) return failure_;
  const Files files(unsynced_.begin(), unsynced_.end() - 1);
  const uint64_t covered = std::max(before_newest_, durable());
  lock.unlock();
  if (files.empty() && covered == durable()) return {};  // it would count as a quick sync
  return sync_files(files, covered, /*has_newest=*/false);
}

// Under sync_mutex_. `files` are the first of unsynced_, and hold the commits up to `covered`. One that
// was the newest stays on the list, because it may have grown.
Status WriteAheadLog::sync_files(const Files& files, uint64_t covered, bool has_newest) {
  sync_timer_.begin(has_newest ? unsynced_bytes_.exchange(0) : unsynced_bytes_.load());
  Status synced;
  for (const std::shared_ptr<SegmentFile>& file : files) {
    if (synced.ok()) synced = file->sync();
  }
  if (synced.ok()) files_.write_mark(encode_synced_mark(covered), /*is_durable=*/false);
  last_sync_ms_ = sync_timer_.waiting_ms();
  ++syncs_;
  sync_timer_.end();
  if (!synced.ok()) return fail(synced);
  assert(covered >= durable());
  durable_.store(covered, std::memory_order_release);
  const std::lock_guard lock(mutex_);
  unsynced_.erase(unsynced_.begin(), unsynced_.begin() + std::ssize(files) - (has_newest ? 1 : 0));
  return {};
}

void WriteAheadLog::prepare_sync() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<SegmentFile> newest = unsynced_.back();
  lock.unlock();
  newest->prepare_sync();
}

void WriteAheadLog::switch_segment(std::unique_ptr<SegmentFile> file) {
  newest_ = std::move(file);
  newest_bytes_ = 0;
  segment_.fetch_add(1);
  const std::lock_guard lock(mutex_);
  unsynced_.push_back(newest_);
  before_newest_ = sequence();
}

WriteAheadLog::Appended WriteAheadLog::restart(std::unique_ptr<SegmentFile> file,
                                               CommitBuilder& commit) {
  assert(!health().ok());
  const std::lock_guard no_sync(sync_mutex_);
  const uint64_t next = sequence() + 1;
  const std::string_view bytes = commit.finish(
      {.kind = CommitKind::kRestart, .sequence = next, .durable = durable()}, {segment() + 1, 0});
  Status status = file->append(bytes);
  if (status.ok()) status = file->sync();
  if (!status.ok()) return {status};
  files_.write_mark(encode_synced_mark(next), /*is_durable=*/false);
  newest_ = std::move(file);
  newest_bytes_ = bytes.size();
  segment_.fetch_add(1);
  sequence_.store(next);
  durable_.store(next);
  const std::lock_guard lock(mutex_);
  unsynced_ = {newest_};
  failure_ = Status();
  return {Status(), bytes.size()};
}

}  // namespace syntropy

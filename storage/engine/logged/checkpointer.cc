#include "storage/engine/logged/checkpointer.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {
namespace {

constexpr uint64_t kMaxStepBytes = uint64_t{256} << 10;

}  // namespace

Status store_checkpoint(Engine& tables, const LogCheckpoint& checkpoint) {
  const std::unique_ptr<EngineBatch> batch = tables.new_batch();
  batch->put(checkpoint_record_key(), encode_checkpoint(checkpoint));
  const Status written = tables.write(*batch);
  return written.ok() ? tables.sync() : written;
}

Checkpointer::Checkpointer(Engine& tables, WriteAheadLog& log, DirtySet& dirty,
                           const std::vector<LogListener*>& listeners, uint64_t buffer_bytes,
                           LogCheckpoint checkpoint)
    : tables_(tables),
      log_(log),
      dirty_(dirty),
      listeners_(listeners),
      buffer_bytes_(buffer_bytes) {
  set_checkpoint(std::move(checkpoint));
}

void Checkpointer::set_checkpoint(LogCheckpoint checkpoint) {
  checkpoint_ = std::move(checkpoint);
  min_truncation_ = checkpoint_.begun_offset;
  written_back_ = checkpoint_.offset;
}

void Checkpointer::push(Segment segment) {
  const std::lock_guard lock(mutex_);
  assert(segment.begin <= segment.end);
  assert(segments_.empty() || segment.begin >= segments_.back().end);
  segments_.push_back(std::move(segment));
  count_ = segments_.size();
}

uint64_t Checkpointer::bytes() const {
  const std::lock_guard lock(mutex_);
  uint64_t sum = 0;
  for (const Segment& segment : segments_) sum += segment.table->bytes();
  return sum;
}

bool Checkpointer::has_work() const {
  if (count_ == 0) return false;
  const std::lock_guard lock(mutex_);
  if (segments_.empty()) return false;
  const uint64_t end = segments_.front().end;
  // What the tables have begun to take can't be cut any more, even if a reset has lowered the commit point.
  return !log_.is_shared() || log_.committed() > end || end <= min_truncation();
}

uint64_t Checkpointer::buffers_of(const DirtyTable& table) const {
  return table.chained_bytes() != 0 ? table.whole_bytes() / buffer_bytes_ + 1 : 1;
}

LogCheckpoint Checkpointer::checkpoint_behind(const Segment& segment) const {
  // The records belong to no offset until the snapshot is complete.
  if (checkpoint_.is_installing) return checkpoint_;
  if (segment.last) return *segment.last;
  // The file of a later segment may not exist, if the log has just failed.
  const uint64_t newest_file =
      log_.index().last_from(log_.synced() - 1).value_or(SegmentSpan()).file;
  return {.first_file = segment.next_file,
          .last_file = std::max(segment.next_file, newest_file),
          .offset = segment.end,
          .begun_offset = std::max(segment.end, checkpoint_.begun_offset),
          .history = log_.index().history_up_to(segment.end)};
}

Status Checkpointer::begin_write_back() {
  std::unique_lock lock(mutex_);
  const Segment oldest = segments_.front();
  lock.unlock();
  if (Status synced = log_.sync_up_to(oldest.end); !synced.ok()) return synced;
  assert(oldest.end <= log_.synced());
  next_checkpoint_ = checkpoint_behind(oldest);
  assert(next_checkpoint_.first_file >= checkpoint_.first_file);
  assert(next_checkpoint_.offset >= checkpoint_.offset);
  LogCheckpoint begun = checkpoint_;
  begun.begun_offset = std::max(oldest.end, checkpoint_.begun_offset);
  if (!oldest.last) begun.last_file = next_checkpoint_.last_file;
  min_truncation_ = begun.begun_offset;

  // The tables hold a piece in memory, and the rows of chains may fill many buffers.
  const uint64_t buffers = buffers_of(*oldest.table);
  WriteBack::Plan plan{
      .table = oldest.table,
      .purge = oldest.purge,
      .begun = encode_checkpoint(begun),
      .done = encode_checkpoint(next_checkpoint_),
      .trusts_absence = checkpoint_.begun_offset <= oldest.begin,
      .sync_bytes = buffers > 1 ? oldest.table->whole_bytes() / buffers : UINT64_MAX};
  plan.on_value = [this, segment = oldest.begin](const DirtyEntry& entry, auto value) {
    for (LogListener* const listener : listeners_)
      listener->writing_back(segment, entry.number, entry.key(), value);
  };
  LogPosition end;
  end.history = next_checkpoint_.history;
  end.offset = oldest.end;
  plan.on_written = [this, segment = oldest.begin, point = LogPoint{end.lineage(), end.offset}] {
    for (LogListener* const listener : listeners_) listener->checkpointing(segment, point);
  };
  write_back_.emplace(tables_, std::move(plan));
  return {};
}

Result<std::shared_ptr<DirtyTable>> Checkpointer::step() {
  assert(has_work());
  Status done = write_back_ ? Status() : begin_write_back();
  if (done.ok()) done = write_back_->step(std::min(kMaxStepBytes, buffer_bytes_ / 16));
  if (!done.ok()) return done;
  if (!write_back_->is_done()) return std::shared_ptr<DirtyTable>();
  set_checkpoint(std::move(next_checkpoint_));
  unapplied_chains_ += write_back_->unapplied_chains();
  write_back_.reset();
  dirty_.retire_oldest();
  remove_obsolete_files();
  ++write_backs_;
  const std::lock_guard lock(mutex_);
  std::shared_ptr<DirtyTable> table = std::move(segments_.front().table);
  segments_.pop_front();
  count_ = segments_.size();
  return table;
}

size_t Checkpointer::drop_from(uint64_t begin) {
  assert(!has_taken(begin));
  const std::lock_guard lock(mutex_);
  const size_t dropped =
      std::erase_if(segments_, [begin](const Segment& segment) { return segment.begin >= begin; });
  count_ = segments_.size();
  return dropped;
}

Status Checkpointer::store(LogCheckpoint checkpoint) {
  assert(!write_back_);
  set_checkpoint(std::move(checkpoint));
  const Status stored = store_checkpoint(tables_, checkpoint_);
  is_stored_ = stored.ok();
  return stored;
}

void Checkpointer::remove_obsolete_files() {
  if (is_stored_) log_.remove_obsolete(checkpoint_.first_file);
}

}  // namespace syntropy

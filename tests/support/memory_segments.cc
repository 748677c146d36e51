#include "tests/support/memory_segments.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/engine/wal/log_format.h"

namespace syntropy::testing {
namespace {

// A file that is not preallocated ends anywhere behind what was synced.
void lose_end(size_t synced, Random& random, std::string* bytes) {
  const size_t left = random.one_in(2) ? 0 : random.below(bytes->size() - synced + 1);
  bytes->resize(synced + left);
  if (left == 0 || !random.one_in(2)) return;
  const size_t hole = random.below(left);
  std::fill_n(&(*bytes)[synced + hole], 1 + random.below(left - hole), '\0');
}

// The disk writes preallocated sectors in any order. A file gets those with its first append.
void lose_sectors(size_t synced, Random& random, std::string* bytes) {
  if (bytes->empty()) return;
  bytes->resize((bytes->size() / kSectorBytes + 1 + random.below(3)) * kSectorBytes);
  for (size_t at = synced; at < bytes->size();) {
    const size_t to_next_sector = kSectorBytes - at % kSectorBytes;
    if (random.one_in(2)) std::fill_n(&(*bytes)[at], to_next_sector, '\0');
    at += to_next_sector;
  }
}

}  // namespace

class MemorySegments::File final : public SegmentFile {
 public:
  File(MemorySegments& disk, uint64_t segment) : disk_(disk), segment_(segment) {}

  Status append(std::string_view bytes) override {
    if (disk_.watcher_) disk_.watcher_(Call::kAppend);
    disk_.announce_change();
    if (disk_.is_full_) return Status::no_space("the disk is full");
    const std::lock_guard lock(disk_.mutex_);
    const Status status = std::exchange(disk_.next_append_, {});
    if (!status.ok()) bytes = bytes.substr(0, bytes.size() / 2);
    disk_.segments_.at(segment_).bytes.append(bytes);
    disk_.appended_bytes_ += bytes.size();
    return status;
  }

  Status sync() override {
    if (disk_.watcher_) disk_.watcher_(Call::kSync);
    disk_.announce_change();
    const std::lock_guard lock(disk_.mutex_);
    const Status status = std::exchange(disk_.next_sync_, {});
    has_failed_ = has_failed_ || !status.ok();
    const auto found = disk_.segments_.find(segment_);
    if (!has_failed_ && !disk_.syncs_lie_ && found != disk_.segments_.end()) {
      found->second.synced = found->second.bytes.size();
      found->second.uncut.reset();
      ++disk_.syncs_;
    }
    return status;
  }
  // Any part of what is not synced may survive the loss of power anyway.
  void prepare_sync() override {}

 private:
  MemorySegments& disk_;
  const uint64_t segment_;
  bool has_failed_ = false;
};

void MemorySegments::announce_change() const {
  if (before_change_) before_change_();
}

Status MemorySegments::meet_own_fault(bool is_sync) {
  if (watcher_) watcher_(is_sync ? Call::kSync : Call::kAppend);
  announce_change();
  if (!is_sync && is_full_) return Status::no_space("the disk is full");
  const std::lock_guard lock(mutex_);
  return std::exchange(is_sync ? next_sync_ : next_append_, {});
}

Result<std::vector<uint64_t>> MemorySegments::list() {
  const std::lock_guard lock(mutex_);
  std::vector<uint64_t> numbers;
  for (const auto& [number, segment] : segments_) numbers.push_back(number);
  return numbers;
}

Result<std::string> MemorySegments::read_part(uint64_t segment, uint64_t offset,
                                              uint64_t max_bytes) {
  const std::lock_guard lock(mutex_);
  const auto found = segments_.find(segment);
  if (found == segments_.end()) return Status::io_error(path(segment) + " does not exist");
  const std::string& bytes = found->second.bytes;
  std::string part = bytes.substr(std::min<uint64_t>(offset, bytes.size()), max_bytes);
  if (offset + part.size() > unreadable_from_) return Status::io_error(path(segment) + " fails");
  return part;
}

Result<std::unique_ptr<SegmentFile>> MemorySegments::create(uint64_t segment) {
  announce_change();
  if (is_full_) return Status::no_space("the disk is full");
  const std::lock_guard lock(mutex_);
  if (const Status status = std::exchange(next_create_, {}); !status.ok()) return status;
  segments_[segment] = {};
  removed_.clear();
  ++syncs_;
  return std::unique_ptr<SegmentFile>(std::make_unique<File>(*this, segment));
}

Result<std::unique_ptr<SegmentFile>> MemorySegments::reopen(uint64_t segment, uint64_t bytes) {
  announce_change();
  {
    const std::lock_guard lock(mutex_);
    const auto found = segments_.find(segment);
    if (found == segments_.end()) return Status::io_error(path(segment) + " does not exist");
    Segment& cut = found->second;
    assert(bytes <= cut.bytes.size());
    if (bytes < cut.synced && !cut.uncut) cut.uncut = cut.bytes.substr(0, cut.synced);
    cut.bytes.resize(bytes);
    cut.synced = std::min<size_t>(cut.synced, bytes);
    ++syncs_;
    if (const Status status = std::exchange(next_reopen_, {}); !status.ok()) return status;
  }
  std::unique_ptr<SegmentFile> file = std::make_unique<File>(*this, segment);
  if (const Status synced = file->sync(); !synced.ok()) return synced;
  if (syncs_lie_) sync_all();
  return file;
}

void MemorySegments::remove(uint64_t segment) {
  announce_change();
  const std::lock_guard lock(mutex_);
  auto removed = segments_.extract(segment);
  if (removed_files_return_) removed_.insert(std::move(removed));
  ++syncs_;
}

Status MemorySegments::copy(uint64_t, uint64_t, const std::string& dir) {
  return Status::io_error("segments in memory cannot be copied to " + dir);
}

void MemorySegments::write_mark(std::string_view bytes, bool is_durable) {
  announce_change();
  const std::lock_guard lock(mutex_);
  mark_ = bytes;
  if (is_durable && !syncs_lie_) durable_mark_ = bytes;
}

std::string MemorySegments::read_mark() {
  const std::lock_guard lock(mutex_);
  return mark_;
}

void MemorySegments::fail_next_append(Status status) {
  const std::lock_guard lock(mutex_);
  next_append_ = std::move(status);
}

void MemorySegments::fail_next_sync(Status status) {
  const std::lock_guard lock(mutex_);
  next_sync_ = std::move(status);
}

void MemorySegments::fail_next_create(Status status) {
  const std::lock_guard lock(mutex_);
  next_create_ = std::move(status);
}

void MemorySegments::fail_next_reopen(Status status) {
  const std::lock_guard lock(mutex_);
  next_reopen_ = std::move(status);
}

void MemorySegments::fail_reads_from(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  unreadable_from_ = offset;
}

void MemorySegments::mend() {
  const std::lock_guard lock(mutex_);
  unreadable_from_ = UINT64_MAX;
  next_append_ = next_sync_ = next_create_ = next_reopen_ = Status();
}

void MemorySegments::lose_unsynced(Random& random) {
  const std::lock_guard lock(mutex_);
  for (auto& [number, segment] : std::exchange(removed_, {})) {
    if (random.one_in(2)) segments_.emplace(number, std::move(segment));
  }
  for (auto& [number, segment] : segments_) {
    if (std::optional<std::string> uncut = std::exchange(segment.uncut, {});
        uncut && random.one_in(2)) {
      segment.bytes = *std::move(uncut);
      segment.synced = segment.bytes.size();
    }
    (random.one_in(2) ? lose_end : lose_sectors)(segment.synced, random, &segment.bytes);
    segment.synced = segment.bytes.size();
  }
  if (random.one_in(2)) mark_ = durable_mark_;
  durable_mark_ = mark_;
  own_.lose_unsynced(random);
  ++syncs_;
}

void MemorySegments::sync_all() {
  const std::lock_guard lock(mutex_);
  for (auto& [number, segment] : segments_) {
    segment.synced = segment.bytes.size();
    segment.uncut.reset();
  }
  ++syncs_;
}

void MemorySegments::lose_all_unsynced() {
  const std::lock_guard lock(mutex_);
  for (auto& [number, segment] : segments_) {
    segment.bytes.resize(segment.synced);
    segment.uncut.reset();
  }
  mark_ = durable_mark_;
  own_.lose_all_unsynced();
  ++syncs_;
}

void MemorySegments::assign(const MemorySegments& other) {
  const std::scoped_lock lock(mutex_, other.mutex_);
  segments_ = other.segments_;
  removed_ = other.removed_;
  mark_ = other.mark_;
  durable_mark_ = other.durable_mark_;
  own_.content() = other.own_.content();
  ++syncs_;
}

void MemorySegments::cut(uint64_t segment, size_t size) {
  const std::lock_guard lock(mutex_);
  Segment& cut = segments_.at(segment);
  cut.bytes.resize(size);
  cut.synced = std::min(cut.synced, size);
  ++syncs_;
}

std::unique_ptr<MemorySegments> MemorySegments::synced_copy() const {
  const std::lock_guard lock(mutex_);
  auto copy = std::make_unique<MemorySegments>();
  for (const auto& [number, segment] : segments_) {
    copy->segments_[number] = {segment.bytes.substr(0, segment.synced), segment.synced};
  }
  copy->own_.content() = own_.content();
  copy->own_.lose_all_unsynced();
  return copy;
}

}  // namespace syntropy::testing

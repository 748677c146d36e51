#include "storage/log/site_log.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

LogPoint SiteLog::end() const {
  const std::lock_guard lock(mutex_);
  return {lineage_, offset()};
}

bool SiteLog::contains(const LogPoint& point) const {
  const std::lock_guard lock(mutex_);
  return lineage_ && point.lineage == lineage_ && point.offset >= lineage_begin_ &&
         point.offset <= offset();
}

uint64_t SiteLog::begin_locked() const {
  return backlog_.empty() ? offset() : backlog_.front().begin;
}

uint64_t SiteLog::backlog_begin() const {
  const std::lock_guard lock(mutex_);
  return begin_locked();
}

bool SiteLog::covers(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  return offset >= begin_locked() && offset <= offset_.load();
}

Result<std::string> SiteLog::read(uint64_t offset, size_t max_bytes) const {
  const std::lock_guard lock(mutex_);
  const uint64_t end = offset_.load();
  if (offset < begin_locked() || offset > end)
    return Status::not_found("the backlog doesn't reach that far");
  auto at = std::ranges::upper_bound(backlog_, offset, {}, &Segment::end);
  std::string bytes;
  bytes.reserve(std::min<uint64_t>(max_bytes, end - offset));
  for (; at != backlog_.end() && bytes.size() < max_bytes; ++at) {
    const size_t skip = offset > at->begin ? offset - at->begin : 0;
    bytes.append(at->bytes, skip, max_bytes - bytes.size());
  }
  return bytes;
}

void SiteLog::set_options(const SiteLogOptions& options) {
  const std::lock_guard lock(mutex_);
  options_ = options;
  trim();
}

uint64_t SiteLog::backlog_bytes() const {
  const std::lock_guard lock(mutex_);
  return options_.backlog_bytes;
}

size_t SiteLog::min_patch_saving() const {
  const std::lock_guard lock(mutex_);
  return options_.min_patch_saving;
}

uint64_t SiteLog::held_bytes() const {
  const std::lock_guard lock(mutex_);
  return held_bytes_;
}

void SiteLog::begin_lineage(const LineageId& lineage) {
  staged_.clear();
  const std::lock_guard lock(mutex_);
  lineage_ = lineage;
  lineage_begin_ = offset();
  backlog_.clear();
  held_bytes_ = 0;
}

Status SiteLog::stage() {
  staged_.clear();  // the commit before may have failed
  if (builder_.empty()) return {};
  Result<std::string> record = builder_.take();
  if (!record.ok()) return record.status();
  staged_ = *std::move(record);
  return {};
}

bool SiteLog::publish() {
  if (staged_.empty()) return false;
  const std::lock_guard lock(mutex_);
  const uint64_t bytes = staged_.size();
  append(std::exchange(staged_, {}));
  held_bytes_ += bytes;
  offset_.store(offset() + bytes, std::memory_order_release);
  assert(backlog_.back().end() == offset() && backlog_.front().begin >= lineage_begin_);
  trim();
  return true;
}

// A record grows by doubling while it is built, and a segment has a fixed cost. Either would make the
// backlog take up to twice the memory that it counts.
void SiteLog::append(std::string record) {
  constexpr uint64_t kMaxSharedBytes = uint64_t{64} << 10;
  constexpr size_t kMaxCopiedBytes = size_t{1} << 20;  // beyond it, spare pages were never touched
  const uint64_t shared_bytes = std::min(kMaxSharedBytes, options_.backlog_bytes / 256);
  if (!backlog_.empty()) {
    std::string& last = backlog_.back().bytes;
    if (last.size() + record.size() <= shared_bytes) {
      last.append(record);
      return;
    }
    if (last.size() <= kMaxCopiedBytes) last.shrink_to_fit();
  }
  backlog_.push_back({offset(), std::move(record)});
}

// Drops what neither the backlog nor, within its bound, the slowest reader needs.
void SiteLog::trim() {
  const uint64_t end = offset();
  const uint64_t for_reader =
      readers_.empty() ? 0
                       : std::min(options_.reader_bytes, end - std::min(end, *readers_.begin()));
  const uint64_t wanted = std::max(options_.backlog_bytes, for_reader);
  while (backlog_.size() > 1 && held_bytes_ - backlog_.front().bytes.size() >= wanted) {
    held_bytes_ -= backlog_.front().bytes.size();
    backlog_.pop_front();
  }
}

SiteLogReader::SiteLogReader(SiteLog& log, uint64_t offset) : log_(log), offset_(offset) {
  const std::lock_guard lock(log_.mutex_);
  log_.readers_.insert(offset_);
}

SiteLogReader::~SiteLogReader() {
  const std::lock_guard lock(log_.mutex_);
  log_.readers_.erase(log_.readers_.find(offset_));
  log_.trim();
}

Result<std::string> SiteLogReader::read(size_t max_bytes) {
  Result<std::string> bytes = log_.read(offset_, max_bytes);
  if (!bytes.ok() || bytes->empty()) return bytes;
  const std::lock_guard lock(log_.mutex_);
  log_.readers_.erase(log_.readers_.find(offset_));
  offset_ += bytes->size();
  log_.readers_.insert(offset_);
  log_.trim();
  return bytes;
}

}  // namespace syntropy

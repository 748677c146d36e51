#include "storage/engine/wal/log_index.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

namespace syntropy {
namespace {

History lineages_up_to(History history, uint64_t offset) {
  std::erase_if(history, [offset](const Lineage& lineage) { return lineage.start > offset; });
  return history;
}

History newest_lineages(History history) {
  if (history.size() > kMaxLineages) history.erase(history.begin(), history.end() - kMaxLineages);
  return history;
}

// A lineage without a commit would only push a useful one out. The first one stays: after a snapshot, it may be
// all that the store has in common with other logs.
void drop_empty_lineage(History* history, uint64_t end) {
  if (history->size() > 1 && history->back().start == end) history->pop_back();
}

}  // namespace

class LogIndex::Hold final : public LogHold {
 public:
  Hold(LogIndex& index, std::list<Held>::iterator held) : index_(index), held_(held) {}
  ~Hold() override {
    const std::lock_guard lock(index_.mutex_);
    index_.holds_.erase(held_);
  }
  Hold(const Hold&) = delete;
  Hold& operator=(const Hold&) = delete;

  void move_to(uint64_t offset) override {
    const std::lock_guard lock(index_.mutex_);
    held_->offset = offset;
  }

 private:
  LogIndex& index_;
  const std::list<Held>::iterator held_;
};

void LogIndex::reset(History history, uint64_t end) {
  const std::lock_guard lock(mutex_);
  segments_.clear();
  history_ = lineages_up_to(std::move(history), end);
  begin_ = end_ = end;
}

void LogIndex::add_older_segment(const SegmentSpan& segment) {
  const std::lock_guard lock(mutex_);
  assert(segment.begin <= segment.end);
  assert(segment.end <= begin_);
  begin_ = segment.begin;
  segments_.push_front(segment);
}

void LogIndex::add_segment(uint64_t file, uint64_t begin, const LineageId& lineage) {
  const std::lock_guard lock(mutex_);
  assert(lineage && begin >= end_ && (segments_.empty() || file > segments_.back().file));
  segments_.push_back({file, begin, begin});
  end_ = begin;
  if (!history_.empty() && history_.back().id == lineage) return;
  drop_empty_lineage(&history_, begin);
  while (history_.size() > kMaxLineages && history_[kMaxLineages].start < begin_)
    history_.erase(history_.begin());
  history_.push_back({lineage, begin});
}

void LogIndex::extend(uint64_t end) {
  const std::lock_guard lock(mutex_);
  assert(!segments_.empty() && segments_.back().end == end_ && end >= end_);
  segments_.back().end = end_ = end;
}

void LogIndex::distrust(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  for (SegmentSpan& segment : segments_)
    segment.end = std::clamp(offset, segment.begin, segment.end);
}

void LogIndex::truncate(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  assert(offset >= begin_ && offset <= end_);
  while (!segments_.empty() && segments_.back().begin >= offset) segments_.pop_back();
  if (!segments_.empty()) segments_.back().end = std::min(segments_.back().end, offset);
  history_ = lineages_up_to(std::move(history_), offset);
  drop_empty_lineage(&history_, offset);
  end_ = offset;
}

uint64_t LogIndex::begin() const {
  const std::lock_guard lock(mutex_);
  return begin_;
}

LogPosition LogIndex::position() const {
  LogPosition position;
  const std::lock_guard lock(mutex_);
  position.history = newest_lineages(history_);
  position.offset = end_;
  return position;
}

History LogIndex::history_up_to(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  return newest_lineages(lineages_up_to(history_, offset));
}

std::optional<SegmentSpan> LogIndex::find(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  auto found = std::ranges::upper_bound(segments_, offset, {}, &SegmentSpan::end);
  while (found != segments_.end() && found->begin == found->end) ++found;
  if (found == segments_.end()) return std::nullopt;
  return *found;
}

std::optional<SegmentSpan> LogIndex::last_from(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  const auto after = std::ranges::upper_bound(segments_, offset, {}, &SegmentSpan::begin);
  if (after == segments_.begin()) return std::nullopt;
  return *std::prev(after);
}

std::vector<SegmentSpan> LogIndex::segments_after(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  return {std::ranges::upper_bound(segments_, offset, {}, &SegmentSpan::end), segments_.end()};
}

void LogIndex::set_backlog_bytes(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  backlog_bytes_ = bytes;
}

std::unique_ptr<LogHold> LogIndex::hold(uint64_t offset, uint64_t max_bytes) {
  const std::lock_guard lock(mutex_);
  return std::make_unique<Hold>(*this, holds_.insert(holds_.end(), {offset, max_bytes}));
}

bool LogIndex::is_kept(const SegmentSpan& segment) const {
  const uint64_t bytes_behind = end_ - segment.end;
  return bytes_behind < backlog_bytes_ || std::ranges::any_of(holds_, [&](const Held& held) {
           // A restart may have left nothing of the segment that begins at the held offset.
           const bool is_reached = held.offset < segment.end || held.offset <= segment.begin;
           return is_reached && bytes_behind < held.max_bytes;
         });
}

uint64_t LogIndex::drop_obsolete(uint64_t first_needed_file) {
  const std::lock_guard lock(mutex_);
  while (!segments_.empty() && segments_.front().file < first_needed_file) {
    if (is_kept(segments_.front())) return segments_.front().file;
    begin_ = segments_.front().end;
    segments_.pop_front();
  }
  return first_needed_file;
}

}  // namespace syntropy

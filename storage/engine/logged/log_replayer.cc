#include "storage/engine/logged/log_replayer.h"

#include <algorithm>
#include <cassert>
#include <deque>
#include <string>
#include <utility>

namespace syntropy {
namespace {

Status misfit(const LogCommit& commit) {
  return Status::corruption("the write-ahead log has an ill-formed commit at offset " +
                            std::to_string(commit.header.offset));
}

AppliedCommit replayed_commit(uint64_t segment, const LogCommit& commit,
                              std::span<const CommitChange> changes) {
  AppliedCommit applied = applied_commit(segment, commit.header, changes, commit.attachments);
  applied.is_replayed = true;
  return applied;
}

}  // namespace

AppliedCommit applied_commit(uint64_t segment, const CommitHeader& header,
                             std::span<const CommitChange> changes, std::string_view attachments) {
  return {.segment = segment,
          .offset = header.offset,
          .end = header.end(),
          .time_ms = header.time_ms,
          .is_restart = header.kind == CommitKind::kRestart,
          .changes = changes,
          .attachments = attachments};
}

Result<CommitLog::Applied> LogReplayer::replay(uint64_t limit, uint64_t max_bytes, Room room) {
  using Applied = CommitLog::Applied;
  for (const uint64_t from = active_.applied(); active_.applied() < limit;) {
    const uint64_t offset = active_.applied();
    if (offset != from && offset - from >= max_bytes) return Applied::kMore;
    if (!cursor_ || cursor_->offset() != offset) cursor_.emplace(log_, offset);
    const Result<std::optional<LogCommit>> read = cursor_->next(limit);
    if (!read.ok()) return read.status();
    const std::optional<LogCommit>& commit = *read;
    if (!commit) break;
    if (commit->header.begins_segment() &&
        (checkpointer_.bytes() >= room.bytes || checkpointer_.segments() >= room.segments)) {
      return Applied::kNoRoom;
    }
    if (Status shown = apply(*commit); !shown.ok()) return shown;
  }
  return Applied::kAll;
}

Status LogReplayer::apply(const LogCommit& commit) {
  const CommitHeader& header = commit.header;
  if (!decoded_.decode(commit.changes)) return misfit(commit);
  if (header.kind == CommitKind::kRestart)
    SegmentReplay(active_.table()).complete_chains(decoded_.all());
  if (header.begins_segment()) {
    active_.freeze(std::make_shared<DirtyTable>(active_.table()->entries(), header.offset),
                   index_.last_from(header.offset).value_or(SegmentSpan()).file);
  }
  SegmentReplay segment(active_.table());
  assert(segment.table()->segment() <= header.offset);
  if (!listeners_.empty() && !segment.describe(decoded_.all(), &described_)) return misfit(commit);
  const AppliedCommit applied = replayed_commit(segment.table()->segment(), commit, described_);
  for (LogListener* const listener : listeners_) listener->applying(applied);
  if (!dirty_.replay(segment, decoded_.all(), active_.next_sequence())) return misfit(commit);
  active_.set_applied(header.end());
  for (LogListener* const listener : listeners_) listener->applied(applied);
  return {};
}

Status LogReplayer::rewind(uint64_t begin, uint64_t offset) {
  cursor_.reset();  // it may have read beyond the cut
  if (active_.applied() <= offset) {
    return for_each_commit(log_, std::max(begin, active_.applied()), offset,
                           [](const LogCommit&) { return Status(); });
  }
  // A table keeps no older values, so the part of the segment that stays is replayed into a new one.
  SegmentReplay kept(
      std::make_shared<DirtyTable>(0, begin != offset ? begin : DirtyTable::kNoSegment));
  const Status read = for_each_commit(log_, begin, offset, [&](const LogCommit& commit) {
    const bool fits =
        decoded_.decode(commit.changes) && kept.apply(decoded_.all(), active_.sequence() + 1);
    return fits ? Status() : misfit(commit);
  });
  if (!read.ok()) return read;
  active_.rewind(begin, offset, kept.table());
  for (LogListener* const listener : listeners_) listener->rewound(begin);
  return repeat(begin, offset, listeners_);
}

void LogReplayer::release() {
  cursor_.reset();
  decoded_ = {};
  described_ = std::vector<CommitChange>();
}

Status LogReplayer::repeat(uint64_t begin, uint64_t end, std::span<LogListener* const> listeners) {
  if (listeners.empty()) return {};
  std::deque<std::string> keys;  // of the segment, by their numbers
  uint64_t segment = begin;
  return for_each_commit(log_, begin, end, [&](const LogCommit& commit) {
    if (commit.header.begins_segment()) {
      segment = commit.header.offset;
      keys.clear();
    }
    if (!decoded_.decode(commit.changes)) return misfit(commit);
    described_.clear();
    for (const LoggedChange& change : decoded_.all()) {
      if (change.is_first()) keys.emplace_back(change.key);
      const auto number =
          change.is_first() ? static_cast<uint32_t>(keys.size() - 1) : change.number;
      if (number >= keys.size()) return misfit(commit);
      described_.push_back({keys[number], number, change.is_first(), change.erases()});
    }
    for (LogListener* const listener : listeners)
      listener->applied(replayed_commit(segment, commit, described_));
    return Status();
  });
}

}  // namespace syntropy

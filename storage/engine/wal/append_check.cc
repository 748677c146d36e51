#include "storage/engine/wal/append_check.h"

#include <string>

#include "storage/engine/wal/commit_cursor.h"

namespace syntropy {
namespace {

std::string commit_at(uint64_t offset) { return "the commit at offset " + std::to_string(offset); }

}  // namespace

void AppendCheck::reset(std::optional<uint64_t> begin) {
  segment_begin_ = begin;
  segment_.reset();
}

Status AppendCheck::admit(std::string_view commits) {
  const std::optional<uint64_t> begin_before = segment_begin_;
  uint64_t end = log_.state().end;
  Status admitted;
  while (admitted.ok() && !commits.empty()) {
    const std::optional<LogCommit> commit = read_commit(commits);
    admitted = commit ? admit(*commit, end)
                      : Status::corruption(commit_at(end) + " is cut off or damaged");
    const uint64_t bytes = commit ? commit->header.bytes() : 0;
    commits.remove_prefix(bytes);
    end += bytes;
  }
  // Refusals are rare, so the next call reads the segment again and nothing has to be undone.
  if (!admitted.ok()) reset(begin_before);
  return admitted;
}

Status AppendCheck::admit(const LogCommit& commit, uint64_t end) {
  const CommitHeader& header = commit.header;
  if (header.offset != end) {
    return Status::invalid_argument(commit_at(header.offset) +
                                    " does not continue the log, which ends at offset " +
                                    std::to_string(end));
  }
  // Its predecessors may be missing on the sender's disk, and members must have the same commits.
  if (header.kind == CommitKind::kRestart)
    return Status::invalid_argument(commit_at(end) + " restarts a log that has failed");
  if (header.begins_segment()) {
    segment_begin_ = end;
    segment_.emplace();
  }
  // The keys that it names by their numbers have left the memory.
  if (!segment_begin_)
    return Status::invalid_argument(commit_at(end) + " continues a segment that is closed");
  if (Status loaded = segment_ ? Status() : load_segment(end); !loaded.ok()) return loaded;
  return add_changes(commit);
}

Status AppendCheck::load_segment(uint64_t end) {
  segment_.emplace();
  return for_each_commit(log_, segment_begin_.value_or(end), end,
                         [this](const LogCommit& commit) { return add_changes(commit); });
}

Status AppendCheck::add_changes(const LogCommit& commit) {
  if (!segment_ || !decoded_.decode(commit.changes))
    return Status::corruption(commit_at(commit.header.offset) + " has ill-formed changes");
  const ChangeRefusal refusal = segment_->add(decoded_.all());
  if (refusal == ChangeRefusal::kNone) return {};
  return Status::corruption(commit_at(commit.header.offset) + " " + std::string(describe(refusal)));
}

}  // namespace syntropy

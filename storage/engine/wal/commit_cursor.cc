#include "storage/engine/wal/commit_cursor.h"

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

constexpr uint64_t kCursorReadBytes = uint64_t{1} << 20;

Status damaged_commit(uint64_t offset) {
  return Status::corruption("the write-ahead log has a damaged commit at offset " +
                            std::to_string(offset));
}

}  // namespace

Result<std::optional<LogCommit>> CommitCursor::next(uint64_t limit) {
  while (true) {
    const std::string_view rest = std::string_view(held_).substr(used_);
    const std::optional<CommitHeader> header = peek_commit_header(rest);
    if (rest.size() >= CommitHeader::kBytes && (!header || header->offset != offset_))
      return damaged_commit(offset_);
    const uint64_t bytes = header ? header->bytes() : CommitHeader::kBytes;
    // Without this test, a damaged size would look like a commit that ends beyond the limit.
    if (header && header->end() > limit && header->end() > log_.state().end)
      return damaged_commit(offset_);
    if (offset_ + bytes > limit) return std::optional<LogCommit>();
    if (rest.size() >= bytes) {
      const std::optional<LogCommit> commit = read_commit(rest);
      if (!commit) return damaged_commit(offset_);
      used_ += bytes;
      offset_ += bytes;
      return commit;
    }
    const uint64_t held_end = offset_ + rest.size();
    if (Status filled = fill(bytes - rest.size(), limit); !filled.ok()) return filled;
    if (offset_ + held_.size() != held_end) continue;
    // The log ends here, and it never ends within a commit.
    if (!held_.empty()) return damaged_commit(offset_);
    return std::optional<LogCommit>();
  }
}

// Reads once, and asks for `bytes` more at least.
Status CommitCursor::fill(uint64_t bytes, uint64_t limit) {
  held_.erase(0, std::exchange(used_, 0));
  const uint64_t from = offset_ + held_.size();
  Result<CommitLog::Piece> piece =
      log_.read(from, std::min(std::max(bytes, kCursorReadBytes), limit - from), ReadTier::kDisk);
  if (!piece.ok()) return piece.status();
  // The log was restarted. The restart repeats the commit of which a part is held.
  if (piece->offset != from) held_.clear();
  if (held_.empty()) {
    offset_ = piece->offset;
    held_ = std::move(piece->bytes);
  } else {
    held_.append(piece->bytes);
  }
  return {};
}

Status for_each_commit(CommitLog& log, uint64_t begin, uint64_t end,
                       const std::function<Status(const LogCommit&)>& visit) {
  for (CommitCursor cursor(log, begin); cursor.offset() < end;) {
    const Result<std::optional<LogCommit>> commit = cursor.next(end);
    if (!commit.ok()) return commit.status();
    if (!*commit) {
      return Status::invalid_argument("no commit of the write-ahead log ends at offset " +
                                      std::to_string(end));
    }
    if (Status visited = visit(**commit); !visited.ok()) return visited;
  }
  return {};
}

}  // namespace syntropy

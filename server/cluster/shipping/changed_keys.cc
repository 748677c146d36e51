#include "server/cluster/shipping/changed_keys.h"

#include <memory>
#include <optional>
#include <vector>

#include "storage/engine/wal/commit_cursor.h"
#include "storage/engine/wal/logged_changes.h"

namespace syntropy::shipping {

Result<ChangedKeys> keys_changed_from(CommitLog& log, uint64_t offset) {
  ChangedKeys changed;
  const uint64_t end = log.state().end;
  if (offset >= end) return changed;
  const std::unique_ptr<LogHold> hold = log.hold(offset, UINT64_MAX);
  // Only the first change of a key in a segment has its name.
  const std::optional<uint64_t> segment = log.segment_of(offset);
  if (!segment) return Status::not_found("the log doesn't reach back to its tail");
  const Status ill_formed = Status::corruption("a commit of the log is ill-formed");
  CommitCursor cursor(log, *segment);
  LoggedChanges changes;
  std::vector<std::string> keys;  // of the segment, by their numbers
  while (true) {
    const Result<std::optional<LogCommit>> next = cursor.next(end);
    if (!next.ok()) return next.status();
    if (!next->has_value()) return changed;
    const LogCommit& commit = **next;
    if (commit.header.begins_segment()) keys.clear();
    if (!changes.decode(commit.changes)) return ill_formed;
    for (const LoggedChange& change : changes.all()) {
      const size_t number = change.is_first() ? keys.size() : change.number;
      if (change.is_first()) keys.emplace_back(change.key);
      if (number >= keys.size()) return ill_formed;
      if (commit.header.offset >= offset) changed[keys[number]] = commit.header.time_ms;
    }
  }
}

}  // namespace syntropy::shipping

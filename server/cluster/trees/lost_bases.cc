#include "server/cluster/trees/lost_bases.h"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "server/cluster/trees/commit_marks.h"
#include "server/cluster/trees/slot_marks.h"
#include "storage/engine/wal/commit_cursor.h"
#include "storage/engine/wal/logged_changes.h"

namespace syntropy {
namespace {

// Finds the next change of each wanted row. It goes by keys, because several rows may share a position.
class NextChanges {
 public:
  explicit NextChanges(std::span<RowMark> marks) : marks_(marks) {}

  /// The row's next change replaces `marks[index]`: by the mark that it carries, or else by an empty one.
  void want(std::string key, size_t index) { wanted_.emplace(std::move(key), index); }

  /// The first commit begins a segment.
  Status read(const LogCommit& commit) {
    if (commit.header.begins_segment()) keys_.clear();
    if (!describe(commit)) return Status::corruption("a commit is ill-formed");
    // It repeats the values of the segment before.
    if (commit.header.kind == CommitKind::kRestart) return {};
    const auto bytes = find_attachment(commit.attachments, AttachmentTag::kTrees);
    if (bytes && attached_.decode(*bytes, changes_)) {
      for (const CommitMarks::Record& record : attached_.records)
        settle(record.change->key, record.replaced);
    } else {
      for (const CommitChange& change : changes_) settle(change.key, {});
    }
    return {};
  }

 private:
  bool describe(const LogCommit& commit) {
    if (!logged_.decode(commit.changes)) return false;
    changes_.clear();
    for (const LoggedChange& change : logged_.all()) {
      if (change.is_first()) keys_.emplace_back(change.key);
      const auto number =
          change.is_first() ? static_cast<uint32_t>(keys_.size() - 1) : change.number;
      if (number >= keys_.size()) return false;
      changes_.push_back({keys_[number], number, change.is_first(), change.erases()});
    }
    return true;
  }

  void settle(std::string_view key, const RowMark& mark) {
    const auto wanted = wanted_.find(key);
    if (wanted == wanted_.end()) return;
    marks_[wanted->second] = mark;
    wanted_.erase(wanted);
  }

  const std::span<RowMark> marks_;
  std::map<std::string, size_t, std::less<>> wanted_;
  std::deque<std::string> keys_;  // of the segment, by their numbers
  LoggedChanges logged_;
  std::vector<CommitChange> changes_;
  CommitMarks attached_;
};

// Where the segment behind `segment` begins, or `end` if none begins before it.
uint64_t find_next_segment(const CommitLog& log, uint64_t segment, uint64_t end) {
  while (end > segment) {
    const uint64_t begin = log.segment_of(end - 1).value_or(segment);
    if (begin <= segment) break;
    end = begin;
  }
  return end;
}

}  // namespace

std::vector<RowMark> recover_marks(Keyspace& keyspace, uint64_t segment,
                                   std::span<const uint32_t> numbers) {
  std::vector<RowMark> marks(numbers.size());
  if (numbers.empty()) return marks;
  CommitLog& log = *keyspace.engine().log();
  NextChanges next(marks);
  for (size_t i = 0; i < numbers.size(); ++i) {
    std::string key;
    std::optional<std::string> value;
    (void)log.read_dirty(segment, numbers[i], &key, &value);  // for the key
    if (!has_mark(key)) continue;
    if (const RowRef row = keyspace.cached_row(key)) marks[i] = mark_record(key, row->value());
    next.want(std::move(key), i);
  }
  // Afterwards, so that the log has each commit whose rows the cache has shown.
  const uint64_t end = log.state().applied;
  const Status read = for_each_commit(log, find_next_segment(log, segment, end), end,
                                      [&](const LogCommit& commit) { return next.read(commit); });
  if (!read.ok()) marks.assign(marks.size(), RowMark());
  return marks;
}

}  // namespace syntropy

// What the model of a shard's logs knows: every commit that a leader has made, in a tree. A member's log is the
// path from the root to one of them.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"
#include "tests/storage/engine/logged_contents.h"

namespace syntropy::testing {

/// A CommitChange that owns its key.
struct KnownChange {
  std::string key;
  uint32_t number = 0;
  bool is_first = false;
  bool erases = false;

  bool operator==(const KnownChange&) const = default;
};

inline std::vector<KnownChange> known_changes(std::span<const CommitChange> changes) {
  std::vector<KnownChange> known;
  for (const CommitChange& change : changes)
    known.push_back({std::string(change.key), change.number, change.is_first, change.erases});
  return known;
}

struct KnownCommit {
  /// The last commit of this one's log that ends at `offset` or before.
  const KnownCommit* at(uint64_t offset) const {
    const KnownCommit* commit = this;
    while (commit->end > offset) commit = commit->parent;
    return commit;
  }
  bool contains(const KnownCommit* other) const { return at(other->end) == other; }
  const KnownCommit* common_with(const KnownCommit* other) const {
    const KnownCommit* own = this;
    while (own != other) {
      const KnownCommit*& longer = own->end >= other->end ? own : other;
      longer = longer->parent;
    }
    return own;
  }

  const KnownCommit* parent = nullptr;  // null: the root, which stands for the empty log
  LineageId lineage = {};
  uint64_t segment = 0;
  uint64_t end = 0;
  uint64_t time_ms = 0;
  std::vector<KnownChange> changes = {};
  std::string attachments = {};
  std::shared_ptr<const Contents> contents = std::make_shared<Contents>();  // of the store after it
  mutable std::string body = {};  // its bytes without the seal, once a member has read them
};

class KnownCommits {
 public:
  const KnownCommit* root() const { return &commits_.front(); }
  const KnownCommit* add(KnownCommit commit) {
    const KnownCommit& added = commits_.emplace_back(std::move(commit));
    EXPECT_TRUE(by_end_.emplace(std::pair(added.lineage, added.end), &added).second)
        << "a lineage and an offset name two commits";
    return &added;
  }
  /// The commit with which a log of that position ends. Null: nobody has made such a commit.
  const KnownCommit* find(const LogPosition& position) const {
    if (position.offset == 0) return root();
    const auto found = by_end_.find({position.lineage(), position.offset});
    return found != by_end_.end() ? found->second : nullptr;
  }

 private:
  std::deque<KnownCommit> commits_{1};
  std::map<std::pair<LineageId, uint64_t>, const KnownCommit*> by_end_;
};

}  // namespace syntropy::testing

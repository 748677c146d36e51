// What a ShardGroup (shard_group.h) and the replication of its node tell each other.
//
//   ShardGroup --- Promise, Leadership ---> replication
//              <------ LogProgress --------
//
// Thread safety: values.
#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "membership/shard/shard_config.h"

namespace syntropy {

/// How far a node's log has come. A shard elects no node whose mark is below a voter's.
struct LogMark {
  Term term = 0;  // of the last lineage that the log has reached; 0: no leader of a term began it
  uint64_t offset = 0;
  bool is_whole = false;  // the node's rows are those of its log, no more and no fewer
  auto operator<=>(const LogMark&) const = default;
};

/// What a replica says with each acknowledgement. It must be stored first.
struct Promise {
  Term term = 0;           // 0: none
  bool recovering = true;  // ShardState::recovering
  bool operator==(const Promise&) const = default;
};

/// By which rule a primary's log commits. It must be stored before it is used.
struct Leadership {
  /// Only acknowledgements with this term count. 0 with the empty config.
  Term term = 0;
  /// Empty: nothing commits, because this node is a replica or asks for a term.
  ShardConfig config = {};
  bool has_majority = false;         // a majority follows, and has given this node a lease
  bool has_all = false;              // `has_majority`, and every member follows
  std::vector<NodeId> missing = {};  // members that don't follow, or don't count yet; ascending

  bool operator==(const Leadership&) const = default;
};

/// A replica that gets this node's log, or a witness that gets its marks.
struct FollowerProgress {
  NodeId id;
  uint64_t session = 0;  // changes when the replica connects again
  Promise promise = {};
  bool caught_up = false;  // it has acknowledged all that the log had when it connected
  uint64_t offset = 0;     // acknowledged
};

struct LogProgress {
  bool leading = false;    // this node writes the log
  ConfigStamp stamp = {};  // of the config by which the log commits
  uint64_t offset = 0;     // where the log ends
  std::vector<FollowerProgress> followers = {};
  Term term = 0;           // of the lineage that this node writes, as LogMark::term
  uint64_t committed = 0;  // a majority holds the log up to here in that term; 0: not known

  /// Null if that node doesn't follow.
  const FollowerProgress* find(const NodeId& node) const {
    for (const FollowerProgress& follower : followers) {
      if (follower.id == node) return &follower;
    }
    return nullptr;
  }
};

}  // namespace syntropy

// What a ShardGroup (shard_group.h) and the replication of its node tell each other.
//
//   ShardGroup --- Promise, Leadership ---> replication
//              <------ LogProgress --------
//
// Thread safety: values.
#pragma once

#include <cstdint>
#include <vector>

#include "membership/shard/shard_config.h"

namespace syntropy {

/// What a replica says with each acknowledgement. It must be stored first.
struct Promise {
  Term term = 0;           // 0: none, or a node of the shard can't read it
  bool recovering = true;  // ShardState::recovering
  bool operator==(const Promise&) const = default;
};

/// By which rule a primary's log commits. It must be stored before it is used.
struct Leadership {
  /// Only acknowledgements with this term count. 0: all do, and the members come from gossip.
  Term term = 0;
  /// Empty: nothing commits, because this node is a replica or asks for a term.
  ShardConfig config = {};
  bool has_commits = false;   // half of the members follow, so this node has every committed write
  bool has_majority = false;  // `has_commits`, and a majority follows
  bool has_all = false;       // `has_commits`, and every member follows
  std::vector<NodeId> missing = {};  // members that don't follow, or don't count yet; ascending

  bool operator==(const Leadership&) const = default;
};

/// A replica that has handed over what only it had, and gets this node's log.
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

  /// Null if that node doesn't follow.
  const FollowerProgress* find(const NodeId& node) const {
    for (const FollowerProgress& follower : followers) {
      if (follower.id == node) return &follower;
    }
    return nullptr;
  }
};

}  // namespace syntropy

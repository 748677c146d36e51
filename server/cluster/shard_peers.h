// ShardPeers: the other nodes that may hold rows of a primary's shard. Those are its replicas, and a primary
// that was replaced and isn't back yet. A purge and a slot move must wait for all of them.
//
// Thread safety: belongs to the thread of the membership. No I/O.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "membership/membership.h"

namespace syntropy {

/// Without witnesses. Nullopt: this node is cut off or has only begun to listen, and may not know them all.
std::optional<std::vector<NodeId>> others_of_shard(const Membership& membership, TimeMs now);

/// Whether a node of this primary's shard is not among its members.
bool has_outsiders(const Membership& membership);

class ShardPeers {
 public:
  /// To be called with all that is ready. Returns whether other nodes may have rows by now that this primary
  /// lacks: a replica that had its place for a while, the former owner of a slot, or a node that is new in
  /// the shard. `is_proved` says whether a replica was found equal.
  bool may_bring_rows(const Membership& membership, const MembershipReady& ready, TimeMs now,
                      const std::function<bool(const NodeId&)>& is_proved);

 private:
  std::vector<NodeId> known_;  // others_of_shard(), when that could be told last
};

}  // namespace syntropy

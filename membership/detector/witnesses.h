// Witnesses: whom a node must hear after a restart before it gives leases again.
//
// A voter gives no lease to a primary that it voted to replace (membership/election/voter.h). If it comes
// back with an older or empty disk it has forgotten that vote, and it can't tell from the disk. But
// the winner had a majority of the n owners of slots, so among any (n - 1) / 2 owners other than
// this node and that primary there is one that voted too. Once so many have told all that they
// know, this node knows of every election whose end they have heard of. Three are always enough:
// among more owners than that covers, one lease decides little.
//
// The wait has a bound, because the others may be dead and the disk is usually sound.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "membership/base/entry.h"
#include "membership/base/node_id.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

class Witnesses {
 public:
  /// Begins to wait, until `until` at most. Before this call all leases are allowed.
  void await(const NodeId& self, TimeMs until);
  /// `node` has told all that it knows.
  void heard(const NodeId& node);
  /// Ends the wait if its time is over.
  void tick(TimeMs now);
  /// When the wait ends. UINT64_MAX: there is none.
  TimeMs next_deadline() const { return until_; }

  /// Whether this node has heard enough to give `node` a lease.
  bool allow_lease(const NodeId& node, const SlotMap& map) const;
  /// The owners that have not been heard. Empty if no lease depends on them.
  std::vector<NodeId> missing(const SlotMap& map) const;

 private:
  bool waiting() const { return until_ != UINT64_MAX; }

  NodeId self_;
  TimeMs until_ = UINT64_MAX;
  std::set<NodeId> heard_;
};

}  // namespace syntropy

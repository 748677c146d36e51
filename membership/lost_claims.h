// LostClaims: reminds a member of slots that it has won, and then forgotten with its disk.
//
// Such a member learns its past from the others (joining.h). If those that it hears have missed its
// election, it publishes its earlier claim, and follows the primary that it had replaced. That primary
// may have heard of the election meanwhile, and then no node claims the slots. A node that has seen the
// member's epoch fall sends it the lost claim, as an echo of its own record (gossip/gossip_state.h).
//
// Thread safety: belongs to one thread.
#pragma once

#include <map>
#include <vector>

#include "membership/gossip/gossip_state.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

class LostClaims {
 public:
  /// Of another member.
  void on_change(const MemberChange& change);
  /// Each is to be pushed to the member that it is about. Empty unless a lost slot has no owner.
  std::vector<MemberDelta> reminders(const MemberList& members, const SlotMap& slots) const;

 private:
  std::map<NodeId, Entry> lost_;  // until the member's claim changes again
};

}  // namespace syntropy

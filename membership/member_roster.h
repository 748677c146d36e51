// MemberRoster: the members and their slots, as the failure detector reads them (detector/roster.h).
//
// It follows gossip member by member, because the detector must hear of each change before the next one.
//
// Thread safety: belongs to one thread.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "membership/base/member_list.h"
#include "membership/detector/roster.h"
#include "membership/gossip/gossip_state.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

class MemberRoster final : public Roster {
 public:
  /// `slots` outlives this. `withholds` is Roster::lease_withheld(). `cache` may be null.
  MemberRoster(const SlotMap& slots, std::function<bool(const NodeId&)> withholds,
               std::shared_ptr<RosterCache> cache)
      : slots_(slots), withholds_(std::move(withholds)), cache_(std::move(cache)) {}

  /// At the start, and when apply() has seen all changes: equal lists then share their memory.
  void assign(const MemberList& members) { members_ = members; }
  void apply(const MemberChange& change);
  void share_memory(const MemberList& members) { members_.share_memory(members); }

  size_t size() const override { return members_.size(); }
  const NodeId& id(size_t rank) const override { return members_.at(rank)->id; }
  size_t members_below(const NodeId& id) const override { return members_.rank(id); }
  uint64_t incarnation(size_t rank) const override;
  bool votes(size_t rank) const override { return slots_.owns_slots(id(rank)); }
  VoterSet voters() const override;
  std::shared_ptr<RosterCache> cache() const override;
  bool lease_withheld(const NodeId& id) const override { return withholds_(id); }

 private:
  const SlotMap& slots_;
  const std::function<bool(const NodeId&)> withholds_;
  MemberList members_;
  mutable std::shared_ptr<RosterCache> cache_;  // null: a member came or went
};

}  // namespace syntropy

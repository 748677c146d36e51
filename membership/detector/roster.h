// Roster: the members as this view knows them, as far as failure detection must know.
//
// The owner of the gossiped state answers these questions from it, so that ten thousand members
// aren't held twice. Ranks are positions in the ascending order of ids; they shift when a member
// comes or goes, and whoever implements this tells its readers so.
//
// Thread safety: as the implementation's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "membership/base/node_id.h"
#include "membership/detector/voter_set.h"

namespace syntropy {

/// A member's place on the observer ring (observers.h).
struct RingPlace {
  uint64_t position;
  uint32_t rank;
};

/// Answers that take a pass over all members. They hold until a member comes or goes, so rosters
/// with the same members can share them.
struct RosterCache {
  std::optional<uint64_t> hash;  // of all ids
  uint64_t ring_seed = 0;
  std::vector<RingPlace> ring;  // ascending by position; empty: not computed
  uint64_t electorate = 0;      // the SlotMap::owners_hash() of `voters`
  std::optional<VoterSet> voters;
};

class Roster {
 public:
  virtual ~Roster() = default;
  /// How many members there are, this node included.
  virtual size_t size() const = 0;
  /// Ascending by rank. `rank` < size(). The reference is good until the roster changes.
  virtual const NodeId& id(size_t rank) const = 0;
  /// 0 when the member hasn't told.
  virtual uint64_t incarnation(size_t rank) const = 0;
  /// Whether the member is a primary that owns slots: it has a vote on failures.
  virtual bool votes(size_t rank) const = 0;
  /// Whether the member must not serve on our word: what it claims belongs, or may belong, to
  /// another, and it may not have heard of that.
  virtual bool lease_withheld(const NodeId& id) const = 0;

  /// How many members have a lower id. By bisection, where nothing faster is known.
  virtual size_t members_below(const NodeId& id) const;
  /// All members for which votes() is true.
  virtual VoterSet voters() const;
  /// Never null. By default nothing is kept between calls.
  virtual std::shared_ptr<RosterCache> cache() const { return std::make_shared<RosterCache>(); }
  /// Nullopt: no member has this id.
  std::optional<size_t> rank_of(const NodeId& id) const;
};

}  // namespace syntropy

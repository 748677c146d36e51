// When a leader changes the consistency mode of its shard.
//
//   from        to          when
//   kMerge      kSwitching  the primary wants strict, there are three members, and all nodes follow
//   kSwitching  kStrict     a member wants strict, and all nodes have stored kSwitching and the log
//   kSwitching  kMerge      no member that has answered wants strict
//   kStrict     kSwitching  all members have answered, none wants strict, and all nodes follow
//
// So no node holds a write that the leader lacks when tails begin to be discarded. No node holds an
// uncommitted write when tails begin to be merged. And a failover to a node with another option doesn't end
// the mode.
//
// Thread safety: a value and a pure function.
#pragma once

#include <cstddef>

#include "membership/shard/shard_config.h"

namespace syntropy {

struct ModeFacts {
  Consistency mode = Consistency::kMerge;
  size_t members = 0;
  bool leader_wants_strict = false;
  bool any_wants_strict = false;  // of the leader and the members that have answered
  bool all_have_answered = false;
  /// Every node of the shard has stored the present config, and holds the log as it was then. No slot
  /// is open for MIGRATE.
  bool all_are_level = false;
};

constexpr Consistency next_mode(const ModeFacts& facts) {
  switch (facts.mode) {
    case Consistency::kMerge:
      return facts.leader_wants_strict && facts.members >= kMinStrictMembers && facts.all_are_level
                 ? Consistency::kSwitching
                 : Consistency::kMerge;
    case Consistency::kSwitching:
      if (!facts.any_wants_strict) return Consistency::kMerge;
      return facts.all_are_level ? Consistency::kStrict : Consistency::kSwitching;
    case Consistency::kStrict:
      break;
  }
  const bool may_end = facts.all_have_answered && !facts.any_wants_strict && facts.all_are_level;
  return may_end ? Consistency::kSwitching : Consistency::kStrict;
}

}  // namespace syntropy

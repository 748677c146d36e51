// Finds the shards that have no sound majority, from what their nodes answer to INFO. `syntropy cluster
// status` and the dashboard name such a shard as one problem, and `syntropy cluster recover` mends it.
//
// A member is *sound* if it answers and is not recovering (membership/shard/shard_state.h). A majority is
// sound if its members are, and one of them with data has as much of the log as the others: a witness
// votes for no node that is behind its mark.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "membership/shard/leadership.h"
#include "server/services/health/cluster_problems.h"

namespace syntropy {

/// A node of the shard that answers.
struct Survivor {
  ClusterMember node;
  bool is_witness = false;
  bool is_recovering = false;
  std::optional<LogMark> log = {};  // unset: it has no complete copy
  uint64_t keys = 0;
  bool is_member = false;  // else it has joined the shard since, and doesn't count yet

  bool has_whole_log() const { return log && log->is_whole; }
  bool has_data() const { return !is_witness && (has_whole_log() || keys != 0); }
  bool is_salvaged() const { return has_data() && (!log || *log == LogMark()); }
};

/// Puts the best heir first: the one with the longest log, of those that have all rows of their logs. The
/// number of keys decides if none has. A salvaged survivor, which has rows but no log, goes before that
/// heir if it has more keys.
void sort_by_completeness(std::vector<Survivor>* survivors);

struct LostMajority {
  std::string name = {};     // for people: "the replica set", or "the shard of host:port"
  std::string primary = {};  // address of the node that was its primary last; empty: it isn't known
  size_t members = 0;        // without a hosted witness, which is in none of the lists either
  std::string witness_fault = {};  // why the hosted witness is of no help, as a clause; or empty
  bool has_unasked_witness =
      false;  // its host doesn't answer, and the cluster doesn't take it for failed
  /// All members answer, and none can be elected: only `syntropy cluster recover` helps.
  bool needs_reset = false;
  /// With the newcomers. The most complete one comes first.
  std::vector<Survivor> survivors = {};
  /// The members that don't answer. One that was forgotten has only its id, and counts as `failed`.
  std::vector<ClusterMember> silent = {};
  /// How problems name the nodes of the shard (HealthProblem::node).
  std::set<std::string> nodes = {};

  bool has_data() const { return !survivors.empty() && survivors.front().has_data(); }
};

/// `reports` has one for each member of the cluster. A shard none of whose nodes answers is not found.
std::vector<LostMajority> find_lost_majorities(const std::vector<NodeReport>& reports);

/// "host:port", or "node" and the beginning of its id if it has no address of its own any more.
std::string name_of_member(const ClusterMember& member);

/// Puts one problem `no-quorum` in the place of all that only follow from the lost majority.
void replace_consequences(const LostMajority& shard, std::vector<HealthProblem>* problems);

}  // namespace syntropy

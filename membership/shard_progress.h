// ShardProgress: offsets and clocks change with every write, so they travel within the shard.
//
//   1. A replica and its primary send each other a note when their progress has changed, at most once in
//      kNoteIntervalMs. An idle shard sends none.
//   2. A note also has what its sender remembers of the receiver. So a node that starts learns whether
//      its disk is older than what it had told.
//   3. Gossip gets a node's progress at once if its lineage or completeness changes. Otherwise each node
//      waits kGossipMsPerMember for each member, so the whole cluster gossips at a constant rate.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "membership/base/facts.h"
#include "storage/base/random.h"

namespace syntropy {

struct NodeProgress {
  ReplicationFact replication;
  ClockFact clock;
  bool operator==(const NodeProgress&) const = default;
};

struct ProgressNote {
  std::optional<NodeProgress> own;    // unset: the sender has just started, and asks for `yours`
  std::optional<NodeProgress> yours;  // set only in the answer to that
};

class ShardProgress {
 public:
  static constexpr TimeMs kNoteIntervalMs = 500;
  static constexpr TimeMs kGossipMsPerMember = 1000;
  using Notes = std::vector<std::pair<NodeId, ProgressNote>>;

  /// That node gets this node's notes from now on.
  void add_peer(const NodeId& node) { peers_.try_emplace(node); }
  void remove_peer(const NodeId& node) { peers_.erase(node); }
  /// Returns the answer, if the note asks for one.
  std::optional<ProgressNote> receive(const NodeId& from, const ProgressNote& note);
  /// The notes that are due. `own` is unset while this node listens after its start.
  Notes take_notes(const std::optional<NodeProgress>& own, TimeMs now);
  /// Whether it is this node's turn in rule 3. If so, its next turn is drawn.
  bool take_gossip_turn(size_t members, Random& random, TimeMs now);

  /// The newer one of the node's last note and what gossip has of it.
  ReplicationFact newest(const NodeId& node, const ReplicationFact& gossiped) const;
  /// The bounds for stamps that the peers have sent.
  std::vector<ClockFact> clocks() const;

 private:
  struct PeerState {
    std::optional<NodeProgress> received;
    std::optional<NodeProgress> sent;
    TimeMs next_note_at = 0;
  };

  std::map<NodeId, PeerState> peers_;
  std::optional<TimeMs> gossip_at_;  // unset: no turn was drawn yet
};

}  // namespace syntropy

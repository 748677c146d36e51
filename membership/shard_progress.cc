#include "membership/shard_progress.h"

namespace syntropy {

std::optional<ProgressNote> ShardProgress::receive(const NodeId& from, const ProgressNote& note) {
  PeerState& peer = peers_[from];
  if (note.own) peer.received = note.own;
  if (note.own || note.yours) return std::nullopt;
  peer.sent.reset();
  if (!peer.received) return std::nullopt;
  return ProgressNote{std::nullopt, peer.received};
}

ShardProgress::Notes ShardProgress::take_notes(const std::optional<NodeProgress>& own, TimeMs now) {
  Notes notes;
  for (auto& [node, peer] : peers_) {
    if (now < peer.next_note_at || (own && own == peer.sent)) continue;
    peer.next_note_at = now + kNoteIntervalMs;
    peer.sent = own;
    notes.emplace_back(node, ProgressNote{own, std::nullopt});
  }
  return notes;
}

bool ShardProgress::take_gossip_turn(size_t members, Random& random, TimeMs now) {
  const TimeMs period_ms = members * kGossipMsPerMember;
  // Nodes that begin to write together must not gossip together.
  if (!gossip_at_) gossip_at_ = now + random.below(period_ms);
  if (now < *gossip_at_) return false;
  gossip_at_ = now + period_ms;
  return true;
}

ReplicationFact ShardProgress::newest(const NodeId& node, const ReplicationFact& gossiped) const {
  const auto peer = peers_.find(node);
  if (peer == peers_.end() || !peer->second.received) return gossiped;
  const ReplicationFact& noted = peer->second.received->replication;
  const bool is_newer = noted.lineage == gossiped.lineage && noted.complete == gossiped.complete &&
                        noted.offset > gossiped.offset;
  return is_newer ? noted : gossiped;
}

std::vector<ClockFact> ShardProgress::clocks() const {
  std::vector<ClockFact> clocks;
  for (const auto& [node, peer] : peers_) {
    if (peer.received) clocks.push_back(peer.received->clock);
  }
  return clocks;
}

}  // namespace syntropy

// What a ReplicationDriver tells of its sessions: to the loop, and to other threads as of the last
// pump.
#include <algorithm>

#include "server/cluster/replication/replication_driver.h"
#include "server/cluster/replication/term_lineage.h"

namespace syntropy {

uint64_t ReplicationDriver::good_replicas(TimeMs now, uint64_t max_lag_ms) const {
  const std::lock_guard lock(shown_mutex_);
  return static_cast<uint64_t>(
      std::count_if(shown_.replicas.begin(), shown_.replicas.end(), [&](const auto& replica) {
        return replica.following && !replica.is_lagging && now < replica.heard + max_lag_ms + 1;
      }));
}

std::vector<NodeId> ReplicationDriver::followers() const {
  std::vector<NodeId> nodes;
  for (const auto& [stream, replica] : replicas_) {
    if (!replica.unserved) nodes.push_back(replica.node);
  }
  return nodes;
}

// A replica counts only once its log names this term, as it does from the start of
// the lineage on. Otherwise it could still elect a node that lacks what it has acknowledged.
bool ReplicationDriver::counts(const Downstream& replica) const {
  const PrimarySession& session = *replica.session;
  return session.following() && session.state() != PrimarySession::State::kClosed &&
         session.acknowledged() >= inherited_;
}

LogProgress ReplicationDriver::progress() const {
  LogProgress progress{leading(), leadership_.config.stamp, log().offset(), {}, lineage_term_};
  progress.committed = acks_.tracker.commit_point().majority.value_or(0);
  for (const auto& [stream, replica] : replicas_) {
    const PrimarySession& session = *replica.session;
    if (!counts(replica)) continue;
    progress.followers.push_back({replica.node, replica.serial, session.promise(),
                                  replica.has_caught_up(), session.acknowledged()});
  }
  witnesses_.add_followers(&progress.followers);
  return progress;
}

std::vector<NodeId> ReplicationDriver::lacking(uint64_t offset) const {
  const LogProgress log = progress();
  std::vector<NodeId> nodes = leadership_.config.nodes();
  std::erase_if(nodes, [&](const NodeId& node) {
    return node == self_ || counted_offset(node, leadership_, log) >= offset;
  });
  return nodes;
}

OwnReplication ReplicationDriver::own() const {
  const LogPosition position = log().position();
  OwnReplication own;
  own.lineage = position.lineage();
  own.offset = position.offset;
  own.complete = !position.history.empty();
  if (own.complete) own.next_lineage = position.history.back().id;
  own.term = term_of(position);
  own.owes = position.owed.has_value();
  own.clock = keyspace_.latest_stamp();
  return own;
}

void ReplicationDriver::show() {
  const std::lock_guard lock(shown_mutex_);
  shown_.replicas.clear();
  for (const auto& [stream, replica] : replicas_) {
    const PrimarySession& session = *replica.session;
    // A replica acknowledges only what it has synced, also if nobody has asked for a sync.
    const uint64_t synced = std::max(session.synced(), session.acknowledged());
    shown_.replicas.push_back({replica.node, session.state(), session.acknowledged(),
                               session.following(), session.last_heard(), session.proof().at,
                               replica.has_caught_up(), synced,
                               witnesses_.is_lagging(replica.node)});
  }
  shown_.link = ReplicaSession::State::kIdle;
  shown_.link_pulled = 0;
  shown_.link_refusal.clear();
  if (upstream_.session) {
    shown_.link = upstream_.session->state();
    shown_.link_heard = upstream_.session->last_heard();
    shown_.link_pulled = upstream_.session->pulled_rows();
    shown_.link_refusal = upstream_.session->refusal();
  }
  shown_.link_followed = upstream_.followed_at;
  if (is_witness_) shown_.link_heard = shown_.link_followed = marked_at_;
  shown_.term = leads() ? leadership_.term : promise_.term;
  shown_.committed = acks_.tracker.commit_point().majority;
  shown_.full_syncs = full_syncs_;
  shown_.partial_syncs = partial_syncs_;
  shown_.mended_rows = mended_rows_;
  shown_.missed_patches = missed_patches_;
  shown_.purged_rows = purger_.purged_rows();
  shown_.held_bytes = leads() ? purger_.held_bytes() : 0;
  shown_.input_bytes = input_bytes_;
  shown_.output_bytes = output_bytes_;
}

ReplicationStatus ReplicationDriver::status(TimeMs now) const {
  using Link = ReplicationStatus::Link;
  using Replica = ReplicationStatus::Replica;
  const std::lock_guard lock(shown_mutex_);
  ReplicationStatus status;
  for (const Shown::Replica& shown : shown_.replicas) {
    if (shown.state == PrimarySession::State::kClosed) continue;
    Replica replica;
    replica.id = shown.node;
    replica.state = shown.following                                  ? Replica::State::kOnline
                    : shown.state == PrimarySession::State::kWaiting ? Replica::State::kWaiting
                                                                     : Replica::State::kSyncing;
    replica.offset = shown.offset;
    replica.caught_up = shown.caught_up && !shown.is_lagging;
    replica.synced = shown.synced;
    replica.lag_ms = now - std::min(now, shown.heard);
    if (shown.equal != 0) replica.equal_ms = now - std::min(now, shown.equal);
    status.replicas.push_back(replica);
  }
  switch (shown_.link) {
    case ReplicaSession::State::kIdle:
      status.primary.state = Link::State::kConnect;
      break;
    case ReplicaSession::State::kConnecting:
    case ReplicaSession::State::kAsking:
      status.primary.state = Link::State::kConnecting;
      break;
    case ReplicaSession::State::kDiscarding:
    case ReplicaSession::State::kCopying:
      status.primary.state = Link::State::kSyncing;
      break;
    case ReplicaSession::State::kFollowing:
      status.primary.state = Link::State::kConnected;
      break;
  }
  if (is_witness_ && now < shown_.link_heard + WitnessFeed::kSilenceMs) {
    status.primary.state = Link::State::kConnected;
  }
  status.primary.synced_rows = shown_.link_pulled;
  status.primary.refusal = shown_.link_refusal;
  status.primary.idle_ms = now - std::min(now, shown_.link_heard);
  status.primary.down_ms = now - std::min(now, shown_.link_followed);
  status.term = round_of(shown_.term);
  status.committed = std::min(shown_.committed.value_or(0), log().offset());
  status.full_syncs = shown_.full_syncs;
  status.partial_syncs = shown_.partial_syncs;
  status.mended_rows = shown_.mended_rows;
  status.missed_patches = shown_.missed_patches;
  status.purged_rows = shown_.purged_rows;
  status.held_bytes = shown_.held_bytes;
  status.input_bytes = shown_.input_bytes;
  status.output_bytes = shown_.output_bytes;
  return status;
}

}  // namespace syntropy

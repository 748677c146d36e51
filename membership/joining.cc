#include "membership/joining.h"

#include <algorithm>
#include <cassert>
#include <vector>

namespace syntropy {
namespace {

constexpr TimeMs kMaxWaitMs = 1000;
// One peer alone may not have heard of the node's last change, or may have lost its own disk.
constexpr size_t kEnoughAnswers = 3;
// In GossipMode::kPush no node answers, so a node stops listening after this many messages.
constexpr int kEnoughPushes = 20;
// How many node timeouts a node that has lost its disk waits for most owners of slots.
constexpr TimeMs kMajorityWaitTimeouts = 4;
// How long the only owner of slots waits for silent replicas.
constexpr TimeMs kReplicaWaitTimeouts = 10;
constexpr TimeMs kMaxReplicaWaitMs = 20'000;

}  // namespace

TimeMs Joining::wait_ms() const { return std::min(node_timeout_ms_, kMaxWaitMs); }

TimeMs Joining::replica_wait_end() const {
  return started_at_ + std::min(kReplicaWaitTimeouts * node_timeout_ms_, kMaxReplicaWaitMs);
}

void Joining::listen(Disk disk) {
  assert(!listening_ && answered_.empty());
  listening_ = true;
  disk_ = disk;
  if (disk == Disk::kOtherMembers) witnesses_.await(self_, first_wait_end());
}

bool Joining::may_serve(TimeMs now) const {
  if (!silent_replicas_.empty() && now < replica_wait_end()) return false;
  return !listening_ || disk_ == Disk::kEmpty || now >= first_wait_end();
}

bool Joining::accepts_unknown(size_t members) const {
  return listening_ && (disk_ == Disk::kEmpty || members == 1);
}

void Joining::on_unknown_sender(TimeMs now) {
  assert(listening_);
  if (unknown_sender_at_) return;
  unknown_sender_at_ = now;
  witnesses_.await(self_, now + wait_ms());
}

bool Joining::awaits_past(TimeMs now) const {
  return listening_ && unknown_sender_at_ && !met_at_ &&
         now < *unknown_sender_at_ + kMajorityWaitTimeouts * node_timeout_ms_;
}

void Joining::on_meet(TimeMs now) {
  if (listening_ && disk_ == Disk::kEmpty && !met_at_) met_at_ = now;
}

bool Joining::on_gossip(const NodeId& from, const GossipMessage& message) {
  const auto* ack = std::get_if<GossipAck>(&message);
  const bool full =
      ack != nullptr ? ack->deep && !ack->more : std::holds_alternative<GossipAgree>(message);
  if (!full) return false;
  has_full_answer_ = true;
  silent_replicas_.clear();
  witnesses_.heard(from);
  return true;
}

bool Joining::heard_enough(const NodeId& from, const GossipMessage& message, size_t members,
                           const SlotMap& slots, GossipMode mode, TimeMs now) {
  if (!std::holds_alternative<GossipAck>(message) &&
      !std::holds_alternative<GossipAgree>(message)) {
    return mode == GossipMode::kPush && ++pushes_ >= kEnoughPushes;
  }
  answered_.insert(from);
  if (!unknown_sender_at_) {
    if (met_at_) return now >= *met_at_ + wait_ms();
    return answered_.size() >= std::min(kEnoughAnswers, members - 1) || now >= first_wait_end();
  }
  if (!has_full_answer_) return false;
  const std::vector<NodeId> owners = slots.owners();
  if (owners.empty()) return now >= *unknown_sender_at_ + wait_ms();
  const auto answers = std::ranges::count_if(
      owners, [this](const NodeId& owner) { return owner == self_ || answered_.contains(owner); });
  return static_cast<size_t>(answers) > owners.size() / 2 ||
         now >= *unknown_sender_at_ + kMajorityWaitTimeouts * node_timeout_ms_;
}

void Joining::tick(TimeMs now) {
  witnesses_.tick(now);
  if (now >= first_wait_end()) first_wait_over_ = true;
  if (now >= replica_wait_end()) silent_replicas_.clear();
}

TimeMs Joining::next_deadline() const {
  const bool waits = listening_ && !first_wait_over_;
  return std::min({witnesses_.next_deadline(), waits ? first_wait_end() : UINT64_MAX,
                   silent_replicas_.empty() ? UINT64_MAX : replica_wait_end()});
}

}  // namespace syntropy

#include "server/cluster/shipping/primary.h"

#include <algorithm>
#include <cassert>

#include "membership/shard/lineage_mark.h"

namespace syntropy::shipping {

Primary::Primary(CommitLog& log, const Options& options, Random& random, const Mandate& mandate)
    : log_(log), options_(options), random_(random), mandate_(mandate) {
  assert(mandate.term != 0);
}

// --- the primary's own store ---------------------------------------------------------------------

void Primary::promoted(const Status& status, TimeMs now) {
  assert(phase_ == Phase::kPromoting);
  if (!status.ok()) {
    phase_ = Phase::kElected;
    retry_at_ = now + options_.retry_ms;
    return;
  }
  const Lineage own = log_.position().history.back();
  assert(term_of(own.id) == mandate_.term && log_.state().role == LogRole::kLeader);
  phase_ = Phase::kLeading;
  lineage_start_ = own.start;
  ready_.is_promoted = true;
  log_.limit_segments(0);
  for (auto& [id, link] : links_) link.offer();
}

void Primary::synced(const Status& status, TimeMs now) {
  assert(is_syncing_);
  is_syncing_ = false;
  if (!status.ok()) retry_at_ = now + options_.retry_ms;
}

std::vector<AckTracker::Outcome> Primary::resign() {
  acks_.fail_all();
  return acks_.take_outcomes();
}

// --- replicas ------------------------------------------------------------------------------------

void Primary::connected(LinkId link, const NodeId& node, std::string refusal, TimeMs now) {
  drop(node);
  const auto [at, is_new] = links_.try_emplace(link, log_, options_, node, now);
  assert(is_new);
  if (!refusal.empty()) at->second.refuse(Refusal::kNotAdmitted, std::move(refusal), now);
  // A replica that comes during the promotion waits for it, so that no back-off delays the first write.
  if (is_leading()) at->second.offer();
}

void Primary::disconnected(LinkId link) { forget(link); }

void Primary::drop(const NodeId& node) {
  const auto at =
      std::ranges::find_if(links_, [&](const auto& entry) { return entry.second.node() == node; });
  if (at == links_.end()) return;
  ready_.close.push_back(at->first);
  forget(at->first);
}

void Primary::forget(LinkId link) {
  links_.erase(link);
  acks_.remove(link);
  counted_sync_.reset();
}

void Primary::step(LinkId link, const Message& message, TimeMs now) {
  const auto at = links_.find(link);
  if (at == links_.end()) return;
  ReplicaLink& replica = at->second;
  const bool was_streaming = replica.state() == ReplicaLink::State::kStreaming;
  replica.step(message, now);
  if (replica.state() != ReplicaLink::State::kStreaming) return;
  if (std::holds_alternative<CheckPassed>(message) && replica.node() == checked_)
    checked_until_ = 0;
  if (!was_streaming) {
    ++(replica.has_copied() ? ready_.copied : ready_.continued);
    fit_segments_to(std::get<FollowRequest>(message).buffer_bytes);
  }
  acks_.acknowledged(link, replica.synced(), replica.progress_until());
  counted_sync_.reset();
}

// The limit outlasts the link, because a replica that is away is going to read these segments too.
void Primary::fit_segments_to(uint64_t buffer_bytes) {
  // Each segment is a file and a write-back, so no replica may make them tiny.
  constexpr uint64_t kMinSegmentBytes = uint64_t{64} << 10;
  if (buffer_bytes == 0 || buffer_bytes >= min_buffer_bytes_) return;
  min_buffer_bytes_ = buffer_bytes;
  log_.limit_segments(std::max(buffer_bytes, kMinSegmentBytes));
}

void Primary::finished(LinkId link, LinkJobOutcome outcome, TimeMs now) {
  if (const auto at = links_.find(link); at != links_.end())
    at->second.finished(std::move(outcome), now);
}

// A replica that fails its check installs a snapshot. If all did so at once, none would count for a majority, and none
// could be elected. They would all fail when the shard has become a site, or when this primary has the wrong rows.
void Primary::fingerprinted(LinkId link, Fingerprint fingerprint, TimeMs now) {
  const auto at = links_.find(link);
  if (at == links_.end()) return;
  const NodeId& node = at->second.node();
  const bool is_another_checked = checked_ != node && now < checked_until_;
  const bool is_another_copying =
      std::ranges::any_of(links_, [](const auto& entry) { return entry.second.uses_snapshot(); });
  if (is_another_checked || is_another_copying) fingerprint.sum.reset();
  if (fingerprint.sum) {
    checked_ = node;
    checked_until_ = now + options_.read_timeout_ms + 2 * options_.backoff_max_ms;
  }
  at->second.fingerprinted(fingerprint);
}

void Primary::serve_links(const LogState& log, TimeMs now) {
  std::vector<LinkId> ended;
  for (auto& [id, link] : links_) {
    ReplicaLink::Ready work = link.take_ready(log, rounds_.end(), now);
    if (!work.send.empty() || work.job || work.fingerprint || !work.notes.empty())
      ready_.links.push_back({id, link.node(), std::move(work), link.uses_snapshot()});
    if (link.state() == ReplicaLink::State::kRefused) acks_.remove(id);
    if (link.has_ended(now)) ended.push_back(id);
  }
  for (const LinkId link : ended) {
    ready_.close.push_back(link);
    forget(link);
  }
}

void Primary::set_places(const std::vector<NodeId>& witnesses, std::vector<NodeId> in_other_zones) {
  witnesses_.set_witnesses(witnesses);
  in_other_zones_ = std::move(in_other_zones);
  counted_sync_.reset();
}

Status Primary::on_witness_ack(const NodeId& from, std::string_view payload, TimeMs now) {
  counted_sync_.reset();
  return witnesses_.on_ack(from, payload, now);
}

// --- the commit point ----------------------------------------------------------------------------

// While a leader has no term, its requests wait on. If it is replaced, a member that has passed them on learns
// their outcome from the successor, and an error from here would only hide it.
void Primary::set_leadership(const Leadership& leadership) {
  if (!is_leading() || leadership == leadership_) return;
  const bool is_foreign = !leadership.config.empty() && leadership.term != mandate_.term;
  leadership_ = is_foreign ? Leadership() : leadership;
  counted_sync_.reset();
}

void Primary::expect_config(const ShardConfig& config) {
  const auto is_new = [this](const NodeId& node) { return !leadership_.config.contains(node); };
  if (std::ranges::any_of(config.members, is_new)) set_leadership({});
}

LogProgress Primary::progress() const {
  LogProgress progress{.leading = is_leading(),
                       .stamp = leadership_.config.stamp,
                       .offset = log_.state().end,
                       .term = mandate_.term,
                       .committed = commit_point().majority.value_or(0)};
  for (const auto& [id, link] : links_) {
    if (link.state() != ReplicaLink::State::kStreaming) continue;
    progress.followers.push_back(
        {link.node(), id, link.promise(), link.has_caught_up(), link.synced()});
  }
  witnesses_.add_followers(&progress.followers);
  std::erase_if(progress.followers,
                [this](const FollowerProgress& copy) { return !has_first_commit(copy.offset); });
  return progress;
}

void Primary::advance_commit_point(uint64_t synced) {
  if (std::exchange(counted_sync_, synced) == synced) return;
  const LogProgress present = progress();
  const CommitPoint before = commit_point();
  CommitPoint point = syntropy::commit_point(mandate_.self, leadership_, present);
  const auto own_copy = has_first_commit(synced) ? std::optional(synced) : std::nullopt;
  // An unset offset is below all others.
  point.majority = std::min(point.majority, own_copy);
  point.all = std::min(point.all, own_copy);
  // A replica that goes away keeps what it has acknowledged.
  point.majority = std::max(point.majority, before.majority);
  for (const NodeId& node : in_other_zones_) {
    point.zones =
        std::max(point.zones, std::min(point.majority, counted_offset(node, leadership_, present)));
  }
  if (point == before) return;
  assert(point.majority >= before.majority);
  if (point.majority) log_.set_committed(*point.majority);
  acks_.set_commit_point(point);
  ready_.commit_point = point;
}

std::optional<AckTracker::Token> Primary::await(const Copies& copies, TimeMs deadline,
                                                bool is_deadline_fixed, TimeMs now) {
  if (copies.term != leadership_.term || leadership_.config.empty()) return std::nullopt;
  const bool may_extend = !is_deadline_fixed && deadline != kNever;
  const TimeMs stall_timeout_ms = may_extend ? deadline - std::min(deadline, now) : 0;
  rounds_.add_replies(copies.offset, copies.replies);
  return acks_.wait(copies.offset, copies.acks, deadline, stall_timeout_ms);
}

// --- results -------------------------------------------------------------------------------------

Primary::Ready Primary::take_ready(TimeMs now) {
  if (now >= retry_at_) retry_at_ = kNever;
  const bool may_use_disk = retry_at_ == kNever;
  if (phase_ == Phase::kElected && may_use_disk) {
    phase_ = Phase::kPromoting;
    ready_.promote = make_lineage(LineageId::random(random_), mandate_.term, mandate_.is_reset);
  }
  LogState log = log_.state();
  if (is_leading()) {
    advance_commit_point(log.synced);
    log.committed = std::max(log.committed, commit_point().majority.value_or(0));
    rounds_.advance(log, now);
  }
  serve_links(log, now);
  if (is_leading()) {
    // One sync at a time: the next one covers all that was written meanwhile.
    if (log.synced < rounds_.end() && may_use_disk && !std::exchange(is_syncing_, true))
      ready_.sync = true;
    if (!witnesses_.empty() && has_first_commit(log.synced)) {
      ready_.witness_marks =
          witnesses_.take_marks(log_.position(), log.synced, progress(), leadership_, now);
    }
  }
  acks_.tick(now);
  ready_.outcomes = acks_.take_outcomes();
  return std::exchange(ready_, {});
}

TimeMs Primary::next_deadline() const {
  TimeMs deadline = std::min({retry_at_, acks_.next_deadline(), rounds_.deadline()});
  if (is_leading() && has_first_commit(log_.state().synced))
    deadline = std::min(deadline, witnesses_.next_deadline());
  for (const auto& [id, link] : links_) deadline = std::min(deadline, link.next_deadline());
  return deadline;
}

// --- questions -----------------------------------------------------------------------------------

std::vector<NodeId> Primary::lacking(uint64_t offset) const {
  const LogProgress present = progress();
  std::vector<NodeId> nodes = leadership_.config.nodes();
  std::erase_if(nodes, [&](const NodeId& node) {
    return node == mandate_.self || counted_offset(node, leadership_, present) >= offset;
  });
  return nodes;
}

std::vector<NodeId> Primary::followers() const {
  std::vector<NodeId> nodes;
  for (const auto& [id, link] : links_) {
    if (link.refusal() != Refusal::kNotAdmitted) nodes.push_back(link.node());
  }
  return nodes;
}

bool Primary::is_followed_by(const NodeId& node) const {
  return std::ranges::any_of(links_, [&](const auto& entry) {
    return entry.second.node() == node && entry.second.state() == ReplicaLink::State::kStreaming;
  });
}

TimeMs Primary::sync_ms_of(size_t replicas, TimeMs now) const {
  assert(replicas != 0);
  std::vector<TimeMs> times;
  for (const auto& [id, link] : links_) {
    if (link.state() == ReplicaLink::State::kStreaming) times.push_back(link.sync_ms(now));
  }
  std::ranges::sort(times);
  return replicas <= times.size() ? times[replicas - 1] : kNever;
}

void Primary::list_replicas(TimeMs now, std::vector<ReplicationStatus::Replica>* replicas) const {
  for (const auto& [id, link] : links_) {
    if (link.state() == ReplicaLink::State::kRefused) continue;
    ReplicationStatus::Replica& shown = replicas->emplace_back(link.status(now));
    shown.caught_up = shown.caught_up && !is_lagging(link.node());
  }
}

}  // namespace syntropy::shipping

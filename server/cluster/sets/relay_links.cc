#include "server/cluster/sets/relay_links.h"

#include <algorithm>

#include "server/cluster/broadcasts.h"
#include "server/cluster/sets/batch_frames.h"

namespace syntropy {
namespace {

// In so many turns of the loop, the handshake's last frame has left.
constexpr int kReleaseTries = 4;
constexpr TimeMs kRelayRedialMs = 100;

}  // namespace

void RelayLinks::send(StreamId link, std::string batch) {
  if (const std::shared_ptr<DirectLink> direct = find_direct(link)) return direct->send(batch);
  {
    const std::lock_guard lock(mutex_);
    queued_.emplace_back(link, std::move(batch));
  }
  transport_.post([this] { write_queued(); });
}

void RelayLinks::write_queued() {
  std::unique_lock lock(mutex_);
  auto queued = std::exchange(queued_, {});
  lock.unlock();
  for (auto& [link, batch] : queued) {
    if (has(link)) {
      links_.at(link).unsent.push_back(std::move(batch));
      on_writable(link);
    } else {
      events_.closed(link);
    }
  }
}

std::shared_ptr<DirectLink> RelayLinks::find_direct(StreamId stream) const {
  const std::lock_guard lock(mutex_);
  const auto found = direct_.find(stream);
  return found == direct_.end() ? nullptr : found->second;
}

std::set<StreamId> RelayLinks::guests() const {
  const std::lock_guard lock(mutex_);
  return guests_;
}

void RelayLinks::note_message(const NodeId& from) {
  for (auto& [stream, link] : links_) {
    if (link.node == from && link.heard_at != 0) link.heard_at = transport_.now();
  }
}

bool RelayLinks::review(const Membership& membership, TimeMs node_timeout_ms) {
  if (!events_.received) return false;
  // A hollow primary answers its peers, but its disk may hold up its clients for good.
  const auto is_alive = [&](const NodeId& node) {
    return !membership.yields_to_twin() && membership.members().find(node) != nullptr &&
           membership.liveness(node) == Liveness::kAlive && !membership.is_hollow(node);
  };
  // A node that only others reach stays alive, and TCP keeps a stream to it open for many minutes. Its
  // heartbeats show the cut, as long as the set is so small that each two members exchange them.
  const bool has_heartbeats = membership.members().size() <= DetectorConfig().observers + 1;
  const auto is_cut = [&](const PeerLink& link) {
    return has_heartbeats && link.heard_at != 0 &&
           transport_.now() > link.heard_at + node_timeout_ms;
  };
  for (auto next = links_.begin(); next != links_.end();) {
    const auto& [stream, link] = *next++;
    if (!is_alive(link.node) || is_cut(link)) close(stream);
  }
  const NodeId& primary = membership.primary();
  const auto found = std::ranges::find_if(links_, [&](const auto& entry) {
    return !entry.second.is_inbound && entry.second.node == primary;
  });
  const StreamId usable =
      found != links_.end() && found->second.state == State::kOpen ? found->first : 0;
  if (found == links_.end() && primary && is_alive(primary) &&
      transport_.now() >= dial_at_[primary]) {
    dial_at_ = {{primary, transport_.now() + kRelayRedialMs}};
    links_.emplace(transport_.open_stream(locate_member(membership, primary), kRelayStream),
                   PeerLink{primary});
  }
  return std::exchange(upstream_, usable) != usable;
}

void RelayLinks::send_marks(const CommitLog& log, const ClusterGate& gate, bool is_shipping) {
  constexpr std::chrono::milliseconds kMaxReceiptWait{20};
  if (!events_.received || log.state().role != LogRole::kLeader) return;
  const LogPosition position = log.position();
  if (position.history.empty()) return;
  if (is_shipping) {
    shipped_ = position.offset;
    // No member waits for a request here, so the replicas needn't wait for the marks. They follow the log.
    if (!marker_.has_guests()) return;
    marker_.await_receipts(shipped_, kMaxReceiptWait);
  }
  const std::optional<LeaderMark> mark = marker_.mark(position, gate);
  if (!mark) return;
  for (auto& [stream, link] : links_) {
    const bool is_current = link.mark.lineage == mark->lineage && link.mark.reported >= shipped_;
    if (!link.is_inbound || link.state != State::kOpen || is_current) continue;
    if (std::exchange(link.mark, *mark) != *mark) send(stream, encode_mark(*mark));
  }
  write_queued();  // ahead of the log
}

bool RelayLinks::on_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  if (purpose != kRelayStream || !events_.received) return false;
  links_[stream] = {remote.id, !remote.outbound, transport_.now()};
  transport_.post([this, stream] { open(stream, kReleaseTries); });
  return true;
}

// No other thread knows the link before this, so all its batches take the same way.
void RelayLinks::open(StreamId stream, int tries) {
  if (!has(stream)) return;
  std::optional<ReleasedStream> released = transport_.release_stream(stream);
  if (!released && tries > 1) return transport_.post([=, this] { open(stream, tries - 1); });
  PeerLink& link = links_.at(stream);
  const auto received = [this, stream, is_inbound = link.is_inbound](std::string batch) {
    events_.received(stream, is_inbound, std::move(batch));
  };
  const auto ended = [this, stream] {
    transport_.post([this, stream] {
      on_closed(stream);
      changed_();
    });
  };
  {
    const std::lock_guard lock(mutex_);
    if (link.is_inbound) guests_.insert(stream);
    if (released) {
      direct_[stream] = std::make_shared<DirectLink>(std::move(*released), std::move(link.arriving),
                                                     DirectLink::Events{received, ended});
    }
  }
  link.state = State::kOpen;
  for (std::string& batch : std::exchange(link.early, {})) received(std::move(batch));
  if (released) events_.watch(stream, find_direct(stream));
  changed_();
}

void RelayLinks::stop() {
  const std::lock_guard lock(mutex_);
  for (const auto& [stream, direct] : direct_) direct->shut_down();
}

void RelayLinks::close(StreamId stream) {
  if (const std::shared_ptr<DirectLink> direct = find_direct(stream)) {
    links_.at(stream).state = State::kEnding;
    return direct->shut_down();
  }
  transport_.close_stream(stream);
  on_closed(stream);
}

Status RelayLinks::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  PeerLink& link = links_.at(stream);
  const Result<bool> is_whole = add_batch_frame({type, payload}, &link.arriving);
  if (!is_whole.ok() || !*is_whole) return is_whole.status();
  std::string batch = std::exchange(link.arriving, {});
  if (link.state == State::kOpening) {
    link.early.push_back(std::move(batch));
  } else {
    events_.received(stream, link.is_inbound, std::move(batch));
  }
  return {};
}

void RelayLinks::on_writable(StreamId stream) {
  for (PeerLink& link = links_.at(stream); !link.unsent.empty();) {
    const FrameView frame =
        next_batch_frame(std::string_view(link.unsent.front()).substr(link.sent_bytes));
    if (!transport_.write(stream, frame.type, frame.payload)) return;
    const bool is_last = frame.type == kLastRelayFrame;
    link.sent_bytes = is_last ? 0 : link.sent_bytes + frame.payload.size();
    if (is_last) link.unsent.pop_front();
  }
}

void RelayLinks::on_closed(StreamId stream) {
  {
    const std::lock_guard lock(mutex_);
    guests_.erase(stream);
    direct_.erase(stream);
  }
  if (links_.extract(stream).mapped().state == State::kOpening) return;
  // After the next Routing, so that a client that connects again isn't given this link.
  transport_.post([this, stream] { events_.closed(stream); });
}

}  // namespace syntropy

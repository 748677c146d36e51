#include "server/cluster/sets/relay_links.h"

#include <algorithm>

#include "rpc/frame.h"
#include "server/cluster/broadcasts.h"

namespace syntropy {
namespace {

constexpr uint8_t kLastRelayFrame = kFirstMessageType;
constexpr uint8_t kEarlierRelayFrame = kFirstMessageType + 1;
constexpr size_t kRelayFrameBytes = size_t{256} << 10;
constexpr TimeMs kRelayRedialMs = 100;

}  // namespace

void RelayLinks::send(StreamId link, std::string batch) {
  transport_.post([this, link, batch = std::move(batch)]() mutable {
    if (!has(link)) return events_.closed(link);
    links_.at(link).unsent.push_back(std::move(batch));
    on_writable(link);
  });
}

std::set<StreamId> RelayLinks::guests() const {
  const std::lock_guard lock(mutex_);
  return guests_;
}

bool RelayLinks::review(const Membership& membership) {
  if (!events_.received) return false;
  const auto is_alive = [&](const NodeId& node) {
    return membership.members().find(node) != nullptr &&
           membership.liveness(node) == Liveness::kAlive;
  };
  for (auto next = links_.begin(); next != links_.end();) {
    const auto& [stream, link] = *next++;
    if (is_alive(link.node)) continue;
    transport_.close_stream(stream);
    on_closed(stream);
  }
  const NodeId& primary = membership.primary();
  const auto found = std::ranges::find_if(links_, [&](const auto& entry) {
    return !entry.second.is_inbound && entry.second.node == primary;
  });
  const StreamId open = found != links_.end() && found->second.is_open ? found->first : 0;
  if (found == links_.end() && primary && is_alive(primary) &&
      transport_.now() >= dial_at_[primary]) {
    dial_at_ = {{primary, transport_.now() + kRelayRedialMs}};
    links_.emplace(transport_.open_stream(locate_member(membership, primary), kRelayStream),
                   PeerLink{primary});
  }
  return std::exchange(upstream_, open) != open;
}

bool RelayLinks::on_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  if (purpose != kRelayStream || !events_.received) return false;
  links_[stream] = {remote.id, !remote.outbound, /*is_open=*/true};
  const std::lock_guard lock(mutex_);
  if (!remote.outbound) guests_.insert(stream);
  return true;
}

Status RelayLinks::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  PeerLink& link = links_.at(stream);
  if (type > kEarlierRelayFrame || link.arriving.size() + payload.size() > kMaxBatchBytes) {
    return Status::corruption("a batch of requests or replies is ill-formed, or longer than 4 GiB");
  }
  link.arriving.append(payload);
  if (type == kLastRelayFrame)
    events_.received(stream, link.is_inbound, std::exchange(link.arriving, {}));
  return {};
}

void RelayLinks::on_writable(StreamId stream) {
  for (PeerLink& link = links_.at(stream); !link.unsent.empty();) {
    const std::string_view rest = std::string_view(link.unsent.front()).substr(link.sent_bytes);
    const bool is_last = rest.size() <= kRelayFrameBytes;
    if (!transport_.write(stream, is_last ? kLastRelayFrame : kEarlierRelayFrame,
                          rest.substr(0, kRelayFrameBytes)))
      return;
    link.sent_bytes = is_last ? 0 : link.sent_bytes + kRelayFrameBytes;
    if (is_last) link.unsent.pop_front();
  }
}

void RelayLinks::on_closed(StreamId stream) {
  if (links_.extract(stream).mapped().is_open) events_.closed(stream);
  const std::lock_guard lock(mutex_);
  guests_.erase(stream);
}

}  // namespace syntropy

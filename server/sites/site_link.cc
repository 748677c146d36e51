#include "server/sites/site_link.h"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace syntropy {

SiteLink::SiteLink(const LinkContext& context, LinkTerms terms, PeerState& peer,
                   LinkChannel& channel)
    : context_(context), terms_(std::move(terms)), peer_(peer), channel_(channel) {
  // The largest row is a field of 512 MiB. An edge acknowledges such a write too, and a refusal of that row
  // would stop all its later writes.
  constexpr size_t kMaxSiteMessageBytes = size_t{576} << 20;
  channel.set_max_message_bytes(kMaxSiteMessageBytes);
}

// A message that was held up makes the peer look behind. So each side asks only whether the other is ahead.
void SiteLink::check_clock(uint64_t peer_ms) {
  const uint64_t own_ms = context_.keyspace().clock().wall_ms();
  peer_.clock_ahead_ms = static_cast<int64_t>(peer_ms - own_ms);
  if (peer_ms > own_ms && !refusal_)
    refusal_ =
        check_clocks(terms_.own, own_ms, terms_.peer, peer_ms, context_.options.max_drift_ms);
}

void SiteLink::receive(LinkMessage message) {
  if (const auto* const rows = std::get_if<LinkRows>(&message)) check_clock(rows->wall_ms);
  if (const auto* const follow = std::get_if<LinkFollow>(&message)) {
    terms_.peer_writer = follow->writer;
    if (follow->is_check) receiver_.compare(/*is_check=*/false);
  }
  if (const auto* const compared = std::get_if<LinkCompared>(&message))
    peer_differences_ = compared->differences;
  if (refusal_) return;
  std::visit(
      [this]<class Message>(Message& known) {
        if constexpr (requires { sender_.receive(std::move(known)); }) {
          sender_.receive(std::move(known));
        } else if constexpr (requires { receiver_.receive(std::move(known)); }) {
          receiver_.receive(std::move(known));
        } else if constexpr (std::is_same_v<Message, LinkPing>) {
          check_clock(known.wall_ms);
          peer_level_ = known.level;
          if (known.poll != 0) sender_.poll(known.poll);
        } else {
          refusal_ = LinkRefusal{RefusalKind::kInvalid, "a hello has come out of turn"};
        }
      },
      message);
}

void SiteLink::check() {
  is_checked_ = true;
  peer_differences_.reset();
  if (terms_.outgoing.slots.empty()) peer_differences_ = 0;
  receiver_.compare(/*is_check=*/true);
}

std::optional<uint64_t> SiteLink::differences() const {
  const std::optional<uint64_t> own = receiver_.differences();
  return own && peer_differences_ && is_following() ? std::optional(*own + *peer_differences_)
                                                    : std::nullopt;
}

std::optional<LinkRefusal> SiteLink::refusal() const {
  if (!receiver_.status().is(StatusCode::kInvalidArgument)) return refusal_;
  return LinkRefusal{RefusalKind::kInvalid, std::string(receiver_.status().message())};
}

void SiteLink::pump(TimeMs now) {
  receiver_.pump(now);
  sender_.pump(now);
  const bool polls = std::exchange(sent_poll_, peer_.poll) != peer_.poll;
  if (now < ping_at_ && !polls) return;
  ping_at_ = now + heartbeat_ms(context_.options, terms_.has_edge());
  if (!polls && !channel_.has_room()) return;
  Keyspace& keyspace = context_.keyspace();
  channel_.push(
      LinkPing{keyspace.clock().wall_ms(), polls ? peer_.poll : 0, keyspace.formats().limit()});
}

TimeMs SiteLink::next_deadline() const {
  return std::min({ping_at_, sender_.next_deadline(), receiver_.next_deadline()});
}

}  // namespace syntropy

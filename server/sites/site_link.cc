#include "server/sites/site_link.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "storage/keyspace/cache/key_uses.h"

namespace syntropy {

SiteLink::SiteLink(const LinkContext& context, LinkTerms terms, PeerState& peer,
                   LinkChannel& channel)
    : context_(context), terms_(std::move(terms)), peer_(peer), channel_(channel) {
  // A peer has acknowledged each row that it sends, however long. A refusal would stop all its later writes.
  channel.set_max_message_bytes(SIZE_MAX);
}

// A message that was held up makes the peer look behind. So each side asks only whether the other is ahead.
void SiteLink::check_clock(uint64_t peer_ms) {
  const uint64_t own_ms = context_.keyspace().clock().wall_ms();
  peer_.clock_ahead_ms = static_cast<int64_t>(peer_ms - own_ms);
  if (peer_ms > own_ms && !refusal_)
    refusal_ =
        check_clocks(terms_.own, own_ms, terms_.peer, peer_ms, context_.options.max_drift_ms);
  if (!refusal_) peer_.date_ms = peer_ms;
}

void SiteLink::take(const LinkPing& ping) {
  check_clock(ping.wall_ms);
  sender_.set_peer_level(ping.level);
  peer_evicts_ = ping.evicts;
  if (ping.poll != 0) sender_.poll(ping.poll);
  if (ping.level >= kMinSiteFormatLevel) return;
  refusal_ = LinkRefusal{RefusalKind::kInvalid,
                         "the site '" + terms_.peer.name +
                             "' runs a version before 1.1.0: upgrade all its nodes to 1.1.0 or "
                             "later. It then links again, and no write is lost"};
}

void SiteLink::take(const LinkPublish& publication) {
  if (!terms_.peer.is_edge() || terms_.peer.scope.may_write(publication.channel))
    context_.events.published(terms_.peer, publication);
}

void SiteLink::take(const LinkUses& uses) {
  KeyUses& table = context_.keyspace().uses();
  const uint64_t now_ms = context_.keyspace().clock().wall_ms();
  ByteReader reader(uses.hashes);
  // Only its hub can tell the other core sites what an edge uses.
  for (uint64_t hash = 0; reader.read_fixed64_le(&hash);)
    terms_.peer.is_edge() ? table.touch(hash, now_ms) : table.touch_unlisted(hash, now_ms);
}

void SiteLink::take(LinkLost lost) {
  std::erase_if(lost.rows, [](const SiteRow& sent) {
    const Result<RowKeyView> key = decode_row_key(sent.key);
    const Result<RowView> row = decode_row(sent.value);
    return !key.ok() || !row.ok() || !check_row(*key, *row).ok();
  });
  context_.events.lost(terms_.peer, /*are_own=*/true, std::move(lost.rows));
}

// The link then ends, and the peer hears of its retirement when it dials again.
void SiteLink::take(const LinkLeave& /*leave*/) {
  const auto retire = [id = terms_.peer.id](SiteList* list) {
    list->find(id)->standing = SiteStanding::kRetired;
    return Status();
  };
  calls_.change([&store = context_.store, retire] { return store.change_list(retire); },
                [](const Status&) {});  // the peer's wait for it ends with an error
}

void SiteLink::offer(const LinkMessage& message) {
  if (channel_.takes_optional()) channel_.push(message);
}

void SiteLink::report_losers() {
  const auto as_site_rows = [](std::vector<EncodedRow> encoded) {
    std::vector<SiteRow> rows;
    rows.reserve(encoded.size());
    for (auto& [key, value] : encoded) rows.push_back({std::move(key), std::move(value)});
    return rows;
  };
  SiteLosers losers = receiver_.take_losers();
  if (!losers.own.empty())
    context_.events.lost(terms_.peer, /*are_own=*/true, as_site_rows(std::move(losers.own)));
  if (losers.theirs.empty()) return;
  std::vector<SiteRow> rows = as_site_rows(std::move(losers.theirs));
  offer(LinkLost{rows});
  context_.events.lost(terms_.peer, /*are_own=*/false, std::move(rows));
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
        } else if constexpr (std::is_same_v<Message, LinkHello> ||
                             std::is_same_v<Message, LinkRefusal>) {
          refusal_ = LinkRefusal{RefusalKind::kInvalid, "a hello has come out of turn"};
        } else {
          take(std::move(known));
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
  for (const Status* const half : {&receiver_.status(), &sender_.status()}) {
    if (half->is(StatusCode::kInvalidArgument))
      return LinkRefusal{RefusalKind::kInvalid, std::string(half->message())};
  }
  return refusal_;
}

void SiteLink::pump(TimeMs now) {
  report_losers();
  receiver_.pump(now);
  sender_.pump(now);
  const bool polls = std::exchange(sent_poll_, peer_.poll) != peer_.poll;
  const bool evicts = context_.options.evicts && !terms_.own.is_edge();
  const bool is_urgent = polls || sent_evicts_ != evicts;
  if (now < ping_at_ && !is_urgent) return;
  ping_at_ = now + heartbeat_ms(context_.options, terms_.has_edge());
  if (!is_urgent && !channel_.has_room()) return;
  sent_evicts_ = evicts;
  channel_.push(LinkPing{.wall_ms = context_.keyspace().clock().wall_ms(),
                         .poll = polls ? peer_.poll : 0,
                         .evicts = evicts});
}

TimeMs SiteLink::next_deadline() const {
  return std::min({ping_at_, sender_.next_deadline(), receiver_.next_deadline()});
}

}  // namespace syntropy

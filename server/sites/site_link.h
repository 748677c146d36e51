// SiteLink: a link that both sides have let in: its two halves, and its heartbeat.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <optional>

#include "server/sites/link_receiver.h"
#include "server/sites/link_sender.h"

namespace syntropy {

class SiteLink {
 public:
  /// All but `terms` outlive this.
  SiteLink(const LinkContext& context, LinkTerms terms, PeerState& peer, LinkChannel& channel);

  const LinkTerms& terms() const { return terms_; }
  const LinkSender& sender() const { return sender_; }
  const LinkReceiver& receiver() const { return receiver_; }
  /// What all nodes of the peer's shard read, as of its last LinkPing; 0 before the first one.
  FormatLevel peer_level() const { return sender_.peer_level(); }
  /// Whether the peer evicts by the use of keys, and so wants LinkUses.
  bool peer_evicts() const { return peer_evicts_; }
  /// Sends one of the messages that belong to neither half, unless the link is too slow.
  void offer(const LinkMessage& message);
  bool is_following() const { return sender_.is_shipping() && receiver_.is_following(); }
  /// Whether it follows, and only a frame, a commit or the time can bring it new work.
  bool is_idle() const { return sender_.is_idle() && receiver_.is_idle(); }

  /// Any message but a LinkHello or a LinkRefusal.
  void receive(LinkMessage message);
  /// Does what is due.
  void pump(TimeMs now);
  TimeMs next_deadline() const;

  /// Has both halves compare.
  void check();
  bool is_checked() const { return is_checked_; }
  /// How many rows those comparisons have brought. Unset: they have not ended.
  std::optional<uint64_t> differences() const;

  /// Not ok: the link must end. If refusal() is set, the peer is to be told.
  Status status() const { return !receiver_.status().ok() ? receiver_.status() : sender_.status(); }
  std::optional<LinkRefusal> refusal() const;

 private:
  void check_clock(uint64_t peer_ms);
  void take(const LinkPing& ping);
  void take(const LinkPublish& publication);
  void take(const LinkUses& uses);
  void take(LinkLost lost);
  void take(const LinkLeave& leave);
  void report_losers();

  const LinkContext& context_;
  LinkTerms terms_;
  PeerState& peer_;
  LinkChannel& channel_;
  LinkSender sender_{context_, terms_, peer_, channel_};
  LinkReceiver receiver_{context_, terms_, peer_, channel_};
  std::optional<LinkRefusal> refusal_;
  bool peer_evicts_ = false;
  bool sent_evicts_ = false;
  LoopCalls calls_{context_};
  TimeMs ping_at_ = 0;
  uint64_t sent_poll_ = 0;
  bool is_checked_ = false;
  std::optional<uint64_t> peer_differences_;  // since check()
};

/// Of an idle link between the two.
inline TimeMs heartbeat_ms(const SiteOptions& options, bool has_edge) {
  return has_edge ? options.edge_heartbeat_ms : options.heartbeat_ms;
}

}  // namespace syntropy

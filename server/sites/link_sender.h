// LinkSender: the half of a link that gives this node's rows to the peer (link_message.h). It answers a
// comparison, and then ships the log from the point at which it froze.
//
// It ships in *cycles*. A cycle notes the end of the log, the clock and the mark, and sends batches up to
// that end. So the clock and the mark come behind all rows that they speak of.
//
// Invariants
//   1. No row leaves that a failover could still discard. No row goes to an edge before it is synced
//      here, because an edge never gives back the rows that it only reads.
//   2. A slow peer holds up no writer. If it falls behind the log that is kept (log_spill.h), it compares.
//   3. No row leaves that the peer's version would misread. The link ends instead.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "merkle/responder.h"
#include "server/sites/link_context.h"
#include "server/sites/log_shipper.h"

namespace syntropy {

class LinkSender {
 public:
  /// All outlive this.
  LinkSender(const LinkContext& context, const LinkTerms& terms, PeerState& peer,
             LinkChannel& channel)
      : context_(context), terms_(terms), peer_(peer), channel_(channel) {}

  void receive(const LinkFollow& follow);
  void receive(LinkAsk ask);
  void receive(const LinkCompared& compared);
  void receive(const LinkAck& ack);
  /// The peer wants LinkRows with this number.
  void poll(uint64_t number);

  /// From the peer's LinkPing. No round begins before the first call.
  void set_peer_level(FormatLevel level) { peer_level_ = level; }
  /// What all nodes of the peer's shard read; 0: that is not known yet.
  FormatLevel peer_level() const { return peer_level_; }

  /// Sends what is due.
  void pump(TimeMs now);
  TimeMs next_deadline() const;

  /// Not ok: the link must end. kInvalidArgument: for invariant 3, with a text for both sites.
  const Status& status() const { return status_; }
  bool is_shipping() const { return state_ == State::kShipping; }
  bool is_idle() const { return is_shipping() && !is_waiting_ && !cycle_ && !is_polled_; }
  /// Whether the peer holds all of the link's rows before that offset, as safely as its clients' writes.
  bool is_held(uint64_t offset) const;
  /// The peer holds this node's writes up to this stamp. 0: that is not known.
  HlcStamp delivered() const { return delivered_; }
  /// For how long the oldest batch has been on its way. 0: none is.
  TimeMs lag_ms(TimeMs now) const;

 private:
  enum class State : uint8_t {
    kIdle,       // until a LinkFollow comes
    kDeferred,   // until this node has loaded the slots, and knows the peer's level
    kFreezing,   // until the rows are frozen and may leave
    kAnswering,  // until LinkCompared comes
    kShipping,
  };
  // The frozen side of a comparison.
  struct Snapshot {
    std::unique_ptr<ComparedRows> rows;
    std::optional<Responder> responder;
    std::optional<SiteLogReader> reader;  // holds the backlog from `start` on
    LinkStart start;
    uint64_t shard_offset = 0;  // SiteStore::shard_offset() of the frozen rows
  };
  struct Cycle {
    uint64_t end = 0;
    uint64_t shard_offset = 0;  // SiteStore::shard_offset() when the log ended there
    HlcStamp clock = 0;
    uint64_t epoch = 0;
    uint64_t poll = 0;
    std::optional<SiteMark> mark;
    bool must_send = false;  // also without rows
    TimeMs began = 0;
  };
  // A LinkStart, or LinkRows with rows.
  struct Sent {
    uint64_t begin = 0;  // offset
    size_t bytes = 0;
    TimeMs at = 0;
    HlcStamp clock = 0;  // all writes up to it are in this one or before; 0: not known
  };

  void begin_round(TimeMs now);
  void freeze();
  void prepare(const std::shared_ptr<Snapshot>& snapshot);
  void start(const LinkStart& start);
  void when_safe(uint64_t shard_offset, const std::function<void()>& send);
  void answer_next();
  void refuse_old_peer();
  bool wants_cycle(TimeMs now) const;
  bool has_room() const;
  Cycle begin_cycle(TimeMs now);
  void note_need(uint64_t offset);
  void read_from_disk();
  void restart();
  void ship_batch(const Cycle& cycle, TimeMs now);

  const LinkContext& context_;
  const LinkTerms& terms_;
  PeerState& peer_;
  LinkChannel& channel_;
  LoopCalls calls_{context_};
  Status status_;
  HlcStamp delivered_ = 0;
  FormatLevel peer_level_{0};

  // Of the round.
  State state_ = State::kIdle;
  LinkFollow follow_;
  bool is_waiting_ = false;  // for a job, or until a batch may leave
  std::shared_ptr<Snapshot> snapshot_;
  std::deque<LinkAsk> asks_;
  std::unique_ptr<LogShipper> shipper_;
  WriterId writer_ = 0;  // this node's
  std::optional<Cycle> cycle_;
  std::deque<Sent> unheld_;
  uint64_t held_ = 0;    // so many were before the first of `unheld_`
  uint64_t merged_ = 0;  // not below `held_`
  size_t unmerged_bytes_ = 0;
  uint64_t mark_version_ = 0;  // that was sent last
  uint64_t poll_ = 0;          // the last one that has come
  bool is_polled_ = false;     // and it has no answer yet
  uint64_t told_offset_ = 0;
  TimeMs cycle_at_ = 0;  // not before
};

}  // namespace syntropy

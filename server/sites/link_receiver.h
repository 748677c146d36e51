// LinkReceiver: the half of a link that takes the peer's rows (link_message.h). It resumes from its
// position in the peer's log, or else compares. Then it merges what the peer ships, in that order.
//
// Invariants
//   1. A position, a clock or a mark counts only when all rows before it are merged.
//   2. The first comparison of a reign may bring writes of this site that it has lost, and that only
//      this peer has. So its rows are passed on to the other core sites.
//   3. A hub never takes a key from an edge that only reads it. If a comparison leaves the edge with surplus
//      (site_merger.h), the edge waits for the watermark, compares again, and then mirrors the hub's rows.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <variant>

#include "server/sites/link_context.h"

namespace syntropy {

class LinkReceiver {
 public:
  /// All outlive this. It sends its first LinkFollow.
  LinkReceiver(const LinkContext& context, const LinkTerms& terms, PeerState& peer,
               LinkChannel& channel);

  /// Begins a comparison, whatever is under way. `is_check` as in LinkFollow.
  void compare(bool is_check) { follow(std::nullopt, is_check); }

  void receive(const LinkStart& start);
  void receive(LinkAnswer answer);
  void receive(LinkRows rows);
  void receive(LinkMark mark);
  void receive(const LinkRestart& restart);

  /// Does what is due.
  void pump(TimeMs now);
  TimeMs next_deadline() const {
    return is_following() ? std::min(compare_at_, ack_at_) : UINT64_MAX;
  }

  /// Not ok: the link must end. kInvalidArgument: the peer has sent a row that it may not write.
  const Status& status() const { return status_; }
  bool is_following() const { return state_ == State::kFollowing; }
  bool is_idle() const {
    return is_following() && !is_working_ && !awaits_copies_ && ack_at_ == UINT64_MAX;
  }
  /// How many rows the comparison of this round has brought. Unset: it has not ended.
  std::optional<uint64_t> differences() const {
    return is_following() ? std::optional(differences_) : std::nullopt;
  }
  /// The last LinkRows::poll whose rows are merged.
  uint64_t polled() const { return polled_; }
  /// The writes that have lost since the last call.
  SiteLosers take_losers() { return losers_->take(); }

 private:
  enum class State : uint8_t {
    kStarting,   // until LinkStart comes
    kComparing,  // until the comparison has ended
    kFollowing,
  };

  LogPoint* position();
  void follow(const std::optional<LogPoint>& from, bool is_check);
  void begin_pull(const LinkStart& start);
  void step_pull(std::vector<std::string> replies);
  bool is_surplus_lost() const;
  void record_surplus();
  void begin_following();
  void enqueue(std::variant<LinkRows, LinkMark> message, size_t bytes);
  void merge_next();
  void note_merged(const LinkRows& last, uint64_t batches);
  void await_held();

  const LinkContext& context_;
  const LinkTerms& terms_;
  PeerState& peer_;
  LinkChannel& channel_;
  LoopCalls calls_{context_};
  Status status_;
  const std::shared_ptr<LoserList> losers_ = std::make_shared<LoserList>();
  uint64_t polled_ = 0;
  TimeMs compare_at_ = UINT64_MAX;

  // Of the round.
  uint64_t round_ = 0;
  State state_ = State::kStarting;
  LogPoint start_;
  bool is_working_ = false;  // a job is under way
  std::shared_ptr<RowPull> pull_;
  std::deque<LinkAnswer> answers_;
  uint64_t differences_ = 0;
  bool mirrors_ = false;  // SiteStore::Merging::mirrors of the comparison
  HlcStamp surplus_ = 0;  // SiteMergeCounts::surplus of the comparison
  std::deque<std::pair<std::variant<LinkRows, LinkMark>, size_t>> queue_;  // with their bytes
  size_t queued_bytes_ = 0;
  LinkAck ack_;
  bool awaits_copies_ = false;
  TimeMs ack_at_ = UINT64_MAX;  // when `ack_` is sent, or the wait for copies is tried again
};

}  // namespace syntropy

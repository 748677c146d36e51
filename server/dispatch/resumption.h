// Resumption: how a member of a replica set learns the outcome of the requests that were open when
// its primary failed. Without it, a pop could commit while its reply dies with the primary.
//
//   1. The member *binds* the open requests to the primary's term. They run in a tick of that term, or not
//      at all. For anything else, the primary first asks the member to release them.
//   2. For each tick in which they write, the primary sends a *receipt*: the offset of the commit, and the
//      replies. The replies themselves follow when a majority has the commit, or at once if they are early
//      (server/execution/copies.h). A request whose early reply has come is not open, and never runs again.
//   3. With the receipts, and before its log goes to a replica, the primary sends a mark
//      (server/cluster/sets/leader_mark.h). The mark says up to where the member has all receipts. While the
//      primary has no guests, the mark leaves right behind the log.
//   4. The mark of the next leader says where the former log ends for good. A commit below that has
//      happened, so the client gets the receipt's replies. Later requests have had no effect, and never
//      will, so they run at the new leader.
//
// If the log ends beyond the last mark, a receipt may be lost, and the outcome stays unknown. A process that
// is killed has nearly always sent its marks. A machine or a network that fails may not deliver them.
//
// Invariant: plan() repeats no request whose writes are in the next leader's log, and answers none whose
// writes aren't.
//
// Thread safety: belongs to its session's thread. No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/cluster/sets/leader_mark.h"

namespace syntropy {

struct Receipt {
  uint64_t log_offset = 0;      // of a byte of the commit
  uint64_t answered_bytes = 0;  // of all requests, with these replies
  std::string replies = {};     // all that the member hasn't had
  std::string state = {};       // of the guest afterwards; empty: the member has it
};

class Resumption {
 public:
  /// Open requests beyond this are not kept, so they can't run again.
  static constexpr size_t kMaxKeptBytes = size_t{2} << 20;

  /// The client gets the replies and the state, and goes on with the requests.
  struct Plan {
    std::string replies;
    std::string state;  // empty: it stays
    std::string requests;
  };

  /// `is_repeatable`: the request has no effect but on the log and on its own connection.
  void note_request(std::string_view bytes, bool is_repeatable);
  /// Before requests leave. `offered` is the term of the link's last mark, or 0. Returns the term that
  /// the open requests are bound to, or 0.
  Term bind(Term offered);
  void release() { term_ = 0; }

  void note_receipt(Receipt receipt);
  /// A tick has served a request that waited for elements.
  void note_served(uint64_t log_offset, std::string_view reply);
  /// An open request has written, and no receipt says which.
  void note_unknown_write();
  void note_replies();
  /// The replies so far are those to the first `bytes` of all requests.
  void note_answered(uint64_t bytes);

  uint64_t open_bytes() const { return sent_bytes_ - answered_bytes_; }
  bool is_bound() const { return term_.value_or(0) != 0; }
  /// Whether all open requests could run again, as far as the primary has told.
  bool may_repeat_all() const {
    return is_bound() && !receipt_ && !has_moved_on_ && kept_.size() == open_bytes();
  }
  /// `former` is the last mark on the guest's link. Nullopt: an outcome is unknown, or messages to a
  /// subscriber may have gone to another leader meanwhile.
  std::optional<Plan> plan(const LeaderMark& former, const LeaderMark& next,
                           bool is_subscriber = true) const;

 private:
  uint64_t kept_from() const { return sent_bytes_ - kept_.size(); }

  uint64_t sent_bytes_ = 0;
  uint64_t answered_bytes_ = 0;
  uint64_t last_request_at_ = 0;
  std::string kept_;                // the last of the open requests, as far as they may run again
  std::optional<Term> term_;        // unset: the open requests haven't left yet
  std::optional<Receipt> receipt_;  // whose replies haven't come
  bool has_moved_on_ = false;       // more than answered_bytes_ has run, also without that receipt
};

}  // namespace syntropy

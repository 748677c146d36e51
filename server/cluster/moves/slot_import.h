// SlotImport: the side of a move of slots that gets them (see slot_message.h), for one connection with
// their owner. It puts batches together, and has them stored one step at a time. Whether the slots may
// come, and when what came is safe, is decided by whom it asks.
//
// Invariant: a round is secured only when all its batches are stored, and no later batch has come.
//
// Thread safety: one thread. No I/O, no clock: what takes time is handed out as work.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/entry.h"
#include "server/cluster/moves/slot_message.h"
#include "server/cluster/replication/compare_rate.h"
#include "storage/base/status.h"
#include "storage/merge/moves/incoming_rows.h"

namespace syntropy {

class SlotImport {
 public:
  struct Ready {
    /// May they come? accept() or refuse() follows.
    std::optional<SlotOffer> judge;
    std::vector<SlotMessage> send;
    /// One IncomingRows::step() is wanted, after begin() if there is a `batch`; stored() follows.
    bool store = false;
    std::optional<std::string> batch;
    /// Is all that has come safe, here and on enough replicas? secured() follows.
    bool secure = false;
  };

  /// `rate`: of storing paced batches.
  explicit SlotImport(const CompareRate& rate) : rate_(rate) {}

  /// kCorruption: more has come than the owner may send. The session can't go on.
  Status step(SlotMessage message);
  /// `floor` is SlotAccept::floor.
  void accept(HlcStamp floor);
  void refuse(std::string reason, bool later);
  void stored(IncomingRows::Step step, TimeMs now);
  void secured(const Status& done);

  Ready take_ready(TimeMs now);
  TimeMs next_deadline() const { return wants_store() ? store_at_ : UINT64_MAX; }

  /// Those of an accepted move. A query has none.
  const SlotRanges& slots() const { return slots_; }

 private:
  void on(const SlotOffer& message);
  void on(const SlotConfirm& message);
  template <class Other>
  void on(const Other&) {}
  Status take_rows(SlotRows piece);
  bool wants_store() const { return !batches_.empty() && !is_storing_; }

  const CompareRate rate_;
  SlotSessionId session_ = 0;
  SlotOffer offer_;
  SlotRanges slots_;
  bool judge_due_ = false;
  std::optional<SlotMessage> verdict_;
  bool verdict_due_ = false;

  std::string partial_;           // the pieces of the next batch so far
  std::deque<SlotRows> batches_;  // whole, and not stored yet
  bool has_begun_first_ = false;  // the store has the bytes of the first one
  bool is_storing_ = false;
  TimeMs store_at_ = 0;  // the next step begins no sooner
  TimeMs store_began_ = 0;
  uint64_t stored_ = 0;  // batches
  bool ack_due_ = false;
  uint64_t stored_round_ = 0;  // that the last stored batch has ended; 0: none

  uint64_t confirm_ = 0;  // the round that the owner asks about; 0: none
  uint64_t securing_ = 0;  // the round that is being made safe; 0: none
  uint64_t ready_ = 0;  // the round that is safe
  bool ready_due_ = false;
};

}  // namespace syntropy

// RootCheck: a replica's side of the check that it has its primary's rows. Each member hashes its rows itself, so equal
// fingerprints at one offset show that the replay was right.
//
//   1. The replica holds its replay, and asks. So it has not passed the offset at which the primary answers.
//   2. The primary takes its fingerprint at the end of its log.
//   3. The replica replays up to exactly there, takes its own, and goes on.
//
// Appends and acknowledgements go on meanwhile. Reads may wait for step 2, so a replica whose primary is slow lets its
// replay go on, and ignores the answer.
//
// Thread safety: one thread. No clock, no I/O.
#pragma once

#include <algorithm>
#include <cassert>
#include <cstdint>

#include "server/cluster/shipping/message.h"
#include "server/cluster/shipping/options.h"

namespace syntropy::shipping {

class RootCheck {
 public:
  enum class Verdict : uint8_t { kUnknown, kEqual, kDifferent };

  /// No check is under way.
  bool is_idle() const { return phase_ == Phase::kIdle; }
  /// Step 1. The replay is held until `give_up_at` at most.
  void ask(TimeMs give_up_at) {
    assert(phase_ == Phase::kIdle);
    phase_ = Phase::kAsked;
    give_up_at_ = give_up_at;
  }
  void tick(TimeMs now) {
    if (phase_ == Phase::kAsked && now >= give_up_at_) phase_ = Phase::kGivenUp;
  }
  /// The primary's answer. False: nobody has asked for it.
  bool take(const Fingerprint& theirs) {
    if (phase_ != Phase::kAsked && phase_ != Phase::kGivenUp) return false;
    phase_ = phase_ == Phase::kAsked && theirs.sum ? Phase::kReplaying : Phase::kIdle;
    theirs_ = theirs;
    return true;
  }

  bool holds_replay() const { return phase_ == Phase::kAsked; }
  /// How much of `max_bytes` the next batch may replay. A batch ends with the commit that reaches its size.
  uint64_t limit(uint64_t applied, uint64_t max_bytes) const {
    if (holds_replay()) return 0;
    if (phase_ != Phase::kReplaying) return max_bytes;
    return std::min(max_bytes, theirs_.offset - std::min(theirs_.offset, applied));
  }
  /// Whether the replica is to take its fingerprint now. finish() follows.
  bool has_reached(uint64_t applied) const {
    return phase_ == Phase::kReplaying && applied >= theirs_.offset;
  }
  Verdict finish(const Fingerprint& own) {
    assert(phase_ == Phase::kReplaying);
    phase_ = Phase::kIdle;
    if (!own.sum || own.offset != theirs_.offset) return Verdict::kUnknown;
    return own.sum == theirs_.sum ? Verdict::kEqual : Verdict::kDifferent;
  }

  TimeMs next_deadline() const { return phase_ == Phase::kAsked ? give_up_at_ : kNever; }

 private:
  /// ask() leads to kAsked, tick() on to kGivenUp, take() to kReplaying or back, and finish() back.
  enum class Phase : uint8_t { kIdle, kAsked, kGivenUp, kReplaying };

  Phase phase_ = Phase::kIdle;
  TimeMs give_up_at_ = 0;
  Fingerprint theirs_;
};

}  // namespace syntropy::shipping

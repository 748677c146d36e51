#include "server/cluster/shipping/rounds.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy::shipping {
namespace {

// So many replies leave in a millisecond, and their clients' next requests are read, also on a slow machine.
constexpr size_t kRepliesPerMs = 16;
// More than any node has.
constexpr size_t kUnreachableReplies = size_t{1} << 30;

}  // namespace

void Rounds::add_replies(uint64_t offset, size_t replies) {
  (offset > end_ ? next_replies_ : present_replies_) += replies;
}

void Rounds::advance(const LogState& log, TimeMs now) {
  assert(log.end >= end_);
  if (phase_ == Phase::kUnderWay && log.committed >= end_) {
    phase_ = Phase::kGathering;
    expected_replies_ = present_replies_ + next_replies_;
    deadline_ = now + std::min<TimeMs>(present_replies_ / kRepliesPerMs, options_.max_gather_ms);
  }
  const bool is_full = log.end >= full_at();
  if (!is_full && now < deadline_ && missing_replies() != 0) return;
  if (log.end == end_) {
    phase_ = Phase::kIdle;
    deadline_ = kNever;
    return;
  }
  phase_ = Phase::kUnderWay;
  deadline_ = now + options_.round_timeout_ms;
  end_ = log.end;
  present_replies_ = std::exchange(next_replies_, 0);
}

size_t Rounds::missing_replies() const {
  switch (phase_) {
    case Phase::kIdle:
      break;
    case Phase::kUnderWay:
      return kUnreachableReplies;
    case Phase::kGathering:
      return expected_replies_ - std::min(expected_replies_, next_replies_);
  }
  return 0;
}

}  // namespace syntropy::shipping

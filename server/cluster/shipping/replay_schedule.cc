#include "server/cluster/shipping/replay_schedule.h"

#include <algorithm>

namespace syntropy::shipping {
namespace {

// The bytes that CommitLog::apply() would replay.
uint64_t replay_lag(const LogState& state) {
  const uint64_t end = std::min(state.committed, state.synced);
  return state.is_installing ? 0 : end - std::min(end, state.applied);
}

}  // namespace

Readability readability_of(const LogState& state, uint64_t offset) {
  if (state.is_installing || state.applied > state.committed) return Readability::kUncommitted;
  // A truncation may have taken the offset back.
  return state.applied < std::min(offset, state.end) ? Readability::kBehind : Readability::kCurrent;
}

bool ReplaySchedule::is_due(const LogState& state, bool has_append, TimeMs now) {
  const uint64_t lag = replay_lag(state);
  if (lag == 0) {
    batch_at_ = kNever;
    return false;
  }
  const bool is_owed = delays_append(state);
  const bool is_urgent = is_owed || lag >= options_.replay_bytes || !reads_.empty();
  batch_at_ = std::min(batch_at_, is_urgent ? now : now + options_.replay_delay_ms);
  batch_at_ = std::max(batch_at_, not_before_);
  return now >= batch_at_ && (!has_append || has_turn_ || is_owed);
}

bool ReplaySchedule::delays_append(const LogState& state) const {
  return state.applied < owed_to_ && replay_lag(state) != 0;
}

void ReplaySchedule::appended(const LogState& state, uint64_t bytes, bool has_caught_up) {
  has_turn_ = true;
  // A replica that returns counts as soon as it has synced the log, however much it has yet to replay.
  if (has_caught_up && replay_lag(state) > options_.max_replay_lag_bytes)
    owed_to_ = state.applied + std::min(2 * bytes, replay_lag(state));
}

void ReplaySchedule::replayed(TimeMs not_before) {
  has_turn_ = false;
  batch_at_ = kNever;
  not_before_ = not_before;
}

void ReplaySchedule::reset() {
  batch_at_ = kNever;
  not_before_ = owed_to_ = 0;
}

void ReplaySchedule::add_read(const LogState& state, TimeMs now) {
  reads_.push_back({state.synced, now + options_.read_timeout_ms});
}

void ReplaySchedule::take_reads(const LogState& state, bool may_commit, TimeMs now,
                                std::vector<Readability>* out) {
  const bool may_improve = !state.is_installing && (may_commit || replay_lag(state) != 0);
  for (; !reads_.empty(); reads_.pop_front()) {
    const Readability outcome = readability_of(state, reads_.front().offset);
    if (outcome != Readability::kCurrent && may_improve && now < reads_.front().deadline) return;
    out->push_back(outcome);
  }
}

}  // namespace syntropy::shipping

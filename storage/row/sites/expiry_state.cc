#include "storage/row/sites/expiry_state.h"

#include <algorithm>
#include <cassert>

namespace syntropy {
namespace {

// No client has written it, so it has no writer. A collection drops an expiry that is as old as its
// deleted content, so the version is above the last lapse too.
Version successor_of(const ExpiryState& state) {
  return {std::max(state.version.stamp, state.lapse.at) + 1, 0};
}

// Stamps may be ahead of the date, and all that a value has when it expires must go with it.
HlcStamp lapse_stamp(const ExpiryState& state, HlcStamp newest) {
  return std::max(hlc_stamp(std::min(state.at_ms, kHlcMaxMs), 0), newest + 1);
}

bool was_replaced_in_time(const Lapse& lapse, const ExpiryState& other) {
  const bool outlasts = other.at_ms == 0 || other.at_ms > hlc_ms(lapse.at);
  return other.version > lapse.expiry && other.since < lapse.at && outlasts;
}

bool has_lapsed_at(const ExpiryState& state, const ExpiryState& other) {
  return state.at_ms != 0 && other.lapse.at != 0 && other.lapse.expiry == state.version;
}

// The last lapse of `row` that holds although `other` is known. It may be one that no write has recorded.
Lapse lapse_in_force(const ExpiringRow& row, const ExpiringRow& other, uint64_t now_ms) {
  const ExpiryState& state = row.expiry;
  const Lapse unrecorded{lapse_stamp(state, row.newest), state.version};
  // While nothing is newer than it, the expiry itself keeps the value dead.
  // A site whose date is ahead of this one's may have recorded that it has passed.
  const bool has_passed = state.has_passed(now_ms) || has_lapsed_at(state, other.expiry);
  const bool has_later_write = has_passed && unrecorded.at <= other.newest;
  if (has_later_write && !was_replaced_in_time(unrecorded, other.expiry)) return unrecorded;
  return was_replaced_in_time(state.lapse, other.expiry) ? Lapse() : state.lapse;
}

}  // namespace

void ExpiryState::set(Version write, uint64_t expires_at_ms) {
  assert(write >= version);
  if (version == Version()) since = write.stamp;
  version = write;
  at_ms = expires_at_ms;
}

void ExpiryState::cancel(HlcStamp write) {
  if (at_ms != 0) *this = {successor_of(*this), 0, write, lapse};
}

void ExpiryState::let_lapse(HlcStamp newest, HlcStamp write) {
  assert(at_ms != 0 && newest < write);
  const HlcStamp at = std::min(lapse_stamp(*this, newest), write);
  Version next = successor_of(*this);
  next.stamp = std::min(next.stamp, write);
  *this = {next, 0, at, {at, version}};
}

std::optional<ExpiryState> resolve_expiries(const ExpiringRow& a, const ExpiringRow& b,
                                            uint64_t now_ms) {
  if (a.expiry < b.expiry) return resolve_expiries(b, a, now_ms);
  const ExpiryState& winner = a.expiry;
  const ExpiryState& loser = b.expiry;
  ExpiryState resolved = winner;
  resolved.lapse = std::max(lapse_in_force(a, b, now_ms), lapse_in_force(b, a, now_ms));
  // The loser's last write was under the expiry that has lapsed, but its stamp is above the lapse.
  const bool outlives_expiry = winner.at_ms == 0 && winner.version.writer == 0 &&
                               has_lapsed_at(loser, winner) && b.newest >= resolved.lapse.at;
  if (resolved.lapse == winner.lapse && !outlives_expiry) return std::nullopt;
  const bool is_void = resolved.lapse < winner.lapse;
  // What was written after the winner's time, or after a void lapse, is under the other side's expiry.
  const bool is_spent = resolved.lapse.at != 0 && resolved.lapse.expiry == winner.version;
  const bool was_only_cancelled = is_void && winner.version.writer == 0 && winner.at_ms == 0;
  if (is_spent || was_only_cancelled || outlives_expiry) resolved.at_ms = loser.at_ms;
  resolved.since = std::max(is_void ? loser.since : winner.since, resolved.lapse.at);
  resolved.version = std::max(successor_of(winner), successor_of(loser));
  return resolved;
}

}  // namespace syntropy

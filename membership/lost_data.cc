#include "membership/lost_data.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "membership/shard/lineage_mark.h"

namespace syntropy {
namespace {

// How many node timeouts a node without its data waits to be replaced. After that, it asks
// its members for a term again.
constexpr TimeMs kMaxWaitTimeouts = 10;
// How far the published bound is above the store's clock.
constexpr uint64_t kClockAheadMs = 10'000;
// More than an idle shard's clock moves from one comparison of its rows to the next.
constexpr uint64_t kJumpMs = 120'000;

}  // namespace

void LostData::begin(TimeMs now, TimeMs node_timeout_ms, TimeMs longest_ask_ms) {
  assert(!active());
  since_ = now;
  check_at_ = now + 2 * node_timeout_ms;
  abstain_until_ = now + longest_ask_ms;
}

bool LostData::should_end(bool learning, const std::vector<ReplicaView>& replicas,
                          const OwnReplication& own, TimeMs now, TimeMs node_timeout_ms) {
  assert(since_.has_value());
  const bool has_successor = std::ranges::any_of(replicas, [&own](const ReplicaView& replica) {
    // No shard elects a log of an earlier term over this node's whole one.
    const Term term = term_of(replica.lineage);
    const bool is_outdated = term != 0 && term < own.term && !own.owes;
    const bool has_more =
        !is_outdated && (replica.lineage != own.lineage || replica.offset > own.offset);
    return has_more && replica.complete && !replica.failed && !replica.no_failover;
  });
  const bool waited_enough = now >= *since_ + kMaxWaitTimeouts * node_timeout_ms;
  if (!learning && (!has_successor || waited_enough)) return true;
  check_at_ = now + node_timeout_ms;
  return false;
}

bool LostData::end() {
  assert(active());
  since_.reset();
  return std::exchange(published_store_, store_) != store_;
}

bool LostData::detect_other_store(const MemberRecord& own) {
  const auto published = decode_fact<StoreFact>(own.value(EntryKey::kStore));
  if (published.ok()) published_store_ = published->store;
  return published_store_ != store_;
}

bool LostData::raise_clock(HlcStamp stamp) {
  if (stamp <= clock_) return false;
  clock_ = stamp;
  return true;
}

ClockFact LostData::next_clock_bound(const ClockFact& last, HlcStamp stamp) const {
  const auto bound_after = [&](uint64_t ms) {
    return std::max(std::min(hlc_stamp(hlc_ms(stamp) + ms, 0), kLastStamp), clock_);
  };
  if (last.bound >= bound_after(kClockAheadMs / 2)) return last;
  return ClockFact{bound_after(kClockAheadMs)};
}

bool has_jumped(const ClockFact& before, const ClockFact& after) {
  return hlc_ms(after.bound) > hlc_ms(before.bound) + kJumpMs;
}

HlcStamp clock_bound_of_shard(const MemberList& members, const NodeId& self, const NodeId& shard) {
  HlcStamp bound = 0;
  for (const MemberRecordPtr& member : members) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    const bool in_shard = role.ok() && role->shard == shard;
    const auto clock = decode_fact<ClockFact>(member->value(EntryKey::kClock));
    if (clock.ok() && (in_shard || member->id == self)) bound = std::max(bound, clock->bound);
  }
  return bound;
}

HlcStamp highest_published_clock(const MemberList& members, std::vector<ClockFact> bounds,
                                 HlcStamp limit) {
  for (const MemberRecordPtr& member : members) {
    bounds.push_back(fact_or_default<ClockFact>(member->value(EntryKey::kClock)));
  }
  HlcStamp highest = 0;
  for (const ClockFact& fact : bounds) {
    if (hlc_ms(fact.bound) < kClockAheadMs) continue;
    // The bound has no counter, so the clock was anywhere in that millisecond.
    const HlcStamp reached = hlc_stamp(hlc_ms(fact.bound) - kClockAheadMs, UINT16_MAX);
    if (reached <= limit) highest = std::max(highest, reached);
  }
  return highest;
}

}  // namespace syntropy

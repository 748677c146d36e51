#include "server/cluster/write_fence.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {
namespace {

constexpr TimeMs kCheckMs = 1;  // between two checks whether an older Routing is in use

bool owns_any(const Routing& routing, const SlotRanges& slots) {
  for (const SlotRange& range : slots.ranges()) {
    for (unsigned slot = range.first; slot <= range.last; ++slot) {
      const Routing::Node* const owner = routing.owner_of(static_cast<uint16_t>(slot));
      if (owner != nullptr && owner->id == routing.self) return true;
    }
  }
  return false;
}

}  // namespace

// A fence also fails the writes to all other slots. So slots that a move has given away need none.
void WriteFence::note_lost(SlotRange slots, const Routing& present) {
  const SlotRanges unannounced = SlotRanges{slots}.difference(present.given);
  if (owns_any(present, unannounced)) begins_generation_ = true;
}

bool WriteFence::next_routing(const std::shared_ptr<const Routing>& outdated,
                              const SlotRanges& given) {
  forget_unused();
  outdated_.push_back(outdated);
  // No write is under way in slots that were held before they were given.
  const bool newly_given = !given.empty() && given != given_ && !held_.contains(given);
  given_ = given;
  const bool begins = newly_given || std::exchange(begins_generation_, false);
  if (begins) ++generation_;
  return begins;
}

void WriteFence::fenced(uint64_t generation) {
  assert(generation <= generation_);
  fenced_ = std::max(fenced_, generation);
}

void WriteFence::hold(const SlotRanges& slots, std::function<void(const Status&)> done,
                      TimeMs now) {
  held_ = slots;
  on_held_ = std::move(done);
  held_since_ = ++generation_;
  check_at_ = now + kCheckMs;
  grace_until_ = now + kGraceMs;
}

bool WriteFence::take_due(TimeMs now) {
  if (now < check_at_) return false;
  forget_unused();
  const bool due = outdated_.empty() || now >= grace_until_;
  check_at_ = due ? UINT64_MAX : now + kCheckMs;
  return due;
}

void WriteFence::hold_fenced(uint64_t generation) {
  fenced(generation);
  if (held_.empty() || generation < held_since_) return;  // that hold was released
  if (const auto done = std::exchange(on_held_, {})) done(Status());
}

bool WriteFence::release() {
  if (held_.empty()) return false;
  held_ = {};
  on_held_ = {};
  check_at_ = UINT64_MAX;
  return true;
}

bool WriteFence::may_be_read(const SlotRanges& slots) const {
  return std::ranges::any_of(outdated_, [&](const auto& outdated) {
    const std::shared_ptr<const Routing> routing = outdated.lock();
    return routing != nullptr && owns_any(*routing, slots);
  });
}

void WriteFence::forget_unused() {
  std::erase_if(outdated_, [](const auto& routing) { return routing.expired(); });
}

}  // namespace syntropy

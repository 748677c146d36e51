#include "tools/cli/backup/archive_order.h"

#include <algorithm>
#include <utility>

namespace syntropy {

void ArchiveOrder::add_shard(SlotRanges slots, const LogPoint& point) {
  shards_.push_back({slots, std::move(slots), point});
}

void ArchiveOrder::add(size_t shard, ArchiveChunk chunk, uint64_t now_ms) {
  held_bytes_ += chunk.items.size();
  ++serial_;
  if (!chunk.has_more) shards_[shard].drained_serial = serial_;
  shards_[shard].waiting.push_back({std::move(chunk), serial_, now_ms});
}

void ArchiveOrder::set_replicated(size_t shard, std::optional<uint64_t> offset) {
  shards_[shard].replicated = offset;
}

void ArchiveOrder::fail(size_t shard) { shards_[shard].has_failed = true; }

void ArchiveOrder::fail_over(size_t shard) {
  for (const Waiting& waiting : std::exchange(shards_[shard].waiting, {}))
    held_bytes_ -= waiting.chunk.items.size();
  shards_[shard].has_failed = false;
  shards_[shard].drained_serial = 0;
}

bool ArchiveOrder::is_idle(size_t shard) const {
  return shards_[shard].slots.empty() && shards_[shard].waiting.empty();
}

bool ArchiveOrder::has_all_slots() const {
  uint32_t count = 0;
  for (const Shard& shard : shards_) count += shard.slots.count();
  return count == kSlotCount;
}

bool ArchiveOrder::is_replicated(const Shard& shard, uint64_t now_ms) const {
  const Waiting& first = shard.waiting.front();
  if (!shard.replicated || first.chunk.point.offset <= *shard.replicated) return true;
  return !shard.has_failed &&
         (now_ms >= first.added_ms + kMaxHoldMs || held_bytes_ > kMaxHeldBytes);
}

// A slot may have passed through another shard on its way. That shard has sent all about it once it
// was asked after this chunk had come.
bool ArchiveOrder::may_gain(const Shard& shard) const {
  const Waiting& first = shard.waiting.front();
  const SlotRanges gained = first.chunk.slots.difference(shard.slots);
  if (gained.empty()) return true;
  const auto has_them_earlier = [&](const Waiting& other) {
    return other.chunk.first_ms != 0 && other.chunk.slots.intersects(gained) &&
           std::pair(other.chunk.first_ms, other.serial) <
               std::pair(first.chunk.first_ms, first.serial);
  };
  return std::ranges::none_of(shards_, [&](const Shard& other) {
    const bool is_unasked = !other.has_failed && other.drained_serial < first.serial;
    return &other != &shard && (other.slots.intersects(gained) || is_unasked ||
                                std::ranges::any_of(other.waiting, has_them_earlier));
  });
}

void ArchiveOrder::update_reach() {
  uint64_t reach_ms = UINT64_MAX;
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (!shards_[i].has_failed || !is_idle(i))
      reach_ms = std::min(reach_ms, shards_[i].complete_ms);
  }
  if (has_all_slots()) reach_ms_ = std::max(reach_ms_, reach_ms);
}

std::optional<ArchiveOrder::Released> ArchiveOrder::next(uint64_t now_ms, bool is_final) {
  for (size_t i = 0; i < shards_.size(); ++i) {
    Shard& shard = shards_[i];
    if (shard.waiting.empty() || (!is_final && !is_replicated(shard, now_ms)) || !may_gain(shard))
      continue;
    ArchiveChunk chunk = std::move(shard.waiting.front().chunk);
    shard.waiting.pop_front();
    held_bytes_ -= chunk.items.size();
    shard.point = chunk.point;
    shard.slots = std::move(chunk.slots);
    // A primary that has lost its last slot may have been replaced before it noticed.
    const bool is_replaced = shard.slots.empty() && !has_all_slots();
    if (!is_replaced) shard.complete_ms = std::max(shard.complete_ms, chunk.complete_ms);
    if (!shard.slots.empty()) shard.last_slots = shard.slots;
    return Released{i, std::move(chunk.items)};
  }
  update_reach();
  return std::nullopt;
}

}  // namespace syntropy

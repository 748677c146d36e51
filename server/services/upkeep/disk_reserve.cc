#include "server/services/upkeep/disk_reserve.h"

#include <algorithm>

namespace syntropy {
namespace {

// A new byte takes space, and makes the next compaction need as much.
constexpr int64_t kSpacePerAddedByte = 2;

uint64_t margin_of(uint64_t volume_bytes, const DiskReserve::Options& options) {
  constexpr uint64_t kMinMarginBytes = uint64_t{8} << 20;
  constexpr uint64_t kMaxMarginBytes = uint64_t{256} << 20;
  const uint64_t margin = std::clamp(volume_bytes / 8, kMinMarginBytes, kMaxMarginBytes);
  return std::min({margin, volume_bytes / 4, options.bytes.value_or(UINT64_MAX)});
}

uint64_t ballast_for(const DiskUse& use, uint64_t margin_bytes) {
  const uint64_t usable_bytes = use.free_bytes + use.ballast_bytes;
  if (usable_bytes >= margin_bytes) return margin_bytes / 2;
  const uint64_t for_start_bytes = std::min(margin_bytes / 8, usable_bytes);
  // A program that is still filling the volume would take whatever is given up early.
  const bool is_needed = use.free_bytes < margin_bytes / 16;
  return is_needed ? for_start_bytes : std::max(use.ballast_bytes, for_start_bytes);
}

}  // namespace

uint64_t DiskReserve::max_write_buffer_bytes(uint64_t volume_bytes) {
  return std::max(volume_bytes / 64, uint64_t{1} << 20);
}

// A compaction keeps its input until its output is whole. In a small store that is every row.
uint64_t DiskReserve::compaction_bytes(uint64_t stored_bytes, const Options& options) {
  return std::min(stored_bytes, std::max(32 * options.file_bytes, stored_bytes / 50));
}

void DiskReserve::measure(const DiskUse& use, const Options& options) {
  const uint64_t margin = margin_of(use.volume_bytes, options);
  const uint64_t reserve =
      options.bytes.value_or(margin + compaction_bytes(use.stored_bytes, options));
  const uint64_t usable = use.free_bytes + use.ballast_bytes;
  int64_t room = static_cast<int64_t>(usable) - static_cast<int64_t>(reserve);
  // Writes resume with some room to spare, so that the state doesn't change with each one.
  if (was_full_ && room < static_cast<int64_t>(margin / 8)) room = std::min<int64_t>(room, 0);
  // The reserve is there to be used by a rewrite. Meanwhile only the charged writes count.
  const bool is_lent = use.is_rewriting && usable >= margin && is_near();
  if (is_lent) room = std::max(room, room_bytes());
  if (reserve == 0) room = INT64_MAX;

  room_bytes_ = room;
  margin_bytes_ = static_cast<int64_t>(margin);
  reserve_bytes_ = reserve;
  is_spent_ = !is_lent && usable < reserve / 2;
  was_full_ = is_full();
  // An empty store on a roomy volume takes no space for it. Twice the distance keeps it from flapping.
  const bool keeps_ballast = room < (use.ballast_bytes == 0 ? kNearBytes : 2 * kNearBytes);
  ballast_bytes_ = keeps_ballast ? ballast_for(use, margin) : 0;
}

// A write may reach a little into the margin. So no small write is refused before is_full() says so.
bool DiskReserve::refuses(uint64_t bytes) const {
  const int64_t room = room_bytes();
  const int64_t slack = margin_bytes_.load(std::memory_order_relaxed) / 4;
  return room <= 0 || kSpacePerAddedByte * static_cast<int64_t>(bytes) - slack > room;
}

void DiskReserve::charge(uint64_t bytes) {
  constexpr uint64_t kRowOverheadBytes = 64;
  room_bytes_.fetch_sub(kSpacePerAddedByte * static_cast<int64_t>(bytes + kRowOverheadBytes),
                        std::memory_order_relaxed);
}

}  // namespace syntropy

#include "server/services/health/deletion_watch.h"

#include <algorithm>
#include <utility>

namespace syntropy {

std::string flush_name(std::span<const uint16_t> databases) {
  return databases.size() == 1 ? "flush of database " + std::to_string(databases.front())
                               : "flush of " + std::to_string(databases.size()) + " databases";
}

// Two samples, because the first may have been read before the flush.
void DeletionWatch::excuse() {
  const std::lock_guard lock(mutex_);
  excused_samples_ = 2;
}

std::optional<MassDeletion> DeletionWatch::note(const Sample& sample) {
  const std::lock_guard lock(mutex_);
  if (sample.slots < last_.slots) quiet_until_ms_ = sample.wall_ms + kWindowMs;
  if (excused_samples_ > 0 || sample.lapsed < last_.lapsed || sample.slots == 0) peaks_.clear();
  excused_samples_ = std::max(excused_samples_ - 1, 0);
  last_ = sample;

  const uint64_t level = sample.keys + sample.lapsed;
  while (!peaks_.empty() && peaks_.back().with_lapsed <= level) peaks_.pop_back();
  peaks_.push_back({sample.wall_ms, sample.keys, level});
  while (peaks_.front().wall_ms + kWindowMs < sample.wall_ms) peaks_.pop_front();
  const Level& peak = peaks_.front();
  const uint64_t fall = peak.with_lapsed - level;
  const bool was_falling = std::exchange(is_falling_, fall >= std::max(kMinKeys, peak.keys / 10));
  if (!is_falling_) return std::nullopt;
  if (was_falling) {
    if (is_reported_ && level < fallen_from_)
      found_.keys = std::max(found_.keys, fallen_from_ - level);
    return std::nullopt;
  }
  is_reported_ = sample.wall_ms >= quiet_until_ms_;
  if (!is_reported_) return std::nullopt;
  fallen_from_ = peak.with_lapsed;
  found_ = {peak.wall_ms, fall};
  return found_;
}

MassDeletion DeletionWatch::last_mass_deletion() const {
  const std::lock_guard lock(mutex_);
  return found_;
}

}  // namespace syntropy

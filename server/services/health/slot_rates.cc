#include "server/services/health/slot_rates.h"

#include <algorithm>
#include <cmath>

namespace syntropy {

void SlotRates::sample(uint64_t now_ms, const std::function<std::vector<Counter>()>& read) {
  const std::lock_guard lock(mutex_);
  if (now_ms <= sampled_ms_) return;
  const double span_s = sampled_ms_ == 0 ? 0 : static_cast<double>(now_ms - sampled_ms_) / 1000;
  sampled_ms_ = now_ms;
  const double kept = std::exp(-span_s / kDecayS);
  const std::vector<Counter> counters = read();
  slots_.resize(std::max(slots_.size(), counters.size()));
  for (size_t slot = 0; slot < slots_.size(); ++slot) {
    Average& average = slots_[slot];
    const Counter now = slot < counters.size() ? counters[slot] : Counter{false, average.counter};
    if (!now.served) {
      average = {now.bytes};
      continue;
    }
    const uint64_t added = now.bytes - (now.bytes < average.counter ? 0 : average.counter);
    average = {now.bytes, average.bytes * kept + static_cast<double>(added),
               average.seconds * kept + span_s, average.observed_s + span_s};
  }
}

SlotRates::Rate SlotRates::rate(uint16_t slot) const {
  const std::lock_guard lock(mutex_);
  if (slot >= slots_.size() || slots_[slot].seconds <= 0) return {};
  return {slots_[slot].bytes / slots_[slot].seconds, slots_[slot].observed_s};
}

}  // namespace syntropy

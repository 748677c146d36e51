// SlotRates: the recent traffic of each slot, as an exponential moving average.
//
// A slot's bytes are divided by the time for which this node has served it. So a new owner reports the same rate as the old one, although its counters start at zero.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

namespace syntropy {

class SlotRates {
 public:
  /// Traffic of this age counts 1/e as much as traffic of now.
  static constexpr double kDecayS = 120;

  struct Counter {
    bool served = false;
    uint64_t bytes = 0;  // in total; if it falls, it was reset
  };
  struct Rate {
    double bytes_per_s = 0;
    double observed_s = 0;  // for how long the slot has been served and counted
  };

  /// `now_ms` is monotonic. `read` gives the counters by slot, or none if counting is off. It runs under the lock, so that samples stay in order.
  void sample(uint64_t now_ms, const std::function<std::vector<Counter>()>& read);
  /// Zero for a slot that is not served.
  Rate rate(uint16_t slot) const;

 private:
  struct Average {
    uint64_t counter = 0;
    double bytes = 0;    // decayed
    double seconds = 0;  // decayed
    double observed_s = 0;
  };

  mutable std::mutex mutex_;
  uint64_t sampled_ms_ = 0;
  std::vector<Average> slots_;  // empty until something is counted; then 512 KiB
};

}  // namespace syntropy

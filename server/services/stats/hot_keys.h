// HotKeys: the keys that cost the most time or bytes while an operator looks (HOTKEYS).
//
// Each metric has a table of at most kMaxKeys keys. When it is full, the cheaper half is dropped. So a
// key's figure is never too high, and it is exact for a key that stays in the dearer half.
//
// Thread safety: any thread. is_active() is one relaxed load, for the path of every command.
#pragma once

#include <atomic>
#include <bitset>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/system/process_stats.h"
#include "storage/base/random.h"
#include "storage/base/slot.h"

namespace syntropy {

class HotKeys {
 public:
  static constexpr size_t kMaxKeys = 4096;
  static constexpr size_t kMaxKeyBytes = 1024;  // a longer name is cut

  struct Options {
    bool by_time = false;
    bool by_bytes = false;
    size_t count = 10;              // of keys in a report
    uint64_t duration_ms = 0;       // 0: until stop()
    uint64_t sample_ratio = 1;      // one of so many commands is looked at
    std::bitset<kSlotCount> slots;  // none: all
  };
  struct Cost {
    uint64_t nanos = 0;
    uint64_t bytes = 0;  // of request and reply
  };
  /// Dearest first.
  using Ranking = std::vector<std::pair<std::string, uint64_t>>;
  struct Report {
    Options options;
    bool is_active = false;
    uint64_t started_ms = 0;  // Unix time
    uint64_t duration_ms = 0;
    CpuSeconds cpu;  // of the whole process
    Cost all;        // of all commands
    Cost selected;   // of those for the slots
    Cost sampled;    // of those among them that were looked at
    Ranking by_nanos;
    Ranking by_bytes;
  };

  // All times are Unix milliseconds.

  /// Forgets the last report. False: it is active already.
  bool start(const Options& options, uint64_t now_ms);
  /// False: it wasn't active.
  bool stop(uint64_t now_ms);
  /// Forgets the report. False: it is active.
  bool reset(uint64_t now_ms);
  /// nullopt: it was never started, or was reset.
  std::optional<Report> report(uint64_t now_ms);

  bool is_active() const { return is_active_.load(std::memory_order_relaxed); }
  /// A command, whose keys share its cost.
  void record(std::span<const std::string_view> keys, Cost cost, uint64_t now_ms);

 private:
  using Table = std::unordered_map<std::string, uint64_t>;

  void end(uint64_t now_ms);
  void end_if_due(uint64_t now_ms);
  void note_elapsed(uint64_t now_ms);

  std::atomic<bool> is_active_{false};
  std::mutex mutex_;              // guards what follows
  std::optional<Report> report_;  // without its rankings
  CpuSeconds cpu_at_start_;
  Table nanos_;
  Table bytes_;
  SeededRandom random_{1};
};

}  // namespace syntropy

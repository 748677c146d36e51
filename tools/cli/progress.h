// Progress: one line on the terminal that says how far a long work is, and vanishes in the end.
// Says nothing when the standard error is no terminal.
//
// Thread safety: one thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/system/figure_text.h"
#include "server/system/steady_time.h"

namespace syntropy {

class Progress {
 public:
  Progress();
  ~Progress() { clear(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  /// Shows "label  42% details", at most ten times a second. `total` 0: not known, no percentage.
  void show(std::string_view label, uint64_t done, uint64_t total, std::string_view details = {});
  /// Takes the line away, so that something else can be printed.
  void clear();
  bool is_enabled() const { return enabled_; }

 private:
  using Clock = std::chrono::steady_clock;
  const bool enabled_;
  Clock::time_point next_;
  bool shown_ = false;
};

/// From now on the first SIGINT or SIGTERM only makes has_stop_signal() true. A second one ends the
/// process.
void catch_stop_signals();
bool has_stop_signal();

}  // namespace syntropy

#include "tools/cli/progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>

namespace syntropy {
namespace {

constexpr auto kInterval = std::chrono::milliseconds(100);
constexpr char kBackAndErase[] = "\r\x1b[K";

}  // namespace

Progress::Progress() : enabled_(::isatty(STDERR_FILENO) == 1), next_(Clock::now()) {}

void Progress::show(std::string_view label, uint64_t done, uint64_t total,
                    std::string_view details) {
  if (!enabled_ || Clock::now() < next_) return;
  next_ = Clock::now() + kInterval;
  shown_ = true;
  std::string line = fmt::format("{}{}", kBackAndErase, label);
  if (total != 0) {
    // Totals are estimates at times; more than all is never done.
    const double percent =
        std::min(100.0, 100.0 * static_cast<double>(done) / static_cast<double>(total));
    line += fmt::format("  {:.0f}%", percent);
  }
  if (!details.empty()) line += fmt::format("  {}", details);
  std::fputs(line.c_str(), stderr);
  std::fflush(stderr);
}

void Progress::clear() {
  if (!shown_) return;
  shown_ = false;
  std::fputs(kBackAndErase, stderr);
  std::fflush(stderr);
}

namespace {

std::atomic<bool> stop_signal_came = false;

}  // namespace

void catch_stop_signals() {
  struct sigaction action {};
  action.sa_handler = [](int) { stop_signal_came = true; };
  action.sa_flags = SA_RESETHAND;
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

bool has_stop_signal() { return stop_signal_came; }

}  // namespace syntropy

#include "server/services/stats/latency.h"

#include <algorithm>
#include <utility>

namespace syntropy {

void LatencyMonitor::add(std::string_view event, uint64_t millis, uint64_t unix_time_s) {
  std::lock_guard lock(mutex_);
  auto at = events_.find(event);
  if (at == events_.end()) at = events_.emplace(std::string(event), LatencyHistory()).first;
  LatencyHistory& history = at->second;
  history.longest_ms = std::max(history.longest_ms, millis);
  if (!history.samples.empty() && history.samples.back().unix_time_s == unix_time_s) {
    LatencySample& second = history.samples.back();
    second.millis = std::max(second.millis, millis);
    return;
  }
  if (history.samples.size() == kMaxSamples) history.samples.erase(history.samples.begin());
  history.samples.push_back({unix_time_s, millis});
}

void LatencyMonitor::add_stall(std::string_view event, uint64_t millis) {
  const std::lock_guard lock(mutex_);
  uint64_t& longest_ms = stalls_[std::string(event)];
  longest_ms = std::max(longest_ms, millis);
}

LatencyCounts LatencyMonitor::write_waits() const {
  LatencyCounts counts{std::vector<uint64_t>(LatencyHistogram::kBuckets)};
  write_waits_.add_to(&counts.buckets);
  counts.total = counts.calls_up_to(LatencyHistogram::kBuckets);
  return counts;
}

std::map<std::string, uint64_t> LatencyMonitor::take_stalls() {
  const std::lock_guard lock(mutex_);
  return std::exchange(stalls_, {});
}

std::map<std::string, LatencyHistory, std::less<>> LatencyMonitor::all() const {
  std::lock_guard lock(mutex_);
  return events_;
}

LatencyHistory LatencyMonitor::history(std::string_view event) const {
  std::lock_guard lock(mutex_);
  const auto at = events_.find(event);
  return at == events_.end() ? LatencyHistory() : at->second;
}

bool LatencyMonitor::reset(std::string_view event) {
  std::lock_guard lock(mutex_);
  const auto at = events_.find(event);
  if (at == events_.end()) return false;
  events_.erase(at);
  return true;
}

size_t LatencyMonitor::reset_all() {
  std::lock_guard lock(mutex_);
  const size_t count = events_.size();
  events_.clear();
  return count;
}

}  // namespace syntropy

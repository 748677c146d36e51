#include "server/services/stats/hot_keys.h"

#include <algorithm>
#include <cassert>

namespace syntropy {
namespace {

using KeyCosts = std::unordered_map<std::string, uint64_t>;

HotKeys::Ranking dearest_keys(const KeyCosts& table, size_t count) {
  HotKeys::Ranking ranking(table.begin(), table.end());
  std::ranges::sort(ranking, [](const auto& a, const auto& b) {
    return a.second != b.second ? a.second > b.second : a.first < b.first;
  });
  ranking.resize(std::min(ranking.size(), count));
  return ranking;
}

void charge_key(std::string_view key, uint64_t cost, KeyCosts* table) {
  if (table->size() >= HotKeys::kMaxKeys) {
    const HotKeys::Ranking kept = dearest_keys(*table, HotKeys::kMaxKeys / 2);
    *table = KeyCosts(kept.begin(), kept.end());
  }
  (*table)[std::string(key.substr(0, HotKeys::kMaxKeyBytes))] += cost;
}

void add_cost(HotKeys::Cost cost, HotKeys::Cost* total) {
  total->nanos += cost.nanos;
  total->bytes += cost.bytes;
}

}  // namespace

bool HotKeys::start(const Options& options, uint64_t now_ms) {
  assert(options.sample_ratio != 0);
  const std::lock_guard lock(mutex_);
  end_if_due(now_ms);
  if (is_active()) return false;
  Report& report = report_.emplace(Report());
  report.options = options;
  report.started_ms = now_ms;
  cpu_at_start_ = process_cpu();
  nanos_.clear();
  bytes_.clear();
  is_active_ = true;
  return true;
}

void HotKeys::note_elapsed(uint64_t now_ms) {
  if (!report_ || !is_active()) return;
  const CpuSeconds cpu = process_cpu();
  report_->duration_ms = now_ms - std::min(now_ms, report_->started_ms);
  report_->cpu = {cpu.user - cpu_at_start_.user, cpu.system - cpu_at_start_.system};
}

void HotKeys::end(uint64_t now_ms) {
  note_elapsed(now_ms);
  is_active_ = false;
}

void HotKeys::end_if_due(uint64_t now_ms) {
  if (!report_ || report_->options.duration_ms == 0) return;
  const uint64_t due_ms = report_->started_ms + report_->options.duration_ms;
  if (now_ms >= due_ms) end(due_ms);
}

bool HotKeys::stop(uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  end_if_due(now_ms);
  const bool was_active = is_active();
  end(now_ms);
  return was_active;
}

bool HotKeys::reset(uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  end_if_due(now_ms);
  if (is_active()) return false;
  report_.reset();
  nanos_ = {};
  bytes_ = {};
  return true;
}

std::optional<HotKeys::Report> HotKeys::report(uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  end_if_due(now_ms);
  note_elapsed(now_ms);
  std::optional<Report> report = report_;
  if (!report) return report;
  report->is_active = is_active();
  report->by_nanos = dearest_keys(nanos_, report->options.count);
  report->by_bytes = dearest_keys(bytes_, report->options.count);
  return report;
}

void HotKeys::record(std::span<const std::string_view> keys, Cost cost, uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  end_if_due(now_ms);
  if (!report_ || !is_active()) return;
  const Options& options = report_->options;
  add_cost(cost, &report_->all);
  if (keys.empty() || (options.slots.any() && !options.slots[slot_of(keys.front())])) return;
  add_cost(cost, &report_->selected);
  if (!random_.one_in(options.sample_ratio)) return;
  add_cost(cost, &report_->sampled);
  for (const std::string_view key : keys) {
    if (options.by_time) charge_key(key, cost.nanos / keys.size(), &nanos_);
    if (options.by_bytes) charge_key(key, cost.bytes / keys.size(), &bytes_);
  }
}

}  // namespace syntropy

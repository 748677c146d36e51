#include "server/backup/archive_events.h"

#include <algorithm>

#include "server/services/health/deletion_watch.h"
#include "server/system/figure_text.h"

namespace syntropy {

ArchiveEvents::ArchiveEvents(const std::vector<ArchiveEvent>& earlier) {
  for (const ArchiveEvent& event : earlier) found_.push_back({event, {{0, event.time_ms}}, {}});
}

ArchiveEvents::Found& ArchiveEvents::find_or_add(size_t shard, ArchiveEvent::Kind kind,
                                                 uint64_t time_ms) {
  // The beginning of a mass deletion is known only roughly.
  const uint64_t near_ms = kind == ArchiveEvent::Kind::kFlush ? 5000 : DeletionWatch::kWindowMs;
  for (Found& found : found_) {
    const auto known = found.times_ms.find(shard);
    if (found.event.kind == kind && known != found.times_ms.end() && known->second == time_ms)
      return found;
  }
  for (Found& found : found_) {
    ArchiveEvent& event = found.event;
    const bool is_near = time_ms < event.time_ms + near_ms && event.time_ms < time_ms + near_ms;
    if (event.kind != kind || !is_near || !found.times_ms.emplace(shard, time_ms).second) continue;
    event.time_ms = std::min(event.time_ms, time_ms);
    return found;
  }
  const uint64_t number = found_.empty() ? 1 : found_.back().event.number + 1;
  if (found_.size() == kMaxEvents) found_.erase(found_.begin());
  return found_.emplace_back(Found{{number, kind, time_ms, {}}, {{shard, time_ms}}, {}});
}

void ArchiveEvents::note_items(size_t shard, std::span<const BackupItem> items) {
  std::string& numbers = databases_[shard];
  uint64_t time_ms = 0;
  std::vector<uint16_t> flushed;  // by this commit
  for (const BackupItem& item : items) {
    if (item.kind == BackupItem::Kind::kDatabases) numbers = item.value;
    if (item.kind == BackupItem::Kind::kTime) {
      time_ms = item.number;
      flushed.clear();
    }
    if (item.kind != BackupItem::Kind::kFlush) continue;
    const size_t at = load_le<uint16_t>(item.key.data()) * sizeof(uint16_t);
    if (at >= numbers.size()) continue;
    flushed.push_back(load_le<uint16_t>(&numbers[at]));
    find_or_add(shard, ArchiveEvent::Kind::kFlush, time_ms).event.text = flush_name(flushed);
  }
}

void ArchiveEvents::note_mass_deletion(size_t shard, uint64_t before_ms, uint64_t keys) {
  Found& found = find_or_add(shard, ArchiveEvent::Kind::kMassDeletion, before_ms + 1);
  found.keys[shard] = keys;
  uint64_t total = 0;
  for (const auto& [index, count] : found.keys) total += count;
  found.event.text = "deletion of " + with_separators(total) + " keys";
}

std::vector<ArchiveEvent> ArchiveEvents::events() const {
  std::vector<ArchiveEvent> events;
  events.reserve(found_.size());
  for (const Found& found : found_) events.push_back(found.event);
  return events;
}

}  // namespace syntropy

#include "server/services/access/denial_log.h"

#include <algorithm>

namespace syntropy {

void DenialLog::add(Entry entry, size_t most_entries) {
  constexpr uint64_t kRepeatMs = 60'000;
  constexpr ptrdiff_t kSearched = 10;
  for (std::string* text : {&entry.object, &entry.user, &entry.client})
    *text = text->substr(0, kMostTextBytes);
  const std::lock_guard lock(mutex_);
  const auto end = entries_.begin() + std::min(kSearched, std::ssize(entries_));
  const auto same = std::find_if(entries_.begin(), end, [&](const Entry& old) {
    return old.reason == entry.reason && old.context == entry.context &&
           old.object == entry.object && old.user == entry.user &&
           entry.at_ms <= old.at_ms + kRepeatMs;
  });
  ++totals_[entry.reason];
  entry.id = same != end ? same->id : next_id_++;
  entry.created_ms = same != end ? same->created_ms : entry.at_ms;
  if (same != end) {
    entry.count += same->count;
    entries_.erase(same);
  }
  entries_.push_front(std::move(entry));
  entries_.resize(std::min(entries_.size(), most_entries));
}

std::vector<DenialLog::Entry> DenialLog::newest(size_t count) const {
  const std::lock_guard lock(mutex_);
  return {entries_.begin(),
          entries_.begin() + static_cast<ptrdiff_t>(std::min(count, entries_.size()))};
}

uint64_t DenialLog::total(Denial::Reason reason) const {
  const std::lock_guard lock(mutex_);
  return totals_.contains(reason) ? totals_.at(reason) : 0;
}

void DenialLog::reset_totals() {
  const std::lock_guard lock(mutex_);
  totals_.clear();
}

void DenialLog::clear() {
  const std::lock_guard lock(mutex_);
  entries_.clear();
}

}  // namespace syntropy

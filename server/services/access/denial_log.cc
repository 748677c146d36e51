#include "server/services/access/denial_log.h"

#include <algorithm>

namespace syntropy {
namespace {

// Puts the entry in front. If it repeats a recent one, it takes over that one's count, id and creation, and
// the result is true.
bool put_in_front(DenialLog::Entry entry, size_t most_entries,
                  std::deque<DenialLog::Entry>* entries) {
  constexpr uint64_t kRepeatMs = 60'000;
  constexpr ptrdiff_t kSearched = 10;
  const auto end = entries->begin() + std::min(kSearched, std::ssize(*entries));
  const auto same = std::find_if(entries->begin(), end, [&](const DenialLog::Entry& old) {
    return old.reason == entry.reason && old.context == entry.context &&
           old.object == entry.object && old.user == entry.user &&
           entry.at_ms <= old.at_ms + kRepeatMs;
  });
  const bool repeats = same != end;
  if (repeats) {
    entry.id = same->id;
    entry.created_ms = same->created_ms;
    entry.count += same->count;
    entries->erase(same);
  }
  entries->push_front(std::move(entry));
  entries->resize(std::min(entries->size(), most_entries));
  return repeats;
}

}  // namespace

void DenialLog::add(Entry entry, size_t most_entries) {
  for (std::string* text : {&entry.object, &entry.user, &entry.client})
    *text = text->substr(0, kMostTextBytes);
  const std::lock_guard lock(mutex_);
  totals_[entry.reason] += entry.count;
  entry.id = next_id_;
  entry.created_ms = entry.at_ms;
  put_in_front(entry, kMaxSharedEntries, &unsent_);
  if (!put_in_front(std::move(entry), most_entries, &entries_)) ++next_id_;
  has_unsent_ = true;
  ++generation_;
}

std::vector<DenialLog::Entry> DenialLog::take_unsent() {
  const std::lock_guard lock(mutex_);
  std::vector<Entry> entries(unsent_.rbegin(), unsent_.rend());
  unsent_.clear();
  has_unsent_ = false;
  return entries;
}

void DenialLog::replace(const std::vector<Entry>& entries) {
  const std::lock_guard lock(mutex_);
  entries_.assign(entries.begin(), entries.end());
  for (const Entry& entry : entries) next_id_ = std::max(next_id_, entry.id + 1);
  ++generation_;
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
  ++generation_;
}

}  // namespace syntropy

#include "server/services/scripts/script_cache.h"

namespace syntropy {
namespace {

size_t bytes_of(const Script& script) {
  constexpr size_t kOverheadBytes = 512;  // here and in an interpreter
  return script.code.size() + kOverheadBytes;
}

}  // namespace

std::shared_ptr<const Script> ScriptCache::find(const ScriptSha& sha) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(text_of(sha));
  if (found == entries_.end()) return nullptr;
  if (!found->second.pinned) unpinned_.splice(unpinned_.end(), unpinned_, found->second.at);
  return *found->second.at;
}

bool ScriptCache::add(const std::shared_ptr<const Script>& script, bool pinned,
                      size_t capacity_bytes) {
  const std::lock_guard lock(mutex_);
  const size_t bytes = bytes_of(*script);
  auto found = entries_.find(text_of(script->sha));
  if (found == entries_.end()) {
    if (pinned_bytes_ + bytes > capacity_bytes) return false;
    for (; bytes_ + bytes > capacity_bytes; unpinned_.pop_front()) {
      bytes_ -= bytes_of(*unpinned_.front());
      entries_.erase(text_of(unpinned_.front()->sha));
      ++evicted_;
    }
    const Entry entry{unpinned_.insert(unpinned_.end(), script), false, ++serial_};
    found = entries_.emplace(text_of(script->sha), entry).first;
    bytes_ += bytes;
    if ((script->flags & kScriptUndeclared) == 0) has_flags_ = true;
  }
  if (pinned && !found->second.pinned) {
    found->second.pinned = true;
    found->second.serial = ++serial_;
    pinned_.splice(pinned_.end(), unpinned_, found->second.at);
    pinned_bytes_ += bytes;
  }
  return true;
}

std::vector<ScriptCache::Added> ScriptCache::added_after(uint64_t serial) const {
  const std::lock_guard lock(mutex_);
  std::vector<Added> added;
  if (serial == serial_) return added;
  for (const auto& [sha, entry] : entries_) {
    if (entry.serial > serial) added.push_back({*entry.at, entry.pinned, entry.serial});
  }
  return added;
}

void ScriptCache::clear() {
  const std::lock_guard lock(mutex_);
  entries_.clear();
  pinned_.clear();
  unpinned_.clear();
  bytes_ = pinned_bytes_ = 0;
  has_flags_ = false;
}

ScriptCache::Figures ScriptCache::figures() const {
  const std::lock_guard lock(mutex_);
  return {entries_.size(), bytes_, evicted_};
}

}  // namespace syntropy

#include "server/services/scripts/script_cache.h"

#include <cassert>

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
  Entry& entry = found->second;
  if (entry.pinned) return *entry.at;
  unpinned_.splice(unpinned_.end(), unpinned_, entry.at);
  // The other nodes have got the newer scripts too, so this one is halfway out of their caches.
  if (added_ - entry.added_before >= kMaxUnpinned / 2) {
    entry.serial = ++serial_;
    entry.added_before = added_;
  }
  return *entry.at;
}

std::shared_ptr<const Script> ScriptCache::peek(const ScriptSha& sha) const {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(text_of(sha));
  return found == entries_.end() ? nullptr : *found->second.at;
}

bool ScriptCache::add(const std::shared_ptr<const Script>& script, bool pinned,
                      size_t capacity_bytes) {
  const std::lock_guard lock(mutex_);
  const size_t bytes = bytes_of(*script);
  auto found = entries_.find(text_of(script->sha));
  if (found == entries_.end()) {
    if (pinned_bytes_ + bytes > capacity_bytes) return false;
    const auto is_full = [&] {
      return bytes_ + bytes > capacity_bytes || (!pinned && unpinned_.size() >= kMaxUnpinned);
    };
    for (; is_full(); unpinned_.pop_front()) {
      bytes_ -= bytes_of(*unpinned_.front());
      entries_.erase(text_of(unpinned_.front()->sha));
      ++evicted_;
    }
    const Entry entry{unpinned_.insert(unpinned_.end(), script), false, ++serial_, ++added_};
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
  for (const Scripts* const scripts : {&pinned_, &unpinned_}) {
    for (const std::shared_ptr<const Script>& script : *scripts) {
      const Entry& entry = entries_.at(text_of(script->sha));
      if (entry.serial > serial) added.push_back({script, entry.pinned, entry.serial});
    }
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

void ScriptCache::reset_stats() {
  const std::lock_guard lock(mutex_);
  evicted_ = 0;
}

}  // namespace syntropy

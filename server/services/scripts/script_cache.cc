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
    const Entry entry{unpinned_.insert(unpinned_.end(), script), false};
    found = entries_.emplace(text_of(script->sha), entry).first;
    bytes_ += bytes;
    if ((script->flags & kScriptUndeclared) == 0) has_flags_ = true;
  }
  if (pinned && !found->second.pinned) {
    found->second.pinned = true;
    pinned_.splice(pinned_.end(), unpinned_, found->second.at);
    pinned_bytes_ += bytes;
  }
  return true;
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

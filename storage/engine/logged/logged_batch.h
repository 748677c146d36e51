// LoggedBatch: the EngineBatch of a LoggedEngine. It keeps the blocks that it is given, and copies nothing else.
//
// Thread safety: one thread at a time.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

class LoggedBatch final : public EngineBatch {
 public:
  void put(std::string_view key, std::string_view value) override { add(key, value, false); }
  void erase(std::string_view key) override { add(key, {}, true); }
  void put_block(const RowRef& block, PriorValue prior) override { add({block, false, prior}); }
  void erase_block(const RowRef& block, PriorValue prior) override { add({block, true, prior}); }
  void replace_block(BlockChange* change, PriorValue prior) override {
    bytes_ += change->current->key().size() + change->current->value_bytes();
    changes_.push_back({.block = {}, .prior = prior, .replacement = change});
  }
  void attach(AttachmentTag tag, Attacher attacher) override {
    attachers_.emplace_back(tag, std::move(attacher));
  }
  void set_time_ms(uint64_t time_ms) override { time_ms_ = time_ms; }
  size_t changes() const override { return changes_.size(); }
  uint64_t log_end() const override { return log_end_; }
  void clear() override {
    constexpr size_t kMaxKeptChanges = size_t{1} << 15;
    changes_.clear();
    if (changes_.capacity() > kMaxKeptChanges) changes_.shrink_to_fit();
    bytes_ = 0;
    is_too_large_ = false;
    names_engine_record_ = false;
    attachers_.clear();
    time_ms_ = log_end_ = 0;
  }
  bool empty() const override { return changes_.empty() && !is_too_large_; }
  size_t bytes() const override { return bytes_; }

  std::span<DirtyChange> dirty_changes() { return changes_; }
  const std::vector<std::pair<AttachmentTag, Attacher>>& attachers() const { return attachers_; }
  /// 0: it was not set.
  uint64_t time_ms() const { return time_ms_; }
  void set_log_end(uint64_t offset) { log_end_ = offset; }
  bool is_too_large() const { return is_too_large_; }
  /// Whether put() or erase() has named a key for which is_engine_record() holds.
  bool names_engine_record() const { return names_engine_record_; }

  /// Replaces `*out` by the changes, which DirtySet::stage() has passed. The active table had `keys` before.
  void describe(size_t keys, std::vector<CommitChange>* out) const {
    out->clear();
    for (const DirtyChange& change : changes_) {
      if (change.replacement != nullptr) {
        const RowBlock& base = *change.replacement->base.get();
        out->push_back({.key = base.key(), .number = base.log_number()});
        continue;
      }
      const bool is_first = change.entry->number == keys;
      keys += is_first ? 1 : 0;
      out->push_back({change.entry->key(), change.entry->number, is_first, change.erases});
    }
  }

 private:
  void add(std::string_view key, std::string_view value, bool erases) {
    is_too_large_ = is_too_large_ || key.size() > UINT32_MAX || value.size() > UINT32_MAX;
    if (is_too_large_) return;
    names_engine_record_ = names_engine_record_ || is_engine_record(key);
    add({RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value), erases});
  }
  void add(DirtyChange change) {
    bytes_ += change.block->key().size() + change.block->value().size();
    changes_.push_back(std::move(change));
  }

  std::vector<DirtyChange> changes_;
  std::vector<std::pair<AttachmentTag, Attacher>> attachers_;
  uint64_t time_ms_ = 0;
  uint64_t log_end_ = 0;
  size_t bytes_ = 0;
  bool is_too_large_ = false;
  bool names_engine_record_ = false;
};

}  // namespace syntropy

#include "storage/engine/logged/dirty_iterator.h"

#include <algorithm>
#include <utility>

namespace syntropy {

DirtyIterator::DirtyIterator(std::shared_ptr<const DirtySet::View> view,
                             std::unique_ptr<EngineIterator> stored, std::string lower,
                             std::string upper)
    : view_(std::move(view)),
      stored_(std::move(stored)),
      lower_(std::move(lower)),
      upper_(std::move(upper)) {
  for (size_t layer = 0; layer < view_->tables().size(); ++layer) {
    cursor_.add(view_->tables()[layer]->runs(lower_, upper_), layer);
  }
}

void DirtyIterator::seek(std::string_view key) {
  // `key` may point into the current row, so the cursor goes first and the row is released last.
  cursor_.seek(std::max<std::string_view>(key, lower_));
  end_ = upper_;
  stored_->seek(key);
  take_first_dirty();
  settle();
}

void DirtyIterator::seek_before(std::string_view key, std::string_view end) {
  cursor_.seek(std::max<std::string_view>(key, lower_));
  end_ = upper_.empty() ? end : std::min<std::string_view>(end, upper_);
  stored_->seek_before(key, end_);
  take_first_dirty();
  settle();
}

void DirtyIterator::next() {
  if (source_ == Source::kStored) {
    stored_->next();
  } else {
    take_next_dirty();
  }
  settle();
}

std::string_view DirtyIterator::key() const {
  return source_ == Source::kStored ? stored_->key() : dirty_->key();
}

std::string_view DirtyIterator::value() const {
  if (source_ == Source::kStored) return stored_->value();
  return source_ == Source::kDirty ? dirty_row_->value() : chained_;
}

void DirtyIterator::take_first_dirty() {
  ahead_.clear();
  taken_ = 0;
  dirty_ = nullptr;
  take_next_dirty();
}

void DirtyIterator::take_next_dirty() {
  const DirtyEntry* const last = std::exchange(dirty_, nullptr);
  while (dirty_ == nullptr && (taken_ < ahead_.size() || read_ahead())) {
    DirtyRead& read = ahead_[taken_++];
    // An older table may have the last key too.
    if (!read.value || (last != nullptr && read.entry->key() == last->key())) continue;
    dirty_ = read.entry;
    dirty_row_ = *std::move(read.value);
    is_chain_ = read.is_chain;
  }
}

// Reads twice as many entries as the last time, so a short walk reads few in vain. False: none is left.
bool DirtyIterator::read_ahead() {
  constexpr size_t kMaxReadAhead = 32;
  const size_t wanted = std::clamp<size_t>(2 * ahead_.size(), 1, kMaxReadAhead);
  ahead_.clear();
  taken_ = 0;
  for (; ahead_.size() < wanted && cursor_.valid(); cursor_.next()) {
    if (!end_.empty() && cursor_.entry().key() >= end_) break;
    ahead_.push_back({&cursor_.entry(), cursor_.layer()});
  }
  view_->read(ahead_);
  return !ahead_.empty();
}

// Chooses the lower key of both sides. An error of the tables ends the walk, or keys would be missing.
void DirtyIterator::settle() {
  while (stored_->valid() || stored_->status().ok()) {
    if (dirty_ == nullptr) {
      const bool has_more = stored_->valid() && (end_.empty() || stored_->key() < end_);
      source_ = has_more ? Source::kStored : Source::kNone;
      return;
    }
    const int order = stored_->valid() ? stored_->key().compare(dirty_->key()) : 1;
    if (order < 0) {
      source_ = Source::kStored;
      return;
    }
    const bool is_there = is_chain_ ? resolve_chains(order == 0) : static_cast<bool>(dirty_row_);
    if (order == 0) stored_->next();
    if (is_there) {
      source_ = is_chain_ ? Source::kChained : Source::kDirty;
      return;
    }
    take_next_dirty();
  }
  source_ = Source::kNone;
}

// `is_stored`: stored_ is at the dirty key. False: there is no value below the key's chains.
bool DirtyIterator::resolve_chains(bool is_stored) {
  const DirtyValue dirty = view_->find(dirty_->key());
  if (dirty.row ? !*dirty.row : !is_stored) return false;
  chained_.assign(dirty.row ? (*dirty.row)->value() : stored_->value());
  dirty.apply_chains(&chained_);
  return true;
}

}  // namespace syntropy

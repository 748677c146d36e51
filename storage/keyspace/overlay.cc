#include "storage/keyspace/overlay.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/base/prefetch.h"

namespace syntropy {
namespace {

constexpr size_t kInitialSlots = 128;

bool splices_base(const RowRef& row, const Overlay::Entry& entry) {
  return row && row->is_partial() && row->spliced_block() == entry.base.get();
}

}  // namespace

// The slot that holds the row, or the free one where it belongs. An undone entry keeps its slot
// (its key is that of its base-less current row, which undo keeps in `base` or drops with the
// entry), so it is matched by what it still holds.
size_t Overlay::slot_of(uint64_t hash, std::string_view row_key) const {
  const size_t mask = table_.size() - 1;
  size_t slot = hash & mask;
  for (; table_[slot].entry != 0; slot = (slot + 1) & mask) {
    if (table_[slot].hash != static_cast<uint32_t>(hash)) continue;
    const Entry& entry = entries_[table_[slot].entry - 1];
    const RowRef& row = entry.current ? entry.current : entry.base;
    if (row && equal_short(row->key(), row_key)) break;
  }
  return slot;
}

Overlay::Entry* Overlay::find(uint64_t hash, std::string_view row_key) {
  if (live_ == 0) return nullptr;
  const uint32_t index = table_[slot_of(hash, row_key)].entry;
  if (index == 0) return nullptr;
  Entry& entry = entries_[index - 1];
  if (!entry.current) return nullptr;
  make_whole(entry);
  return &entry;
}

const RowBlock* Overlay::find_partial(uint64_t hash, std::string_view row_key) const {
  const uint32_t index = partial_.empty() ? 0 : table_[slot_of(hash, row_key)].entry;
  if (index == 0) return nullptr;
  const Entry& entry = entries_[index - 1];
  return splices_base(entry.current, entry) ? entry.current.get() : nullptr;
}

void Overlay::make_whole(Entry& entry) {
  if (!entry.current || !entry.current->is_partial()) return;
  const RowRef partial = std::move(entry.current);
  uncount(partial);
  RowRef copy;
  if (partial->spliced_block()->value_bytes() >= RowBlock::kMinPartialBytes) {
    WorkingCopy& working = working_copy_of(entry);
    if (partial->spliced_block() == entry.base.get()) working.ranges.emplace();
    if (working.ranges && !working.ranges->add(partial->splices())) working.ranges.reset();
    copy = std::move(working.spliced);
  }
  if (copy) uncount(copy);
  if (copy && copy->has_one_reference() && copy->fits(*partial.get())) {
    copy->take_value_of(*partial.get());
    entry.current = std::move(copy);
  } else {
    entry.current = partial->make_whole();
  }
  bytes_ += entry.current->footprint();
}

void Overlay::make_whole() {
  for (const uint32_t number : partial_) {
    make_whole(entries_[number]);
    entries_[number].is_listed = false;
  }
  partial_.clear();
}

void Overlay::join_splices() {
  for (WorkingCopy& working : working_copies_) {
    Entry& entry = entries_[working.entry];
    if (working.spliced) make_whole(entry);
    if (!working.ranges) continue;
    const RowRef copy = entry.current;
    ChangedRanges::Buffer buffer;
    RowRef partial = entry.base->make_partial(working.ranges->splices_to(copy->value(), &buffer),
                                              {copy->memo(), copy->memo_room()});
    if (copy->was_checked()) partial->note_checked();
    working.ranges.reset();
    uncount(copy);
    set_current(entry, std::move(partial), entry.removed_up_to);
  }
}

Overlay::WorkingCopy& Overlay::working_copy_of(Entry& entry) {
  if (entry.working_copy == 0) {
    working_copies_.emplace_back().entry = number_of(entry);
    entry.working_copy = static_cast<uint32_t>(working_copies_.size());
  }
  return working_copies_[entry.working_copy - 1];
}

// The entry changes in another way than by a partial block.
void Overlay::forget_working_copy(const Entry& entry) {
  if (entry.working_copy == 0) return;
  WorkingCopy& working = working_copies_[entry.working_copy - 1];
  if (working.spliced) uncount(std::exchange(working.spliced, {}));
  working.ranges.reset();
}

void Overlay::set_current(Entry& entry, RowRef current, HlcStamp removed_up_to) {
  bytes_ += current->footprint();
  entry.current = std::move(current);
  entry.removed_up_to = removed_up_to;
  list_if_partial(entry);
}

void Overlay::list_if_partial(Entry& entry) {
  if (entry.current && entry.current->is_partial() && !std::exchange(entry.is_listed, true))
    partial_.push_back(number_of(entry));
}

Overlay::Entry& Overlay::set(Entry fresh, RowRef current, HlcStamp removed_up_to) {
  if (table_.size() < 2 * (entries_.size() + 1)) grow();
  const size_t slot = slot_of(current->hash(), current->key());
  if (table_[slot].entry == 0) {
    Entry& entry = entries_.emplace_back(std::move(fresh));
    table_[slot] = {static_cast<uint32_t>(current->hash()), static_cast<uint32_t>(entries_.size())};
    set_current(entry, std::move(current), removed_up_to);
    undo_.push_back({table_[slot].entry - 1, RowRef(), 0});
    entry.saved_at = undo_.size();
    ++live_;
    return entry;
  }
  const uint32_t index = table_[slot].entry - 1;
  if (index < tracked_) {
    set_again_.push_back(index);
    if (set_again_.size() > entries_.size()) stop_tracking();
  }
  Entry& entry = entries_[index];
  const bool stays_partial = splices_base(entry.current, entry) && splices_base(current, entry);
  if (!stays_partial) make_whole(entry);
  if (!stays_partial && entry.current && current->is_partial()) {
    assert(current->spliced_block() == entry.current.get());
    assert(entry.current->value_bytes() >= RowBlock::kMinPartialBytes);
    working_copy_of(entry).spliced = entry.current;
    bytes_ += entry.current->footprint();
  } else {
    forget_working_copy(entry);
  }
  if (!entry.current) {  // an undone entry comes to life again
    fresh.working_copy = entry.working_copy;
    fresh.is_listed = entry.is_listed;
    entry = std::move(fresh);
    ++live_;
    undo_.push_back({index, RowRef(), 0});
    entry.saved_at = undo_.size();
  } else if (is_saved(index)) {
    uncount(entry.current);
  } else {
    undo_.push_back({index, entry.current, entry.removed_up_to});
    entry.saved_at = undo_.size();
  }
  set_current(entry, std::move(current), removed_up_to);
  return entry;
}

void Overlay::patch(Entry& entry, size_t offset, std::string_view bytes) {
  const std::string_view value = entry.current->value();
  assert(bytes.size() <= kMostPatchBytes && offset + bytes.size() <= value.size());
  forget_working_copy(entry);
  if (!is_saved(number_of(entry))) {
    undo_.push_back({kPatch, entry.current, 0, static_cast<uint32_t>(offset),
                     static_cast<uint32_t>(bytes.size())});
    value.copy(undo_.back().bytes.data(), bytes.size(), offset);
  }
  bytes.copy(entry.current->draft() + offset, bytes.size());
}

// Whether undo_to() the last mark brings back what the row was then.
bool Overlay::is_saved(uint32_t index) const {
  const size_t at = entries_[index].saved_at;
  return at > marked_ && at <= undo_.size() && undo_[at - 1].entry == index;
}

void Overlay::undo_to(size_t mark) {
  marked_ = mark;
  if (undo_.size() > mark) stop_tracking();
  for (; undo_.size() > mark; undo_.pop_back()) {
    Undo& last = undo_.back();
    if (last.entry == kPatch) {
      std::copy_n(last.bytes.data(), last.size, last.previous->draft() + last.offset);
      continue;
    }
    Entry& entry = entries_[last.entry];
    uncount(entry.current);
    forget_working_copy(entry);
    if (!last.previous) --live_;
    entry.current = std::move(last.previous);
    entry.removed_up_to = last.previous_removed_up_to;
    list_if_partial(entry);
  }
}

void Overlay::forget_marks() {
  for (const Undo& undo : undo_) {
    if (undo.previous && undo.entry != kPatch) uncount(undo.previous);
  }
  undo_.clear();
  marked_ = 0;
}

void Overlay::prefetch() const {
  for (const Entry& entry : entries_) {
    prefetch_line(entry.base.get());
    prefetch_line(entry.current.get());
  }
}

const Overlay::KeyOrder& Overlay::by_key() {
  make_whole();
  for (; ordered_ < entries_.size(); ++ordered_) {
    const Entry& entry = entries_[ordered_];
    const RowRef& row = entry.current ? entry.current : entry.base;
    // An undone entry without a base is never used again. A later entry may have its key.
    if (row) by_key_.insert_or_assign(std::string(row->key()), static_cast<uint32_t>(ordered_));
  }
  return by_key_;
}

void Overlay::track_changes() {
  tracks_changes_ = true;
  tracked_ = entries_.size();
  set_again_.clear();
}

void Overlay::stop_tracking() {
  tracks_changes_ = false;
  tracked_ = 0;
}

void Overlay::clear() {
  stop_tracking();
  if (entries_.empty()) return;
  // After a large tick, the small ones that follow must not each clear its table.
  const bool is_sparse = table_.size() > std::max(kInitialSlots, 32 * entries_.size());
  entries_.clear();
  partial_.clear();
  working_copies_.clear();
  by_key_.clear();
  ordered_ = 0;
  undo_.clear();
  marked_ = 0;
  live_ = 0;
  bytes_ = 0;
  if (table_.size() > 128 * kInitialSlots) {
    table_ = std::vector<Slot>(kInitialSlots);
  } else {
    if (is_sparse) table_.resize(table_.size() / 2);
    std::fill(table_.begin(), table_.end(), Slot{});
  }
}

void Overlay::grow() {
  const std::vector<Slot> old =
      std::exchange(table_, std::vector<Slot>(std::max(kInitialSlots, table_.size() * 2)));
  const size_t mask = table_.size() - 1;
  for (const Slot& taken : old) {
    if (taken.entry == 0) continue;
    size_t slot = taken.hash & mask;
    while (table_[slot].entry != 0) slot = (slot + 1) & mask;
    table_[slot] = taken;
  }
}

}  // namespace syntropy

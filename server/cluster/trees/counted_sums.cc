#include "server/cluster/trees/counted_sums.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/cluster/trees/slot_marks.h"

namespace syntropy {

void CountedSums::reset(RecordSums sums) {
  sums_ = std::move(sums);
  counted_.clear();
  ++clears_;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) wanted_[slot] = tree().is_outgrown(slot);
}

void CountedSums::set_empty() {
  sums_ = {};
  wanted_.reset();
}

void CountedSums::note_changes(std::span<const RowMark> marks, std::vector<RowMark>* watched) {
  for (const RowMark& mark : marks) {
    if (is_index_mark(mark)) continue;  // an empty mark is one too
    const uint16_t slot = slot_of_mark(mark);
    if (!is_changed_[slot]) changed_.push_back(slot);
    is_changed_.set(slot);
    if (watched_ && slot >= watched_->first && slot <= watched_->last) watched->push_back(mark);
  }
}

void CountedSums::add(std::span<const RowMark> marks) {
  sums_.add(marks);
  note_changes(marks, &watched_added_);
}

void CountedSums::remove(std::span<const RowMark> marks) {
  sums_.remove(marks);
  note_changes(marks, &watched_removed_);
}

// Only at the end, because a slot's count of rows may be anything while marks are removed and added.
void CountedSums::note_wanted_slots() {
  for (const uint16_t slot : changed_) {
    is_changed_.reset(slot);
    if (shrinks_at_once_ ? tree().wants_rebuild(slot) : tree().is_outgrown(slot)) wanted_.set(slot);
  }
  changed_.clear();
}

void CountedSums::take_in(const PendingSegments::Taken& taken) {
  if (taken.clears) reset({});
  for (auto at = counted_.begin(); at != counted_.end();) {
    const auto& [id, counted] = *at;
    if (std::ranges::contains(taken.pending, id, &PendingSegments::News::id)) {
      ++at;
      continue;
    }
    add(counted.removed);
    remove(counted.added);
    remove(counted.owed);
    at = counted_.erase(at);
  }
  for (const std::shared_ptr<const TreeChanges>& changes : taken.finished) {
    remove(changes->removed);
    add(changes->added);
  }
}

// False: the segment has been written back or truncated since its news were taken.
bool CountedSums::count_news(const PendingSegments::News& news, CaughtUp* caught_up) {
  // What a record costs beside its value, as the bytes that are hashed in that time.
  constexpr uint64_t kBytesPerRecord = 2048;
  Counted& counted = counted_[news.id];
  remove(news.removed);
  add(news.added);
  counted.removed.append_range(news.removed);
  counted.added.append_range(news.added);

  std::vector<RowMark> before;
  std::vector<RowMark> after;
  std::vector<uint32_t> unread;
  std::vector<uint16_t> unread_slots;
  std::string key;
  std::optional<std::string> value;
  bool is_pending = true;
  for (const PendingSegments::ChangedRecord& record : news.records) {
    if (record.number >= counted.owed.size()) counted.owed.resize(size_t{record.number} + 1);
    RowMark& mark = counted.owed[record.number];
    before.push_back(std::exchange(mark, {}));
    if (!record.is_owed) continue;
    // A commit may have changed the value again. The record is then among the next news.
    const Status read = log_->read_dirty(news.offset, record.number, &key, &value);
    if (read.is(StatusCode::kNotFound)) {
      pending_.put_back(news.id, record.number);
      is_pending = false;
    } else if (!read.ok()) {
      unread.push_back(record.number);
      unread_slots.push_back(record.slot);
      caught_up->failure = read;
    } else if (value && has_mark(key)) {
      mark = after.emplace_back(mark_record(key, *value));
      caught_up->hashed_bytes += kBytesPerRecord + value->size();
    }
  }
  const std::vector<RowMark> recovered = recover_(news.offset, unread);
  for (size_t i = 0; i < unread.size(); ++i) {
    counted.owed[unread[i]] = after.emplace_back(recovered[i]);
    if (recovered[i].element != 0) continue;
    pending_.put_back(news.id, unread[i]);
    caught_up->unreadable.set(unread_slots[i]);
  }
  remove(before);
  add(after);
  return is_pending;
}

CountedSums::CaughtUp CountedSums::catch_up(const SlotRange& slots) {
  // Before and after: a commit that clears the trees meanwhile leaves no slot stale, and the sums as they are.
  CaughtUp caught_up{.wrong = pending_.stale()};
  while (true) {
    const PendingSegments::Taken taken = pending_.take(PendingSegments::Scope::kAll, slots);
    take_in(taken);
    bool is_whole = true;
    for (const PendingSegments::News& news : taken.pending)
      is_whole = count_news(news, &caught_up) && is_whole;
    // Stale slots count rows that mean nothing, so the two numbers may have drifted apart.
    if (is_whole && slots == kAllTreeSlots)
      pending_.correct_rows(static_cast<int64_t>(tree().rows() - taken.rows));
    // A segment is finished before the engine lets go of it. One that is being truncated is void anyway.
    if (is_whole || pending_.stats().finished == 0) break;
  }
  note_wanted_slots();
  caught_up.wrong |= pending_.stale() | caught_up.unreadable;
  return caught_up;
}

void CountedSums::add_finished() {
  take_in(pending_.take(PendingSegments::Scope::kFinished));
  note_wanted_slots();
}

StoredTree CountedSums::at_checkpoint() {
  PendingSegments::Taken taken = pending_.take(PendingSegments::Scope::kCheckpoint);
  take_in(taken);
  note_wanted_slots();
  tree().sum_up();
  StoredTree stored{taken.checkpoint,
                    *std::move(taken.totals),
                    {std::make_unique<Tree>(tree()), sums_.index_sums}};
  for (const auto& [id, counted] : counted_) {
    stored.sums.add(counted.removed);
    stored.sums.remove(counted.added);
    stored.sums.remove(counted.owed);
  }
  return stored;
}

// The levels above the leaves have a third as many nodes.
uint64_t CountedSums::count_bytes() const {
  uint64_t leaves = kSlotCount;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (const unsigned depth = sums_.tree->depth(slot); depth != 0) leaves += nodes_of_level(depth);
  }
  return leaves * sizeof(Summary) * 4 / 3;
}

// --- rebuilding slots ----------------------------------------------------------------------------

void CountedSums::note_shrunk_slots() {
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (tree().wants_rebuild(slot)) wanted_.set(slot);
  }
}

void CountedSums::watch(std::optional<SlotRange> range) {
  watched_ = range;
  watched_removed_ = std::vector<RowMark>();
  watched_added_ = std::vector<RowMark>();
}

void CountedSums::move_watched(std::span<SlotSums> slots) {
  const uint16_t first = watched_->first;
  for (const RowMark& mark : watched_removed_) slots[slot_of_mark(mark) - first].remove(mark);
  for (const RowMark& mark : watched_added_) slots[slot_of_mark(mark) - first].add(mark);
  watched_removed_.clear();
  watched_added_.clear();
}

void CountedSums::replace_slot(uint16_t slot, SlotSums& leaves, uint64_t index_difference) {
  const uint64_t rows = tree().rows();
  leaves.put_into(tree(), slot);
  pending_.correct_rows(static_cast<int64_t>(tree().rows() - rows));
  sums_.index_sums[slot] ^= index_difference;
  wanted_[slot] = tree().is_outgrown(slot);
}

}  // namespace syntropy

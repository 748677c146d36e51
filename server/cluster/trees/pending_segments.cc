#include "server/cluster/trees/pending_segments.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/cluster/trees/slot_marks.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

int64_t rows_among(std::span<const RowMark> marks) {
  return std::ranges::count_if(marks, [](const RowMark& mark) { return !is_index_mark(mark); });
}

void subtract_keys(const TreeChanges& changes, std::vector<int64_t>* keys) {
  for (size_t slot = 0; slot < changes.keys.size(); ++slot) (*keys)[slot] -= changes.keys[slot];
}

bool is_among(const SlotRange& slots, uint16_t slot) {
  return slot >= slots.first && slot <= slots.last;
}

// The first `*taken` marks are taken. Those of the slots join them, and are returned.
std::vector<RowMark> take_marks(std::span<RowMark> marks, const SlotRange& slots, size_t* taken) {
  const size_t first = *taken;
  for (RowMark& mark : marks.subspan(first)) {
    if (is_among(slots, slot_of_mark(mark))) std::swap(mark, marks[(*taken)++]);
  }
  return {std::from_range, marks.subspan(first, *taken - first)};
}

}  // namespace

void PendingSegments::reset(const LogPoint& checkpoint, TreeTotals totals, uint64_t rows) {
  const std::lock_guard lock(mutex_);
  checkpoint_ = checkpoint;
  dead_rows_at_checkpoint_ = totals.dead_rows;
  segments_.clear();
  finished_.clear();
  end_ = checkpoint.offset;
  totals_ = std::move(totals);
  rows_ = static_cast<int64_t>(rows);
  clears_ = has_rewound_ = false;
  is_rebuild_spoiled_ = true;
}

// --- commits -------------------------------------------------------------------------------------

void PendingSegments::attach(const RowChanges& rows, bool dead_rows,
                             std::span<const CommitChange> changes, std::string* out) const {
  const std::lock_guard lock(mutex_);
  std::span<const Record> records;
  if (!segments_.empty()) records = segments_.back().records;
  const auto is_owed = [&records](uint32_t number) {
    return number < records.size() && records[number].is_owed;
  };
  encode_commit_marks(rows, dead_rows, changes, is_owed, out);
}

PendingSegments::Segment& PendingSegments::last_segment() {
  if (!segments_.empty()) return segments_.back();
  return segments_.emplace_back(Segment{
      .id = ++last_id_, .offset = end_, .end = end_, .changes = {.dead_rows = totals_.dead_rows}});
}

PendingSegments::Segment& PendingSegments::segment_of(const AppliedCommit& commit) {
  if (segments_.empty() || segments_.back().offset != commit.segment) {
    segments_.push_back(
        {.id = ++last_id_, .offset = commit.segment, .changes = {.dead_rows = totals_.dead_rows}});
  }
  return segments_.back();
}

void PendingSegments::apply(const AppliedCommit& commit) {
  constexpr size_t kMaxKeptRecords = size_t{1} << 15;
  const std::lock_guard lock(mutex_);
  Segment& segment = segment_of(commit);
  // A start lacks the commits that a restart of the log repeats, or those that it has written back unasked.
  const bool has_gap = commit.offset != end_;
  if (has_gap || segment.is_superseded) make_all_stale(segment);
  end_ = segment.end = commit.end;
  // The segment before has all that such a commit repeats.
  if (commit.is_restart) return;
  const std::optional<std::string_view> bytes =
      find_attachment(commit.attachments, AttachmentTag::kTrees);
  if (bytes && decoded_.decode(*bytes, commit.changes)) {
    apply_marks(segment, decoded_);
  } else {
    if (bytes) make_all_stale(segment);
    apply_unmarked(segment, commit.changes);
  }
  if (decoded_.records.capacity() + decoded_.dropped.capacity() > kMaxKeptRecords) decoded_ = {};
}

void PendingSegments::apply_unlogged(const CommitMarks& marks) {
  assert(marks.records.empty());
  const std::lock_guard lock(mutex_);
  apply_marks(last_segment(), marks);
}

void PendingSegments::apply_marks(Segment& segment, const CommitMarks& marks) {
  TreeChanges& changes = segment.changes;
  const bool covers_others = std::exchange(totals_.dead_rows, marks.dead_rows) != marks.dead_rows;
  changes.dead_rows = marks.dead_rows;
  if (covers_others || marks.killed == KilledRows::kSome) make_all_stale(segment);
  if (marks.killed == KilledRows::kAll) clear(segment);
  for (const CommitMarks::Record& record : marks.records) apply_record(segment, record);
  changes.removed.append_range(marks.dropped);
  changes.added.append_range(marks.kept);
  count_rows(segment, rows_among(marks.kept) - rows_among(marks.dropped));
  note_databases(segment, marks.databases);
  if (!marks.keys.empty()) changes.keys.resize(kSlotCount);
  for (const auto& [slot, delta] : marks.keys) {
    totals_.keys[slot] += delta;
    changes.keys[slot] = static_cast<int32_t>(changes.keys[slot] + delta);
  }
  changes_ += marks.records.size() + marks.dropped.size() + marks.kept.size();
}

void PendingSegments::apply_record(Segment& segment, const CommitMarks::Record& change) {
  const std::string_view key = change.change->key;
  const uint32_t number = change.change->number;
  if (number >= segment.records.size()) segment.records.resize(size_t{number} + 1);
  Record& record = segment.records[number];
  record.slot = slot_of_record(key);
  const bool was_owed = std::exchange(record.is_owed, change.is_covered);
  const bool carries_mark = change.replaced.element != 0;
  if (carries_mark)
    (was_owed ? segment.changes.added : segment.changes.removed).push_back(change.replaced);
  if (change.is_unknown) make_stale(segment, record.slot);
  if (was_owed || record.is_owed) mark_untaken(segment, number);
  if (!is_row_key(key)) return;
  const bool was_covered = was_owed != carries_mark;
  count_rows(segment, int64_t{record.is_owed} - int64_t{was_covered});
  if (record.is_owed) note_databases(segment, area_bit(key));
}

// Its writer kept no trees, or wrote past the keyspace. So nobody knows what the records were before.
void PendingSegments::apply_unmarked(Segment& segment, std::span<const CommitChange> changes) {
  static const std::string kFlushRecords = flush_records_begin();
  for (const CommitChange& change : changes) {
    if (has_mark(change.key)) {
      apply_record(segment, {.change = &change, .is_unknown = true});
    } else if (const std::optional<ExpiryKeyView> expiry = decode_expiry_key(change.key)) {
      // A drained expiry changes no row.
      if (has_mark(expiry->row_key)) make_stale(segment, slot_of_record(expiry->row_key));
    } else if (change.key.starts_with(kFlushRecords)) {
      make_all_stale(segment);
    }
  }
}

void PendingSegments::mark_untaken(Segment& segment, uint32_t number) {
  if (!std::exchange(segment.records[number].is_untaken, true)) segment.untaken.push_back(number);
}

void PendingSegments::note_databases(Segment& segment, uint64_t databases) {
  segment.changes.databases |= databases;
  totals_.databases |= databases;
}

void PendingSegments::count_rows(Segment& segment, int64_t more) {
  segment.rows += more;
  rows_ += more;
}

void PendingSegments::make_stale(Segment& segment, uint16_t slot) {
  segment.changes.stale.set(slot);
  totals_.stale.set(slot);
  if (rebuilding_ && is_among(*rebuilding_, slot)) is_rebuild_spoiled_ = true;
}

void PendingSegments::make_stale(const TreeSlots& slots) {
  totals_.stale |= slots;
  if (!rebuilding_) return;
  for (size_t slot = rebuilding_->first; slot <= rebuilding_->last; ++slot)
    is_rebuild_spoiled_ = is_rebuild_spoiled_ || slots[slot];
}

void PendingSegments::make_all_stale(Segment& segment) { make_stale(segment.changes.stale.set()); }

// The segments before keep their changes, because the journal needs them if this commit is lost.
void PendingSegments::clear(Segment& segment) {
  for (Segment& earlier : segments_) earlier.is_superseded = true;
  segment = {.id = ++last_id_,
             .offset = segment.offset,
             .end = segment.end,
             .changes = {.clears = true, .dead_rows = totals_.dead_rows}};
  totals_ = {.dead_rows = totals_.dead_rows, .databases = totals_.databases};
  clear_sums();
}

void PendingSegments::clear_sums() {
  finished_.clear();
  rows_ = 0;
  clears_ = true;
  is_rebuild_spoiled_ = true;
}

void PendingSegments::rewind(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  bool has_cleared = false;
  for (; !segments_.empty() && segments_.back().offset >= offset; segments_.pop_back()) {
    const Segment& segment = segments_.back();
    has_cleared = has_cleared || segment.changes.clears;
    rows_ -= segment.rows;
    subtract_keys(segment.changes, &totals_.keys);
    // Such a slot may have been rebuilt since, with changes that can't be taken back.
    make_stale(segment.changes.stale);
  }
  if (has_cleared) {
    clear_sums();
    make_stale(TreeSlots().set());
  }
  totals_.dead_rows =
      segments_.empty() ? dead_rows_at_checkpoint_ : segments_.back().changes.dead_rows;
  end_ = offset;
  has_rewound_ = true;
  ++changes_;
}

void PendingSegments::expect_end(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  if (end_ < offset) make_all_stale(last_segment());
}

void PendingSegments::set_dead_rows(bool dead_rows) {
  const std::lock_guard lock(mutex_);
  if (totals_.dead_rows == dead_rows) return;
  Segment& segment = last_segment();
  totals_.dead_rows = segment.changes.dead_rows = dead_rows;
  make_all_stale(segment);
}

void PendingSegments::kill(KilledRows killed) {
  const std::lock_guard lock(mutex_);
  switch (killed) {
    case KilledRows::kNone:
      return;
    case KilledRows::kSome:
      return make_all_stale(last_segment());
    case KilledRows::kAll:
      return clear(last_segment());
  }
}

// --- the write-back ------------------------------------------------------------------------------

PendingSegments::LastValues& PendingSegments::last_values_of(uint64_t segment) {
  if (last_values_ && last_values_->offset == segment) return *last_values_;
  LastValues& values = last_values_.emplace(LastValues());
  values.offset = segment;
  {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find(segments_, segment, &Segment::offset);
    if (found == segments_.end()) return values;
    values.id = found->id;
    values.records = found->records;
  }
  values.marks.resize(values.records.size());
  return values;
}

// A key may come twice. Its mark is then set twice, and counts once.
void PendingSegments::write_back(uint64_t segment, uint32_t number, std::string_view key,
                                 std::optional<std::string_view> value) {
  LastValues& values = last_values_of(segment);
  if (value && number < values.records.size() && values.records[number].is_owed)
    values.marks[number] = mark_record(key, *value);
}

std::shared_ptr<const TreeChanges> PendingSegments::finish(uint64_t offset, const LogPoint& end,
                                                           const MarkRecovery& recover) {
  LastValues values = std::move(last_values_of(offset));
  last_values_.reset();
  std::vector<uint32_t> left_out;  // the bases of their patch chains are lost
  for (uint32_t number = 0; number < values.records.size(); ++number) {
    if (values.records[number].is_owed && values.marks[number].element == 0)
      left_out.push_back(number);
  }
  TreeSlots unhashed;
  const std::vector<RowMark> recovered = recover(offset, left_out);
  for (size_t i = 0; i < left_out.size(); ++i) {
    values.marks[left_out[i]] = recovered[i];
    if (recovered[i].element == 0) unhashed.set(values.records[left_out[i]].slot);
  }
  std::erase(values.marks, RowMark());

  const std::lock_guard lock(mutex_);
  if (end.offset <= checkpoint_.offset) return nullptr;
  const auto changes = std::make_shared<TreeChanges>();
  changes->dead_rows = totals_.dead_rows;
  bool is_whole = false;
  bool is_superseded = false;
  for (; !segments_.empty() && segments_.front().offset <= offset; segments_.pop_front()) {
    Segment& segment = segments_.front();
    is_whole = segment.id == values.id && segment.offset == checkpoint_.offset &&
               segment.end == end.offset;
    is_superseded = segment.is_superseded;
    *changes = std::move(segment.changes);
  }
  if (!is_whole) unhashed.set();
  values.marks.append_range(changes->added);
  changes->added = std::move(values.marks);
  changes->stale |= unhashed;
  changes->from = std::exchange(checkpoint_, end);
  changes->to = end;
  dead_rows_at_checkpoint_ = changes->dead_rows;
  end_ = std::max(end_, end.offset);
  if (!is_superseded) {
    make_stale(unhashed);
    finished_.push_back(changes);
  }
  return changes;
}

// --- for the sums --------------------------------------------------------------------------------

PendingSegments::News PendingSegments::take_news(Segment& segment, const SlotRange& slots) {
  News news{.id = segment.id,
            .offset = segment.offset,
            .removed = take_marks(segment.changes.removed, slots, &segment.taken_removed),
            .added = take_marks(segment.changes.added, slots, &segment.taken_added)};
  size_t left = 0;
  for (const uint32_t number : segment.untaken) {
    Record& record = segment.records[number];
    if (!is_among(slots, record.slot)) {
      segment.untaken[left++] = number;
      continue;
    }
    record.is_untaken = false;
    news.records.push_back({number, record.slot, record.is_owed});
  }
  segment.untaken.resize(left);
  return news;
}

PendingSegments::Taken PendingSegments::take(Scope scope, const SlotRange& slots) {
  const std::lock_guard lock(mutex_);
  if (!has_log_ && !segments_.empty()) {
    finished_.push_back(std::make_shared<TreeChanges>(std::move(segments_.back().changes)));
    segments_.clear();
  }
  Taken taken;
  taken.clears = std::exchange(clears_, false);
  taken.finished = std::exchange(finished_, {});
  taken.rows = static_cast<uint64_t>(rows_);
  taken.checkpoint = checkpoint_;
  has_rewound_ = false;
  for (Segment& segment : segments_) {
    if (segment.is_superseded) continue;
    taken.pending.push_back(scope == Scope::kAll ? take_news(segment, slots)
                                                 : News{segment.id, segment.offset});
  }
  if (scope == Scope::kCheckpoint) taken.totals = totals_at_checkpoint();
  return taken;
}

TreeTotals PendingSegments::totals_at_checkpoint() const {
  TreeTotals totals = totals_;
  totals.dead_rows = dead_rows_at_checkpoint_;
  for (const Segment& segment : segments_) {
    subtract_keys(segment.changes, &totals.keys);
    totals.stale |= segment.changes.stale;
    if (segment.changes.clears || segment.is_superseded) totals.stale.set();
  }
  return totals;
}

void PendingSegments::put_back(uint64_t id, uint32_t number) {
  const std::lock_guard lock(mutex_);
  const auto segment = std::ranges::find(segments_, id, &Segment::id);
  if (segment != segments_.end()) mark_untaken(*segment, number);
}

void PendingSegments::correct_rows(int64_t more) {
  const std::lock_guard lock(mutex_);
  if (!clears_) rows_ += more;
}

void PendingSegments::set_empty() {
  const std::lock_guard lock(mutex_);
  totals_ = {.dead_rows = totals_.dead_rows, .databases = totals_.databases};
  rows_ = 0;
}

void PendingSegments::begin_rebuild(const SlotRange& range) {
  const std::lock_guard lock(mutex_);
  rebuilding_ = range;
  is_rebuild_spoiled_ = false;
}

bool PendingSegments::end_rebuild(std::span<const int64_t> more_keys, uint64_t databases) {
  const std::lock_guard lock(mutex_);
  const SlotRange range = *std::exchange(rebuilding_, std::nullopt);
  if (is_rebuild_spoiled_) return false;
  assert(more_keys.size() == size_t{range.last} - range.first + 1);
  for (size_t i = 0; i < more_keys.size(); ++i) {
    totals_.keys[range.first + i] += more_keys[i];
    totals_.stale.reset(range.first + i);
  }
  totals_.databases |= databases;
  return true;
}

// --- as of the last commit -----------------------------------------------------------------------

std::vector<int64_t> PendingSegments::keys(const SlotRanges& slots, uint64_t* stale) const {
  std::vector<int64_t> keys;
  *stale = 0;
  const std::lock_guard lock(mutex_);
  const bool has_stale_slots = totals_.stale.any();
  for (const SlotRange& range : slots.ranges()) {
    keys.append_range(std::span(totals_.keys).subspan(range.first, range.count()));
    for (size_t slot = range.first; has_stale_slots && slot <= range.last; ++slot)
      *stale += totals_.stale[slot] ? 1 : 0;
  }
  return keys;
}

TreeSlots PendingSegments::stale() const {
  const std::lock_guard lock(mutex_);
  return totals_.stale;
}

uint64_t PendingSegments::databases() const {
  const std::lock_guard lock(mutex_);
  return totals_.databases;
}

bool PendingSegments::covers_dead_rows() const {
  const std::lock_guard lock(mutex_);
  return totals_.dead_rows;
}

PendingSegments::Stats PendingSegments::stats() const {
  const std::lock_guard lock(mutex_);
  Stats stats{.rows = static_cast<uint64_t>(std::max<int64_t>(rows_, 0)),
              .stale_slots = totals_.stale.count(),
              .untaken = clears_ || has_rewound_ ? 1U : 0U,
              .finished = finished_.size(),
              .changes = changes_};
  for (const std::shared_ptr<const TreeChanges>& changes : finished_)
    stats.untaken += changes->removed.size() + changes->added.size();
  for (const Segment& segment : segments_) {
    stats.last_hides_checkpoint = segment.hides_checkpoint();
    stats.hides_checkpoint = stats.hides_checkpoint || stats.last_hides_checkpoint;
    if (segment.is_superseded) continue;
    stats.untaken += segment.untaken.size() + segment.changes.removed.size() -
                     segment.taken_removed + segment.changes.added.size() - segment.taken_added;
  }
  return stats;
}

}  // namespace syntropy

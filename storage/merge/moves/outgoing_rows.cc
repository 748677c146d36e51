#include "storage/merge/moves/outgoing_rows.h"

#include <algorithm>
#include <cassert>
#include <memory>
#include <utility>

#include "storage/keyspace/keyspace.h"
#include "storage/row/collection.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/part_records.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {
namespace {

Status below_floor() {
  return Status::unavailable("a key is older than the target's last flush, and is written anew");
}

// Whether a flush at `floor` would take the first row, or an element in it that is alive at `now_ms`.
bool loses_to_flush(const RowView& row, HlcStamp floor, uint64_t now_ms) {
  if (row.version.stamp <= floor) return true;
  if (!is_collection(row.kind) || !has_older_elements(row, floor)) return false;
  const Result<CollectionView> view = parse_collection(row);
  ElementReader reader(view.ok() ? view->elements : std::string_view());
  for (ElementView element; reader.next(&element);) {
    const RowView old = element.row();
    if (old.version.stamp <= floor && old.kind != RowKind::kTombstone && !old.expired(now_ms))
      return true;
  }
  return false;
}

}  // namespace

OutgoingRows::OutgoingRows(Keyspace& keyspace, Terms terms)
    : keyspace_(keyspace),
      terms_(std::move(terms)),
      changed_(terms_.slots, terms_.limits.max_changes) {
  assert(!terms_.slots.empty() && keyspace_.engine().log() != nullptr);
}

OutgoingRows::~OutgoingRows() {
  if (is_listening_) keyspace_.engine().log()->remove_listener(&changed_);
}

Result<OutgoingBatch> OutgoingRows::next() {
  const bool must_catch_up = changes_.empty() && walk_debt_ == 0 && changed_.is_half_full();
  if (!frozen_.snapshot || must_catch_up) {
    if (Status taken = take_snapshot(); !taken.ok()) return taken;
  }
  const bool walks = changes_.empty();
  std::deque<PositionRange>& ranges = walks ? unwalked_ : changes_;
  RowBatchHeader header{.clock = frozen_.clock};
  OutgoingBatch batch;
  if (!std::exchange(has_sent_snapshot_, true)) {
    batch.needs_commit = !ranges.empty();
    header.site_list = site_list_;
  }
  RowBatchBuilder builder;
  if (Status filled = fill(&ranges, &builder, &batch); !filled.ok()) return filled;
  walk_debt_ = walks ? walk_debt_ - std::min(walk_debt_, read_rows_) : walk_debt_ + read_rows_;

  batch.ends_round = changes_.empty() && unwalked_.empty();
  batch.is_paced = walks && !batch.ends_round && !changed_.is_half_full();
  if (batch.ends_round) {
    header.site_marks = site_marks_;
    frozen_.snapshot.reset();
  }
  batch.bytes = builder.finish(header);
  return batch;
}

Status OutgoingRows::take_snapshot() {
  const bool is_first = !is_listening_;
  if (is_first) {
    Status added = keyspace_.engine().log()->add_listener(&changed_, /*replays=*/false);
    if (!added.ok()) return added;
    is_listening_ = true;
  }
  // Before the snapshot, so a commit in between is sent twice and not lost.
  changes_ = changed_.take();
  const RowCoverage before = std::move(frozen_.coverage);
  frozen_ = keyspace_.freeze([this](uint64_t) { note_site_rows(); });
  now_ms_ = std::max(frozen_.coverage.watermark.expires_at_ms,
                     terms_.is_reunion ? keyspace_.clock().wall_ms() : 0);
  has_sent_snapshot_ = false;
  // Any change may have added a row. A walk that is slower than that could take almost for ever.
  walk_debt_ = changes_.size();
  owners_.clear();

  // In a reunion, the target has keys that the flushes of this store were never about.
  const bool was_flushed =
      !terms_.is_reunion && frozen_.coverage.flush_stamps != before.flush_stamps;
  // Keys that a wrong clock has expired may live again, also without a commit.
  const bool may_have_revived =
      !sends_dead_rows() && frozen_.coverage.overrun.until_ms > before.overrun.until_ms;
  if (is_first || was_flushed || may_have_revived) {
    unwalked_.clear();
    for (const SlotRange& slots : terms_.slots.ranges())
      unwalked_.push_back(PositionRange::of(slots));
  }
  if (unwalked_.empty()) return {};
  // The walk will find the changes that lie ahead of it.
  const RowPosition walked = unwalked_.front().begin;
  while (!changes_.empty() && changes_.back().begin >= walked) changes_.pop_back();
  if (!changes_.empty()) changes_.back().end = std::min(changes_.back().end, walked);
  return {};
}

// Under the lock, so the marks speak only of rows that the snapshot has.
void OutgoingRows::note_site_rows() {
  site_list_.clear();
  site_marks_.clear();
  const std::shared_ptr<const SiteList> list = keyspace_.site().list();
  if (!list) return;
  const Version version{keyspace_.clock_stamp(), 0};
  encode_row({RowKind::kString, version, 0, encode_site_list(*list)}, &site_list_);
  const SiteMarks marks = keyspace_.site().marks()->only(terms_.slots);
  encode_row({RowKind::kString, version, 0, encode_site_marks(marks)}, &site_marks_);
}

// Takes from the front of `ranges` what fits into the batch.
Status OutgoingRows::fill(std::deque<PositionRange>* ranges, RowBatchBuilder* builder,
                          OutgoingBatch* batch) {
  read_rows_ = 0;
  if (ranges->empty()) return {};
  const auto is_full = [&] {
    return read_rows_ >= terms_.limits.max_rows || builder->bytes() >= terms_.limits.max_bytes;
  };
  const std::unique_ptr<EngineIterator> at = keyspace_.engine().iterate(
      key_at(ranges->front().begin), key_at(ranges->back().end), frozen_.snapshot.get());
  while (!ranges->empty() && !is_full()) {
    PositionRange& range = ranges->front();
    const std::string end_key = key_at(range.end);
    const size_t read_before = read_rows_;
    const uint64_t sent_before = batch->rows;
    RowPosition last = range.begin;
    RowPosition end = range.end;
    builder->begin_range(range.begin);
    for (at->seek_before(key_at(range.begin), end_key); at->valid() && at->key() < end_key;
         at->next()) {
      if (at->key().size() < sizeof(RowPosition)) return decode_row_key(at->key()).status();
      const RowPosition position = position_of_row(at->key());
      if (std::exchange(last, position) != position && is_full()) {
        end = position;
        break;
      }
      ++read_rows_;
      const Result<bool> sent = is_sent(at->key(), at->value());
      if (!sent.ok()) return sent.status();
      if (!*sent) continue;
      builder->add_row(at->key(), at->value());
      ++batch->rows;
    }
    if (!at->status().ok()) return at->status();
    builder->end_range(end);
    if (read_rows_ == read_before) ++read_rows_;
    if (batch->rows == sent_before && ranges == &changes_) ++batch->rows;
    range.begin = end;
    if (range.begin == range.end) ranges->pop_front();
  }
  return {};
}

Result<bool> OutgoingRows::is_sent(std::string_view row_key, std::string_view value) {
  if (is_library_row(row_key)) return false;
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = key.ok() ? decode_row(value) : key.status();
  if (!row.ok()) return row.status();
  const RowCoverage& coverage = frozen_.coverage;
  if (row->version.stamp <= coverage.flush_stamp(key->db)) return false;
  if (!key->subkey.empty()) return is_part_sent(*key, *row);
  const auto is_live = [&] { return coverage.is_live(*key, *row, row_key, now_ms_); };
  if (loses_to_flush(*row, terms_.floor, now_ms_) && is_live()) return below_floor();
  if (terms_.is_reunion) return is_live();
  return sends_dead_rows() || is_current(*row, row_key, key->db);
}

Result<bool> OutgoingRows::is_part_sent(const RowKeyView& key, const RowView& part) {
  const bool is_old = part.version.stamp <= terms_.floor;
  if (sends_dead_rows() && !is_old) return true;
  const Result<Owner> owner = find_owner(owner_of(key));
  if (!owner.ok()) return owner.status();
  if (part.kind == RowKind::kTombstone || part.version <= owner->floor) return sends_dead_rows();
  if (is_old && owner->is_live_key && !part.expired(now_ms_)) return below_floor();
  return owner->is_live_key || !terms_.is_reunion;
}

// RowCoverage::is_live(), but also true of a head whose spool has yet to write its first element.
bool OutgoingRows::is_current(const RowView& row, std::string_view row_key, uint16_t db) const {
  const RowCoverage& coverage = frozen_.coverage;
  return is_there(row, coverage.flush_stamp(db)) && !row.expired(now_ms_) &&
         (coverage.overrun.returns || !coverage.drained_early(row, row_key));
}

Result<OutgoingRows::Owner> OutgoingRows::find_owner(const PartOwner& owner) {
  const std::string head_key = owner.head_key();
  std::string summary_key = part_record_key(kPartSummaryPrefix, head_key, owner.kind);
  if (const auto known = owners_.find(summary_key); known != owners_.end()) return known->second;

  // Once compaction has dropped a dead first row, only the summary knows which parts have died with it.
  Owner found;
  std::string bytes;
  Status read = keyspace_.engine().get_at(*frozen_.snapshot, summary_key, &bytes);
  if (read.ok()) {
    const Result<PartSummary> summary = decode_part_summary(bytes);
    if (!summary.ok()) return summary.status();
    found.floor = summary->floor;
  }
  if (read.ok() || read.is(StatusCode::kNotFound))
    read = keyspace_.engine().get_at(*frozen_.snapshot, head_key, &bytes);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  if (read.ok()) {
    const Result<RowView> first = decode_row(bytes);
    if (!first.ok()) return first.status();
    const bool is_head = kind_of_parts(bytes) == owner.kind;
    const bool has_died = is_head && !is_current(*first, head_key, owner.db);
    found.floor = std::max(found.floor, has_died ? first->version : part_floor(*first, owner.kind));
    found.is_live_key =
        is_head && frozen_.coverage.is_live(*decode_row_key(head_key), *first, head_key, now_ms_);
  }

  constexpr size_t kMaxOwnerBytes = size_t{1} << 20;
  if (owner_bytes_ > kMaxOwnerBytes) owners_.clear();
  if (owners_.empty()) owner_bytes_ = 0;
  owner_bytes_ += summary_key.size();
  owners_.emplace(std::move(summary_key), found);
  return found;
}

}  // namespace syntropy

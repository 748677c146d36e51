#include "server/cluster/trees/covered_rows.h"

#include <algorithm>
#include <span>
#include <utility>

#include "storage/row/local_keys.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

// The bits of the hash below a position.
constexpr unsigned kHashBitsBelow = 32 - (kPositionBits - kSlotBits);

void encode_lower(uint64_t position, uint16_t db, std::string* out) {
  encode_row_position(slot_of_position(position), db,
                      static_cast<uint32_t>(position << kHashBitsBelow), out);
}

}  // namespace

// The rows of one database, or the parts, at the positions first..end-1, which are of one slot.
void CoveredRows::seek(Run& run, uint16_t db, uint64_t first, uint64_t end) const {
  std::string lower;
  encode_lower(first, db, &lower);
  run.upper.clear();
  if (slot_of_position(end) == slot_of_position(first) && end < kPositions) {
    encode_lower(end, db, &run.upper);
  } else if (db == UINT16_MAX) {
    encode_row_position(static_cast<uint16_t>(slot_of_position(first) + 1), 0, 0, &run.upper);
  } else {
    encode_row_position(slot_of_position(first), static_cast<uint16_t>(db + 1), 0, &run.upper);
  }
  if (run.rows == nullptr) run.rows = engine_.iterate({}, std::string(kRowKeysEnd), snapshot_);
  run.rows->seek_before(lower, run.upper);
  find_covered(run);
}

void CoveredRows::find_covered(Run& run) const {
  run.mark.reset();
  for (EngineIterator& row = *run.rows; row.valid() && row.key() < run.upper; row.next()) {
    const Result<RowKeyView> key = decode_row_key(row.key());
    const Result<RowView> value = decode_row(row.value());
    if (!key.ok() || !value.ok() || !coverage_.covers(*key, *value, row.key())) continue;
    run.mark = mark_row(key->slot, key->hash, row.key(), row.value());
    return;
  }
}

// In the store a slot's databases lie one behind the other: their rows are merged by position.
Status CoveredRows::visit_slot(uint64_t first, uint64_t end, const ReconcileStore::Visitor& visitor,
                               bool* stop) const {
  size_t used = 0;
  for (const uint16_t db : databases_) {
    if (used == runs_.size()) runs_.emplace_back();
    Run& run = runs_[used];
    seek(run, db, first, end);
    if (!run.mark && !run.rows->status().ok()) return run.rows->status();
    used += run.mark.has_value();
  }
  const auto position = [](const Run& run) {
    return run.mark ? position_of(run.mark->element) : kPositions;
  };
  const std::span<Run> runs(runs_.data(), used);
  while (used != 0) {
    Run& run = *std::ranges::min_element(runs, {}, position);
    ++rows_read_;
    *stop = !visitor(*run.mark, run.rows->key(), run.rows->value());
    if (*stop) break;
    run.rows->next();
    find_covered(run);
    if (run.mark) continue;
    if (!run.rows->status().ok()) return run.rows->status();
    --used;
  }
  return {};
}

Status CoveredRows::visit(uint64_t first, uint64_t end,
                          const ReconcileStore::Visitor& visitor) const {
  bool stop = false;
  while (first < end && !stop) {
    const uint64_t slot_end = first_position(kSlotLevel, slot_of_position(first) + uint64_t{1});
    const uint64_t until = std::min(end, slot_end);
    const Status read = visit_slot(first, until, visitor, &stop);
    if (!read.ok()) return read;
    first = until;
  }
  return {};
}

Result<RowMark> mark_of_row(std::string_view key, std::string_view value) {
  const Result<RowKeyView> at = decode_row_key(key);
  if (!at.ok()) return at.status();
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return row.status();
  return mark_row(at->slot, at->hash, key, value);
}

}  // namespace syntropy

#include "server/cluster/trees/cold_check.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <string_view>
#include <utility>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/mend_index.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr std::string_view kColdCheckRecord = "cold-check";

// The part of one slot that a step has checked.
struct CheckedLeaves {
  uint64_t end = 0;  // position
  uint64_t rows = 0;
  uint64_t bytes = 0;
  bool agrees = true;
};

// From the leaf of `from` on, to the end of its slot or until `max_bytes` are read.
Result<CheckedLeaves> check_leaves(const RowTrees::Frozen& frozen, const CoveredRows& rows,
                                   uint64_t from, uint64_t max_bytes) {
  const uint16_t slot = slot_of_position(from);
  const unsigned level = kSlotLevel + frozen.tree->depth(slot);
  const uint64_t slot_end = first_position(kSlotLevel, slot + uint64_t{1});
  const uint64_t first_leaf = node_of(level, from);
  CheckedLeaves checked{.end = slot_end};
  uint64_t last_leaf = first_leaf;
  uint64_t check = 0;
  Status read = rows.visit(first_position(level, first_leaf), slot_end,
                           [&](const RowMark& mark, std::string_view key, std::string_view value) {
                             const uint64_t leaf = node_of(level, position_of(mark.element));
                             if (checked.bytes >= max_bytes && leaf != last_leaf) {
                               checked.end = first_position(level, leaf);
                               return false;
                             }
                             last_leaf = leaf;
                             ++checked.rows;
                             checked.bytes += key.size() + value.size();
                             check ^= mark.check;
                             return true;
                           });
  if (!read.ok()) {
    rows.rest();  // its iterators have failed
    return read;
  }
  Summary expected;
  for (uint64_t leaf = first_leaf; leaf < node_of(level, checked.end); ++leaf)
    expected += frozen.tree->node(level, leaf);
  checked.agrees = expected.rows == checked.rows && expected.check == check;
  if (checked.end != slot_end) return checked;

  uint64_t index_sum = 0;
  read = walk_index_records(frozen.rows, {slot, slot}, {}, [&](const IndexRecord& record) {
    index_sum ^= record.check;
    checked.bytes += record.key.size() + record.value.size();
    return true;
  });
  if (!read.ok()) return read;
  checked.agrees = checked.agrees && index_sum == frozen.index_sums[slot];
  return checked;
}

}  // namespace

ColdCheck::ColdCheck(RowTrees& trees) : trees_(trees) {
  // Without a sound record the check begins at the first slot, and loses nothing but time.
  const Result<std::optional<std::string>> record =
      trees.keyspace().engine().get_own(kColdCheckRecord);
  if (!record.ok() || !record->has_value()) return;
  ByteReader reader(**record);
  uint64_t position = 0;
  uint64_t passes = 0;
  reader.read_fixed64_le(&position);
  reader.read_fixed64_le(&passes);
  if (!reader.at_end() || position >= kPositions) return;
  position_ = position;
  passes_ = passes;
}

Result<ColdCheck::Step> ColdCheck::step(uint64_t max_positions) {
  assert(max_positions > 0);
  const uint64_t first = position_;
  const uint64_t limit = first + std::min(max_positions, kPositions - first);
  const Result<RowTrees::Frozen> frozen =
      trees_.freeze({{slot_of_position(first), slot_of_position(limit - 1)}}, {});
  if (!frozen.ok()) return frozen.status();
  Engine& engine = trees_.keyspace().engine();
  const CoveredRows rows(engine, frozen->rows.snapshot.get(), frozen->rows.coverage,
                         frozen->databases);
  Step step;
  uint64_t at = first;
  for (uint64_t bytes = 0; at < limit && bytes < kMaxStepBytes;) {
    const uint16_t slot = slot_of_position(at);
    // A slot that can't be read must not hold up the check of the others.
    CheckedLeaves checked{.end = first_position(kSlotLevel, slot + uint64_t{1}), .agrees = false};
    (void)read_around_damage(engine, [&] {
      const Result<CheckedLeaves> read = check_leaves(*frozen, rows, at, kMaxStepBytes - bytes);
      if (read.ok()) checked = *read;
      return read.status();
    });
    assert(checked.end > at);
    if (!checked.agrees) step.wrong_slots.push_back(slot);
    at = checked.end;
    bytes += checked.bytes;
    rows_ += checked.rows;
  }
  step.positions = at - first;
  position_ = at % kPositions;
  passes_ += at / kPositions;
  is_saved_ = false;
  return step;
}

Status ColdCheck::save() {
  if (is_saved_) return {};
  std::string record;
  put_fixed64_le(&record, position_);
  put_fixed64_le(&record, passes_);
  Status saved = trees_.keyspace().engine().put_own(kColdCheckRecord, std::move(record));
  is_saved_ = saved.ok();
  return saved;
}

ColdCheckStats ColdCheck::stats() const { return {slot_of_position(position_), passes_, rows_}; }

uint64_t ColdPace::begin(uint64_t now_ms, uint64_t interval_ms) {
  if (!begun_ms_) begun_ms_ = now_ms;
  if (interval_ms == 0 || is_under_way_) return 0;
  const double ms_per_position = static_cast<double>(interval_ms) / static_cast<double>(kPositions);
  const uint64_t longest_ms = std::min(interval_ms, kMaxRestMs);
  const uint64_t share_ms =
      positions_ ? static_cast<uint64_t>(ms_per_position * static_cast<double>(*positions_))
                 : longest_ms;
  if (now_ms < *begun_ms_ + std::max(share_ms, (kRestPerWork + 1) * took_ms_)) return 0;
  begun_ms_ = now_ms;
  is_under_way_ = true;
  if (interval_ms == longest_ms) return kPositions;
  return std::max<uint64_t>(1, kPositions * longest_ms / interval_ms);
}

void ColdPace::finish(uint64_t positions, uint64_t took_ms) {
  assert(is_under_way_);
  is_under_way_ = false;
  positions_ = positions;
  took_ms_ = took_ms;
}

}  // namespace syntropy

#include "server/cluster/trees/mend_index.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/slot_marks.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/row/part_records.h"
#include "storage/upkeep/mending.h"

namespace syntropy {
namespace {

constexpr size_t kIndexPageBytes = size_t{1} << 20;

// One index record, here and at the other node.
struct IndexCopies {
  std::optional<std::string> ours;
  std::optional<std::string_view> theirs;
};

}  // namespace

Status walk_index_records(const FrozenRows& rows, const SlotRange& range, std::string_view after,
                          const std::function<bool(const IndexRecord& record)>& visit) {
  for (const char prefix : {kPartSummaryPrefix, kPartPagePrefix, kPartSweepPrefix}) {
    const std::string begin =
        std::max(part_records_of_slot(prefix, range.first), std::string(after) + '\0');
    const std::string end = part_records_of_slot(prefix, range.last + 1U);
    if (begin >= end) continue;
    const std::unique_ptr<EngineIterator> at =
        rows.coverage.engine->iterate(begin, end, rows.snapshot.get());
    for (at->seek(begin); at->valid(); at->next()) {
      const std::optional<IndexMark> mark =
          mark_of_index_record(at->key(), at->value(), rows.coverage);
      if (mark && !visit({mark->slot, mark->check, at->key(), at->value()})) return {};
    }
    if (!at->status().ok()) return at->status();
  }
  return {};
}

Result<std::vector<ReconcileRow>> read_slot_index(Keyspace& keyspace, uint16_t slot,
                                                  std::string_view after) {
  std::vector<ReconcileRow> records;
  size_t bytes = 0;
  const Status read =
      walk_index_records(keyspace.freeze({}), {slot, slot}, after, [&](const IndexRecord& record) {
        records.push_back({std::string(record.key), std::string(record.value)});
        bytes += record.key.size() + record.value.size();
        return bytes < kIndexPageBytes && records.size() < kMostItems;
      });
  if (!read.ok()) return read;
  return records;
}

Result<std::vector<uint16_t>> find_wrong_indexes(RowTrees& trees, const SlotRange& range) {
  const Result<RowTrees::Frozen> frozen = trees.freeze({range}, {});
  if (!frozen.ok()) return frozen.status();
  std::vector<uint64_t> differences;
  const Status read = read_around_damage(trees.keyspace().engine(), [&] {
    differences = frozen->index_sums;
    return walk_index_records(frozen->rows, range, {}, [&](const IndexRecord& record) {
      differences[record.slot] ^= record.check;
      return true;
    });
  });
  if (!read.ok()) return read;
  std::vector<uint16_t> slots;
  for (uint16_t slot = range.first; slot <= range.last; ++slot) {
    if (differences[slot] != 0) slots.push_back(slot);
  }
  return slots;
}

Result<uint64_t> mend_slot_index(RowTrees& trees, uint16_t slot,
                                 std::span<const ReconcileRow> theirs) {
  auto paused = trees.pause_upkeep();
  const ReadAroundDamage around;
  const Result<RowTrees::FrozenLeaves> frozen = trees.freeze_leaves({slot, slot});
  if (!frozen.ok()) return frozen.status();
  std::map<std::string, IndexCopies> records;
  uint64_t their_sum = 0;
  for (const ReconcileRow& record : theirs) {
    const std::optional<IndexMark> mark =
        mark_of_index_record(record.key, record.value, frozen->rows.coverage);
    if (!mark || mark->slot != slot || records[record.key].theirs) continue;
    records[record.key].theirs = record.value;
    their_sum ^= mark->check;
  }
  uint64_t own_sum = 0;
  const Status read =
      walk_index_records(frozen->rows, {slot, slot}, {}, [&](const IndexRecord& record) {
        own_sum ^= record.check;
        records[std::string(record.key)].ours = record.value;
        return true;
      });
  if (!read.ok()) return read;

  if (their_sum != frozen->index_sums.front()) {
    if (their_sum != own_sum)
      return Status::invalid_argument("these are not the index records that the trees miss");
    // Two disks agree, so the sum is wrong. That is so after the writer has rebuilt an index that was damaged.
    paused.unlock();
    if (Status summed = trees.read_slots({slot, slot}); !summed.ok()) return summed;
    return uint64_t{0};
  }
  uint64_t mended = 0;
  for (const auto& [key, copies] : records) {
    if (copies.ours == copies.theirs) continue;
    const Status written = mend_row(trees.keyspace(), key, copies.ours, copies.theirs);
    // A record that was written meanwhile needs no mending.
    if (!written.ok() && !written.is(StatusCode::kUnavailable)) return written;
    mended += written.ok() ? 1 : 0;
  }
  return mended;
}

Status rebuild_slot_index(RowTrees& trees, uint16_t slot) {
  const ReadAroundDamage around;
  if (Status rebuilt = settle_lost_parts(trees.keyspace(), slot); !rebuilt.ok()) return rebuilt;
  return trees.read_slots({slot, slot});
}

}  // namespace syntropy

#include "server/cluster/snapshot/store_sweep.h"

#include <cassert>
#include <memory>
#include <optional>
#include <utility>

#include "merkle/slot_sums.h"
#include "server/cluster/trees/slot_marks.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

constexpr uint64_t kSweptBytes = uint64_t{8} << 20;  // in one step
constexpr size_t kMaxKeptMarks = size_t{1} << 17;

}  // namespace

StoreSweep::StoreSweep(InstallTarget& target, const RowCoverage& primary)
    : target_(target),
      own_(target.former_coverage()),
      left_{std::string(1, kExpiryPrefix), expiry_keys_end()} {
  // The watermark has once been at the end of the overrun.
  if (own_.overrun.until_ms != 0) own_.watermark = {own_.overrun.until_ms, kRowKeysEnd};
  own_.overrun = {};
  target.begin({.view = primary,
                .tree = std::make_unique<Tree>(),
                .index_sums = std::vector<std::optional<uint64_t>>(kSlotCount, uint64_t{0}),
                .databases = {}});
}

Status StoreSweep::step() {
  assert(!is_done());
  const std::unique_ptr<EngineSnapshot> now = target_.engine().snapshot();  // fills no cache
  const std::unique_ptr<EngineIterator> at =
      target_.engine().iterate(left_.from, left_.end, now.get());
  uint64_t bytes = 0;
  for (at->seek(left_.from); at->valid(); at->next()) {
    if (bytes >= kSweptBytes) return target_.write();
    bytes += at->key().size() + at->value().size();
    if (Status swept = sweep(at->key(), at->value()); !swept.ok()) return swept;
    left_.from.assign(at->key()).push_back('\0');
  }
  if (!at->status().ok()) return at->status();
  return end_phase();
}

Status StoreSweep::sweep(std::string_view key, std::string_view value) {
  switch (phase_) {
    case Phase::kExpiryIndex:
      return target_.erase(key);
    case Phase::kIndexRecords:
      return sweep_index_record(key, value);
    case Phase::kRows:
      return sweep_row(key, value);
    case Phase::kDone:
      break;
  }
  std::unreachable();
}

Status StoreSweep::sweep_index_record(std::string_view key, std::string_view value) {
  InstallTarget::Sums& sums = target_.sums();
  const std::optional<uint64_t> check = check_of_record(key, value, sums.view);
  if (!check || !check_of_record(key, value, own_)) return target_.erase(key);
  if (key.front() != kPartExpiryPrefix) *sums.index_sums[*owning_slot(key)] ^= *check;
  return {};
}

Status StoreSweep::sweep_row(std::string_view row_key, std::string_view value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = decode_row(value);
  const bool stays = key.ok() && row.ok() && target_.sums().view.covers(*key, *row, row_key) &&
                     own_.covers(*key, *row, row_key);
  if (!stays) return target_.erase(row_key);
  if (key->slot != slot_) {
    if (Status ended = end_slot(); !ended.ok()) return ended;
    slot_ = key->slot;
  }
  if (Status indexed = target_.index_row(*row, row_key); !indexed.ok()) return indexed;
  if (++slot_rows_ <= kMaxKeptMarks)
    marks_.push_back(mark_row(key->slot, key->hash, row_key, value));
  return {};
}

Status StoreSweep::end_slot() {
  InstallTarget::Sums& sums = target_.sums();
  if (slot_rows_ <= kMaxKeptMarks) {
    if (slot_rows_ != 0) sums.tree->rebuild(slot_, marks_);
  } else {
    // Only now is the depth known that so many rows need.
    if (Status written = target_.write(); !written.ok()) return written;
    const FrozenRows rows{target_.engine().snapshot(), sums.view};
    SlotSums leaves(depth_for(slot_rows_));
    const Result<SlotFacts> read = read_slot_marks(
        rows, {slot_, slot_}, [&](const RowMark& mark, std::string_view) { leaves.add(mark); });
    if (!read.ok()) return read.status();
    leaves.put_into(*sums.tree, slot_);
  }
  slot_rows_ = 0;
  marks_.clear();
  return {};
}

Status StoreSweep::end_phase() {
  // The rows are indexed by the summaries that are left, so those must be in the tables first.
  if (Status written = target_.write(); !written.ok()) return written;
  switch (phase_) {
    case Phase::kExpiryIndex:
      phase_ = Phase::kIndexRecords;
      left_ = {kPartRecordsBegin, kPartWatermarkKey};
      return {};
    case Phase::kIndexRecords:
      phase_ = Phase::kRows;
      left_ = {{}, kRowKeysEnd};
      return {};
    case Phase::kRows:
      if (Status ended = end_slot(); !ended.ok()) return ended;
      phase_ = Phase::kDone;
      target_.trust();
      return {};
    case Phase::kDone:
      break;
  }
  std::unreachable();
}

}  // namespace syntropy

#include "server/cluster/snapshot/install_target.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/cluster/trees/covered_rows.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

constexpr size_t kWrittenBytes = size_t{1} << 20;
// A comparison lists the rows of a leaf in one message, which holds kMostItems.
constexpr uint64_t kMaxComparedLeafRows = 4096;

bool has_coarse_leaves(const Tree& tree) {
  uint64_t rows = 0;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot)
    rows = std::max(rows, tree.slot(slot).rows >> tree.depth(slot));
  return rows > kMaxComparedLeafRows;
}

}  // namespace

void InstallTarget::begin(Sums sums) {
  assert(sums.tree != nullptr && sums.index_sums.size() == kSlotCount);
  sums_ = std::move(sums);
  sums_.view.overrun = {};
  sums_.view.engine = &engine();
  sums_.view.snapshot = nullptr;
  is_known_ = false;
  changes_.clear();
  changed_bytes_.clear();
}

bool InstallTarget::fits(const SnapshotOutline& outline) const {
  if (!is_known_) return false;
  // Dead rows of this store's own tail would stay, with versions that the primary's clock has not reached.
  const Result<uint64_t> clock_bound = read_number(engine(), clock_record_key());
  if (!clock_bound.ok() || *clock_bound > outline.clock_bound) return false;
  const RowCoverage& primary = outline.coverage;
  const RowCoverage& view = sums_.view;
  // One side's trees cover tombstones, and the other's don't.
  if (view.dead_rows != primary.dead_rows) return false;
  // A flush or a drain that the primary lacks has killed rows here that would come back.
  for (size_t db = 0; db < view.flush_stamps.size(); ++db) {
    if (view.flush_stamps[db] > primary.flush_stamp(static_cast<uint16_t>(db))) return false;
  }
  if (!primary.watermark.covers(view.watermark.expires_at_ms, view.watermark.row_key)) return false;
  // An earlier attempt has filled slots that were empty, and their leaves have not grown.
  sums_.tree->sum_up();
  return !has_coarse_leaves(*sums_.tree);
}

Status InstallTarget::add_row(const RowKeyView& key, const RowView& row, std::string_view row_key,
                              std::string_view value) {
  sums_.tree->add(mark_row(key.slot, key.hash, row_key, value));
  if (Status put = change(row_key, value); !put.ok()) return put;
  return index_row(row, row_key);
}

Status InstallTarget::remove_row(std::string_view row_key, std::string_view value) {
  const Result<RowMark> mark = mark_of_row(row_key, value);
  if (!mark.ok()) return mark.status();
  sums_.tree->remove(*mark);
  const uint64_t expires_at_ms = decode_row(value)->expires_at_ms;
  if (expires_at_ms == 0 || has_subkey(row_key)) return {};
  return erase(expiry_key(expires_at_ms, row_key));
}

Status InstallTarget::index_row(const RowView& row, std::string_view row_key) {
  // Not the row's database: parts lie in an area of their own.
  const auto area = load_be<uint16_t>(row_key.data() + sizeof(uint16_t));
  if (!sums_.databases.contains(area)) sums_.databases.insert(area);
  if (row.expires_at_ms == 0 || !sums_.view.counts(row, row_key)) return {};
  return change(expiry_key(row.expires_at_ms, row_key), encode_u64(row.version.stamp));
}

Status InstallTarget::replace_records(const RecordPage& page, const SlotRanges& slots) {
  const std::vector<RecordPage::Record>& theirs = page.records;
  std::vector<bool> is_stored(theirs.size());
  const Result<std::string> walked = walk_copied_records(
      engine(), nullptr, page.range, slots, UINT64_MAX,
      [&](std::string_view key, std::string_view value) {
        const auto found = std::ranges::lower_bound(theirs, key, {}, &RecordPage::Record::key);
        if (found == theirs.end() || found->key != key) return change_record(key, std::nullopt);
        is_stored[static_cast<size_t>(found - theirs.begin())] = found->value == value;
        return Status();
      });
  if (!walked.ok()) return walked.status();
  for (size_t i = 0; i < theirs.size(); ++i) {
    if (is_stored[i]) continue;
    if (Status put = change_record(theirs[i].key, theirs[i].value); !put.ok()) return put;
  }
  return {};
}

Status InstallTarget::change_record(std::string_view key, std::optional<std::string_view> value) {
  if (Status changed = change(key, value); !changed.ok()) return changed;
  return key.front() == kPartSummaryPrefix ? index_head(key, value) : Status();
}

// A spread collection is a key only while its summary lists an element. That can change while its head stays
// the same, as when the last field expires. So the head's expiry record follows the summary too.
Status InstallTarget::index_head(std::string_view summary_key,
                                 std::optional<std::string_view> summary) {
  const Result<PartOwner> owner = owner_of_record(summary_key);
  if (!owner.ok()) return {};  // it is nobody's summary
  const std::string head_key = owner->head_key();
  const Result<std::optional<std::string>> stored = read_record(engine(), head_key);
  if (!stored.ok()) return stored.status();
  if (!stored->has_value() || is_library_row(head_key)) return {};
  const Result<RowView> head = decode_row(**stored);
  if (!head.ok() || head->expires_at_ms == 0 || head->kind != owner->kind || !is_spread(*head))
    return {};
  const RowCoverage& view = sums_.view;
  const auto is_drained = [&] { return view.was_drained(*head, head_key); };
  if (life_of(*head, view.flush_stamp(owner->db), is_drained) != Life::kCounted) return {};
  const Result<PartSummary> parts = summary ? decode_part_summary(*summary) : PartSummary();
  const std::string record = expiry_key(head->expires_at_ms, head_key);
  if (parts.ok() && !parts->has_living(*head, 0)) return erase(record);
  return change(record, encode_u64(head->version.stamp));
}

Status InstallTarget::change(std::string_view key, std::optional<std::string_view> value) {
  changes_.push_back({key.size(), value ? std::optional(value->size()) : std::nullopt});
  changed_bytes_.append(key).append(value.value_or(std::string_view()));
  return changed_bytes_.size() < kWrittenBytes ? Status() : write();
}

Status InstallTarget::write() {
  if (changes_.empty()) return {};
  std::vector<TableRecord> records;
  records.reserve(changes_.size());
  ByteReader bytes(changed_bytes_);
  for (const Change& change : changes_) {
    TableRecord& record = records.emplace_back();
    bytes.read_bytes(change.key_bytes, &record.key);
    if (change.value_bytes) bytes.read_bytes(*change.value_bytes, &record.value.emplace());
  }
  assert(bytes.at_end());
  Status written = member_.write_to_tables(records);
  changes_.clear();
  changed_bytes_.clear();
  if (changed_bytes_.capacity() > 4 * kWrittenBytes) changed_bytes_.shrink_to_fit();
  return written;
}

}  // namespace syntropy

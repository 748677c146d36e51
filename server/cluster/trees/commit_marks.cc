#include "server/cluster/trees/commit_marks.h"

#include <cassert>

#include "server/cluster/trees/slot_marks.h"
#include "storage/base/coding.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint8_t kKilledMask = 3;
constexpr uint8_t kCoversDeadRows = 4;

constexpr uint8_t kIsCovered = 1;
constexpr uint8_t kHasMark = 2;
constexpr uint8_t kIsUnknown = 4;

void write_record(const RowChange& row, bool is_owed, ByteWriter* out) {
  const uint8_t covered = row.is_covered ? kIsCovered : 0;
  if (row.was_covered == is_owed) return out->write_le<uint8_t>(covered);
  if (row.replaced == nullptr) return out->write_le<uint8_t>(covered | kIsUnknown);
  const RowMark mark = mark_record(*row.replaced);
  out->write_le<uint8_t>(covered | kHasMark);
  out->write_le<uint32_t>(content_of(mark));
  out->write_le<uint64_t>(mark.check);
}

bool read_record_state(ByteReader* in, CommitMarks::Record* record) {
  uint8_t state = 0;
  if (!in->read_u8(&state) || state > (kIsCovered | kIsUnknown)) return false;
  record->is_covered = (state & kIsCovered) != 0;
  record->is_unknown = (state & kIsUnknown) != 0;
  if (record->is_covered && record->change->erases) return false;
  if ((state & kHasMark) == 0) return true;
  uint32_t content = 0;
  uint64_t check = 0;
  if (!in->read_fixed32_le(&content) || !in->read_fixed64_le(&check)) return false;
  record->replaced = make_mark(record->change->key, content, check);
  return true;
}

void write_whole_marks(std::span<const RowBlock* const> records, ByteWriter* out) {
  out->write_varint(records.size());
  for (const RowBlock* const record : records) {
    const RowMark mark = mark_record(*record);
    out->write_le<uint64_t>(mark.element);
    out->write_le<uint64_t>(mark.check);
  }
}

bool read_whole_marks(ByteReader* in, std::vector<RowMark>* marks) {
  marks->clear();
  uint64_t count = 0;
  if (!in->read_varint64(&count)) return false;
  while (marks->size() < count) {
    RowMark& mark = marks->emplace_back();
    if (!in->read_fixed64_le(&mark.element) || !in->read_fixed64_le(&mark.check)) return false;
  }
  return true;
}

bool read_slot_keys(ByteReader* in, std::vector<SlotKeys>* keys) {
  keys->clear();
  uint64_t count = 0;
  if (!in->read_varint64(&count)) return false;
  while (keys->size() < count) {
    uint16_t slot = 0;
    uint32_t zigzag = 0;
    if (!in->read_fixed16_le(&slot) || !in->read_varint32(&zigzag) || slot >= kSlotCount)
      return false;
    const int64_t half = zigzag / 2;
    keys->push_back({slot, zigzag % 2 == 0 ? half : -half - 1});
  }
  return true;
}

}  // namespace

CommitMarks mark_unlogged_commit(const RowChanges& rows, bool dead_rows) {
  CommitMarks marks;
  marks.killed = rows.killed;
  marks.dead_rows = dead_rows;
  marks.keys = rows.keys;
  const auto keep = [&marks](const RowBlock& record) {
    marks.kept.push_back(mark_record(record));
    if (is_row_key(record.key())) marks.databases |= area_bit(record.key());
  };
  for (const RowBlock* const record : rows.dropped) marks.dropped.push_back(mark_record(*record));
  for (const RowBlock* const record : rows.kept) keep(*record);
  for (const RowChange& row : rows.rows) {
    if (row.was_covered) marks.dropped.push_back(mark_record(*row.replaced));
    if (row.is_covered) keep(*row.written);
  }
  return marks;
}

void encode_commit_marks(const RowChanges& rows, bool dead_rows,
                         std::span<const CommitChange> changes,
                         const std::function<bool(uint32_t number)>& is_owed, std::string* out) {
  constexpr size_t kMaxRecordBytes = 13;
  const size_t begin = out->size();
  out->resize(begin + 1 + 3 * kMaxVarint64Bytes + rows.rows.size() * kMaxRecordBytes +
              rows.keys.size() * (sizeof(uint16_t) + kMaxVarint64Bytes) +
              (rows.dropped.size() + rows.kept.size()) * sizeof(RowMark));
  ByteWriter writer(out->data() + begin);
  writer.write_le<uint8_t>(static_cast<uint8_t>(rows.killed) | (dead_rows ? kCoversDeadRows : 0));
  size_t next = 0;
  for (const CommitChange& change : changes) {
    if (!has_mark(change.key)) continue;
    assert(next < rows.rows.size());
    const RowChange& row = rows.rows[next++];
    assert(row.replaced == nullptr || row.replaced->key() == change.key);
    // When all rows die, the trees forget what was owed.
    const bool may_be_owed = !change.is_first && rows.killed != KilledRows::kAll;
    write_record(row, may_be_owed && is_owed(change.number), &writer);
  }
  assert(next == rows.rows.size());
  writer.write_varint(rows.keys.size());
  for (const auto& [slot, delta] : rows.keys) {
    writer.write_le<uint16_t>(slot);
    writer.write_varint(static_cast<uint64_t>(delta >= 0 ? 2 * delta : -2 * delta - 1));
  }
  write_whole_marks(rows.dropped, &writer);
  write_whole_marks(rows.kept, &writer);
  out->resize(static_cast<size_t>(writer.end() - out->data()));
}

bool CommitMarks::decode(std::string_view bytes, std::span<const CommitChange> changes) {
  ByteReader in(bytes);
  uint8_t flags = 0;
  if (!in.read_u8(&flags) || flags > (kKilledMask | kCoversDeadRows)) return false;
  if ((flags & kKilledMask) > static_cast<uint8_t>(KilledRows::kAll)) return false;
  killed = static_cast<KilledRows>(flags & kKilledMask);
  dead_rows = (flags & kCoversDeadRows) != 0;
  records.clear();
  for (const CommitChange& change : changes) {
    if (has_mark(change.key) && !read_record_state(&in, &records.emplace_back(&change)))
      return false;
  }
  const bool is_sound = read_slot_keys(&in, &keys) && read_whole_marks(&in, &dropped) &&
                        read_whole_marks(&in, &kept) && in.at_end();
  databases = kept.empty() ? 0 : database_bit(kLibraryDb);  // only libraries outlive all flushes
  return is_sound;
}

}  // namespace syntropy

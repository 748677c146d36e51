#include "storage/types/string_reader.h"

#include <algorithm>

#include "storage/keyspace/large/string_pieces.h"

namespace syntropy {

StringReader::StringReader(Tick& tick, uint16_t db, std::string_view key) : tick_(tick) {
  if (const std::optional<StoredValue> value = find_value(tick, db, key)) open(*value);
}

void StringReader::open(const StoredValue& value) {
  value_ = value;
  if (value.row.kind == RowKind::kLongString) {
    size_ = parse_long_string(value.row)->bytes;
  } else if (exists()) {
    whole_ = string_value(value.row, &digits_);
    size_ = whole_.size();
  }
}

std::string_view StringReader::read(uint64_t offset, uint64_t count) {
  if (offset >= size_) return {};
  if (value_.row.kind != RowKind::kLongString) return whole_.substr(offset, count);
  count = std::min(count, size_ - offset);
  if (!tick_.allow_long_read(count / kPieceBytes)) return {};
  buffer_.clear();
  StringPieces(tick_.store(), value_.physical_db, value_.key, value_.row)
      .read(offset, count, &buffer_);
  return buffer_;
}

void StringReader::read_chunks(uint64_t offset, uint64_t count,
                               const std::function<bool(uint64_t, std::string_view)>& visit) {
  constexpr uint64_t kChunkBytes = 16 * kPieceBytes;
  for (const uint64_t end = offset + count; offset < end;) {
    const std::string_view chunk =
        read(offset, std::min(kChunkBytes - offset % kPieceBytes, end - offset));
    if (chunk.empty() || !visit(offset, chunk)) return;
    offset += chunk.size();
  }
}

void write_range(Tick& tick, uint16_t db, std::string_view key, uint64_t offset,
                 std::string_view bytes) {
  const RowView row = tick.get(db, key).value_or(RowView{RowKind::kString, {}, 0, {}});
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.locate(db, key);
  if (!at.known || !is_string(row)) return;  // the command will be run again, or fail
  if (row.kind != RowKind::kLongString) {
    DigitsBuffer digits;
    const std::string_view whole = string_value(row, &digits);
    const uint64_t size = std::max<uint64_t>(whole.size(), offset + bytes.size());
    if (size <= store.shared().part_limits.changed_string_bytes ||
        !store.shared().formats.allows(FormatLevel::kAllTypes)) {
      std::string value(size, '\0');
      whole.copy(value.data(), whole.size());
      bytes.copy(value.data() + offset, bytes.size());
      return tick.put(db, key, RowKind::kString, value, row.expires_at_ms);
    }
    StringPieces::create(store, at, key, whole, row.expires_at_ms);
  }
  StringPieces(store, at.db, key, *decode_row(at.row->value())).write(at, offset, bytes);
  tick.set_changes(tick.take_changes() + 1);
}

}  // namespace syntropy

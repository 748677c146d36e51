#include "storage/types/string_reader.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "storage/base/request_budget.h"

namespace syntropy {
namespace {

// Whether the request may pass over so many bytes, and has room for a copy that it will soon drop.
bool allow_string_copy(uint64_t bytes) {
  RequestBudget& budget = RequestBudget::current();
  return RequestBudget::Hold(&budget).add(bytes) && budget.take_pass(bytes);
}

}  // namespace

StringReader::StringReader(Tick& tick, uint16_t db, std::string_view key) : tick_(tick) {
  value_.key = key;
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

StringPieces& StringReader::pieces() {
  if (!pieces_) pieces_.emplace(tick_.store(), value_.physical_db, value_.key, value_.row);
  return *pieces_;
}

void StringReader::add_input() const {
  RequestBudget::current().add_stored_input(XXH3_64bits(value_.key.data(), value_.key.size()),
                                            size_ / RequestBudget::kBytesPerInputByte);
}

std::string_view StringReader::read(uint64_t offset, uint64_t count) {
  if (offset >= size_) return {};
  count = std::min(count, size_ - offset);
  if (value_.row.kind != RowKind::kLongString)
    return RequestBudget::current().take_pass(count) ? whole_.substr(offset, count) : "";
  if (!tick_.long_command().allow_read(count / kPieceBytes)) return {};
  if (count > kPieceBytes) add_input();
  if (!allow_string_copy(count)) return {};
  buffer_.clear();
  pieces().read(offset, count, &buffer_);
  return buffer_;
}

void StringReader::read_chunks(uint64_t offset, uint64_t count, const ChunkVisitor& visit) {
  constexpr uint64_t kChunkBytes = 16 * kPieceBytes;
  for (const uint64_t end = offset + count; offset < end;) {
    const std::string_view chunk =
        read(offset, std::min(kChunkBytes - offset % kPieceBytes, end - offset));
    if (chunk.empty() || !visit(offset, chunk)) return;
    offset += chunk.size();
  }
}

void StringReader::read_stored_chunks(uint64_t offset, uint64_t count, const ChunkVisitor& visit) {
  const bool is_mostly_holes =
      value_.row.kind == RowKind::kLongString && count / kPieceBytes > 2 * pieces().count();
  if (!is_mostly_holes) return read_chunks(offset, count, visit);
  if (!tick_.long_command().allow_read(pieces().count())) return;
  for (const uint64_t number : pieces().numbers()) {
    const uint64_t from = std::max(number * kPieceBytes, offset);
    const uint64_t to = std::min((number + 1) * kPieceBytes, offset + count);
    if (from >= to) continue;
    const std::string_view chunk = read(from, to - from);
    if (chunk.empty() || !visit(from, chunk)) return;
  }
}

SparseString StringReader::read_sparse() {
  if (value_.row.kind == RowKind::kLongString) {
    const uint64_t count = pieces().count();
    if (!tick_.long_command().allow_read(count)) return {};
    // The pieces become input as they are read, which is too late to allow their copy.
    if (size_ <= 2 * count * kPieceBytes) add_input();
    return allow_string_copy(count * kPieceBytes) ? pieces().read_sparse() : SparseString{};
  }
  if (!allow_string_copy(size_)) return {};
  SparseString string{size_};
  for (uint64_t offset = 0; offset < size_; offset += kPieceBytes)
    string.pieces.emplace(offset / kPieceBytes, whole_.substr(offset, kPieceBytes));
  return string;
}

void put_sparse(Tick& tick, uint16_t db, std::string_view key, SparseString string,
                uint64_t expires_at_ms) {
  TickStore& store = tick.store_to_write();
  if (string.size <= store.shared().part_limits.string_bytes) {
    std::string whole(string.size, '\0');
    for (const auto& [number, bytes] : string.pieces)
      bytes.copy(whole.data() + number * kPieceBytes, bytes.size());
    return tick.put(db, key, RowKind::kString, whole, expires_at_ms);
  }
  tick.put(db, key, RowKind::kString, {}, expires_at_ms);  // counts as the change, and as the use
  RowPlace& at = store.locate(db, key);
  if (!at.known || (expires_at_ms != 0 && expires_at_ms <= tick.now_ms())) return;
  StringPieces::create(store, at, key, std::move(string), expires_at_ms);
}

void StringReader::write(uint16_t db, uint64_t offset, std::string_view bytes) {
  const std::string_view key = value_.key;
  TickStore& store = tick_.store_to_write();
  RowPlace& at = store.locate(db, key);
  // Otherwise the command will be run again, or fail. A key that was missed is not absent.
  if (!at.known || is_other_type() || (!exists() && !store.rows().ok())) return;
  if (value_.row.kind != RowKind::kLongString) {
    const uint64_t size = std::max<uint64_t>(size_, offset + bytes.size());
    if (size <= store.shared().part_limits.changed_string_bytes) {
      std::string value(size, '\0');
      whole_.copy(value.data(), whole_.size());
      bytes.copy(value.data() + offset, bytes.size());
      return tick_.put(db, key, RowKind::kString, value, expires_at_ms());
    }
    StringPieces::create(store, at, key, whole_, expires_at_ms());
    pieces_.emplace(store, at.db, key, *decode_row(at.row->value()));
  }
  pieces().write(at, offset, bytes);
  tick_.set_changes(tick_.take_changes() + 1);
}

void write_range(Tick& tick, uint16_t db, std::string_view key, uint64_t offset,
                 std::string_view bytes) {
  StringReader(tick, db, key).write(db, offset, bytes);
}

}  // namespace syntropy

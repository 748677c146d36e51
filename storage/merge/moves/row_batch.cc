#include "storage/merge/moves/row_batch.h"

#include <algorithm>

#include "storage/base/last_stamp.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

void put_sized(std::string* out, std::string_view bytes) {
  put_varint64(out, bytes.size());
  out->append(bytes);
}

bool read_sized(ByteReader* reader, std::string_view* bytes) {
  uint64_t size = 0;
  return reader->read_varint64(&size) && reader->read_bytes(size, bytes);
}

bool is_within(const PositionRange& range, const SlotRanges& slots) {
  return range.begin < range.end && std::ranges::any_of(slots.ranges(), [&](SlotRange some) {
           const PositionRange outer = PositionRange::of(some);
           return outer.begin <= range.begin && range.end <= outer.end;
         });
}

bool read_range(ByteReader* reader, const SlotRanges& slots, RowBatch* batch) {
  PositionRange range;
  if (!reader->read_fixed64_le(&range.begin)) return false;
  std::string_view last_key;
  for (RowBatch::Row row; read_sized(reader, &row.key) && !row.key.empty();) {
    if (!read_sized(reader, &row.value) || row.key.size() < sizeof(RowPosition)) return false;
    if (row.key <= last_key || position_of_row(row.key) < range.begin) return false;
    if (is_library_row(row.key)) return false;
    last_key = row.key;
    batch->rows.push_back(row);
  }
  if (!reader->ok() || !reader->read_fixed64_le(&range.end)) return false;
  batch->ranges.push_back({range, batch->rows.size()});
  return is_within(range, slots) && (last_key.empty() || position_of_row(last_key) < range.end);
}

}  // namespace

std::string key_at(RowPosition position) {
  std::string key;
  put_fixed64_be(&key, position);
  return key;
}

void RowBatchBuilder::begin_range(RowPosition begin) { put_fixed64_le(&ranges_, begin); }

void RowBatchBuilder::add_row(std::string_view key, std::string_view value) {
  put_sized(&ranges_, key);
  put_sized(&ranges_, value);
}

void RowBatchBuilder::end_range(RowPosition end) {
  put_sized(&ranges_, {});
  put_fixed64_le(&ranges_, end);
}

std::string RowBatchBuilder::finish(const RowBatchHeader& header) const {
  std::string bytes;
  put_fixed64_le(&bytes, header.clock);
  put_sized(&bytes, header.site_list);
  put_sized(&bytes, header.site_marks);
  bytes.append(ranges_);
  return bytes;
}

Result<RowBatch> decode_row_batch(std::string_view bytes, const SlotRanges& slots) {
  RowBatch batch;
  ByteReader reader(bytes);
  bool is_sound = reader.read_fixed64_le(&batch.header.clock) && batch.header.clock <= kLastStamp &&
                  read_sized(&reader, &batch.header.site_list) &&
                  read_sized(&reader, &batch.header.site_marks);
  while (is_sound && !reader.at_end()) is_sound = read_range(&reader, slots, &batch);
  if (!is_sound) return Status::corruption("a batch of moving rows is ill-formed");
  return batch;
}

}  // namespace syntropy

#include "server/cluster/snapshot/snapshot_message.h"

#include <xxhash.h>

#include <cassert>
#include <utility>

#include "merkle/reply_packing.h"
#include "storage/base/coding.h"
#include "storage/base/text_coding.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr uint64_t kMaxFlushStamps = uint64_t{UINT16_MAX} + 1;

Status ill_formed_reply() { return Status::corruption("a reply of a snapshot is ill-formed"); }

bool read_text_view(ByteReader* reader, std::string_view* text) {
  uint64_t bytes = 0;
  return reader->read_varint64(&bytes) && reader->read_bytes(bytes, text);
}

bool read_coverage(ByteReader* reader, RowCoverage* coverage) {
  uint8_t dead_rows = 0;
  uint64_t stamps = 0;
  if (!reader->read_u8(&dead_rows) || dead_rows > 1) return false;
  if (!reader->read_varint64(&stamps) || stamps > kMaxFlushStamps) return false;
  coverage->dead_rows = dead_rows == 1;
  coverage->flush_stamps.resize(stamps);
  for (HlcStamp& stamp : coverage->flush_stamps) reader->read_fixed64_le(&stamp);
  std::string_view watermark_bytes;
  std::string_view overrun_bytes;
  if (!read_text_view(reader, &watermark_bytes) || !read_text_view(reader, &overrun_bytes))
    return false;
  Result<ExpiryWatermark> watermark = decode_watermark(watermark_bytes);
  if (!watermark.ok()) return false;
  coverage->watermark = *std::move(watermark);
  if (overrun_bytes.empty()) return true;
  const Result<Overrun> overrun = decode_overrun(overrun_bytes);
  if (overrun.ok()) coverage->overrun = *overrun;
  return overrun.ok();
}

// A page that ended where it began would be asked for again and again.
bool read_page_range(ByteReader* reader, const RecordRange& asked, RecordRange* range) {
  range->from = asked.from;
  return read_text(reader, &range->end) && range->end > asked.from && range->end <= asked.end;
}

}  // namespace

std::string encode_install_request(const InstallRequest& request) {
  std::string bytes(1, static_cast<char>(request.kind));
  switch (request.kind) {
    case InstallRequest::Kind::kOutline:
      break;
    case InstallRequest::Kind::kRows:
      bytes.append(request.of_session);
      break;
    case InstallRequest::Kind::kRecords:
    case InstallRequest::Kind::kSums:
      put_text(&bytes, request.range.from);
      put_text(&bytes, request.range.end);
      request.slots.encode(&bytes);
      break;
  }
  return bytes;
}

Result<InstallRequest> decode_install_request(std::string_view bytes) {
  const auto refusal = [] { return Status::corruption("a request for a snapshot is ill-formed"); };
  ByteReader reader(bytes);
  uint8_t kind = 0;
  if (!reader.read_u8(&kind) || kind > std::to_underlying(InstallRequest::Kind::kSums))
    return refusal();
  InstallRequest request{static_cast<InstallRequest::Kind>(kind)};
  switch (request.kind) {
    case InstallRequest::Kind::kOutline:
      break;
    case InstallRequest::Kind::kRows:
      request.of_session = reader.rest();
      return request;
    case InstallRequest::Kind::kRecords:
    case InstallRequest::Kind::kSums: {
      RecordRange& range = request.range;
      if (!read_text(&reader, &range.from) || !read_text(&reader, &range.end)) return refusal();
      if (range.from < kLocalKeysBegin || range.from >= range.end) return refusal();
      Result<SlotRanges> slots = SlotRanges::decode(&reader);
      if (!slots.ok()) return refusal();
      request.slots = *std::move(slots);
      break;
    }
  }
  if (!reader.at_end()) return refusal();
  return request;
}

uint64_t check_of_request(std::string_view request) {
  return XXH3_64bits(request.data(), request.size());
}

std::string seal_snapshot_reply(std::string body, uint64_t request_check) {
  put_fixed64_le(&body, XXH3_64bits_withSeed(body.data(), body.size(), request_check));
  return pack_reply(body);
}

Result<std::string> unseal_snapshot_reply(std::string_view reply, uint64_t request_check) {
  Result<std::string> body = unpack_reply(reply);
  if (!body.ok()) return body;
  if (body->size() < sizeof(uint64_t)) return ill_formed_reply();
  const size_t bytes = body->size() - sizeof(uint64_t);
  if (load_le<uint64_t>(body->data() + bytes) !=
      XXH3_64bits_withSeed(body->data(), bytes, request_check)) {
    return Status::corruption("a reply of a snapshot is damaged, or answers another request");
  }
  body->resize(bytes);
  return body;
}

std::string encode_outline(const SnapshotOutline& outline) {
  assert(outline.rows.size() == kSlotCount && outline.keys.size() == kSlotCount &&
         outline.index_sums.size() == kSlotCount);
  std::string body;
  put_log_point(outline.point, &body);
  body.push_back(outline.has_damage ? 1 : 0);
  const RowCoverage& coverage = outline.coverage;
  body.push_back(coverage.dead_rows ? 1 : 0);
  put_varint64(&body, coverage.flush_stamps.size());
  for (const HlcStamp stamp : coverage.flush_stamps) put_fixed64_le(&body, stamp);
  put_text(&body, encode_watermark(coverage.watermark));
  put_text(&body, coverage.overrun.until_ms == 0 ? "" : encode_overrun(coverage.overrun));
  put_fixed64_le(&body, outline.clock_bound);
  put_fixed64_le(&body, outline.root_check);
  for (size_t slot = 0; slot < kSlotCount; ++slot) {
    put_varint64(&body, outline.rows[slot]);
    put_varint64(&body, static_cast<uint64_t>(outline.keys[slot]));
    put_fixed64_le(&body, outline.index_sums[slot]);
  }
  return body;
}

Result<SnapshotOutline> decode_outline(std::string_view body) {
  ByteReader reader(body);
  SnapshotOutline outline;
  uint8_t has_damage = 0;
  if (!read_log_point(&reader, &outline.point) || !reader.read_u8(&has_damage) || has_damage > 1 ||
      !read_coverage(&reader, &outline.coverage)) {
    return ill_formed_reply();
  }
  outline.has_damage = has_damage == 1;
  reader.read_fixed64_le(&outline.clock_bound);
  reader.read_fixed64_le(&outline.root_check);
  outline.rows.resize(kSlotCount);
  outline.keys.resize(kSlotCount);
  outline.index_sums.resize(kSlotCount);
  for (size_t slot = 0; slot < kSlotCount; ++slot) {
    uint64_t keys = 0;
    reader.read_varint64(&outline.rows[slot]);
    reader.read_varint64(&keys);
    reader.read_fixed64_le(&outline.index_sums[slot]);
    outline.keys[slot] = static_cast<int64_t>(keys);
  }
  if (!reader.at_end()) return ill_formed_reply();
  return outline;
}

std::string encode_page(std::string_view next, std::string_view records) {
  std::string body;
  put_text(&body, next);
  body.append(records);
  return body;
}

void add_to_page(std::string_view key, std::string_view value, std::string* records) {
  put_text(records, key);
  put_text(records, value);
}

Result<RecordPage> decode_page(std::string_view body, const InstallRequest& request) {
  ByteReader reader(body);
  RecordPage page;
  if (!read_page_range(&reader, request.range, &page.range)) return ill_formed_reply();
  while (!reader.at_end()) {
    RecordPage::Record record;
    if (!read_text_view(&reader, &record.key) || !read_text_view(&reader, &record.value))
      return ill_formed_reply();
    const bool ascends = page.records.empty() || page.records.back().key < record.key;
    if (!ascends || !page.range.contains(record.key) ||
        !is_copied_record(record.key, request.slots)) {
      return Status::corruption("a snapshot has a record that was not asked for");
    }
    page.records.push_back(record);
  }
  return page;
}

void add_to_sums(uint16_t slot, uint64_t sum, std::string* records) {
  ByteWriter writer = append_room(records, sizeof(slot) + sizeof(sum));
  writer.write_le<uint16_t>(slot);
  writer.write_le<uint64_t>(sum);
}

Result<RecordRange> decode_sums(std::string_view body, const InstallRequest& request,
                                std::vector<uint64_t>* sums) {
  assert(sums->size() == kSlotCount);
  ByteReader reader(body);
  RecordRange range;
  if (!read_page_range(&reader, request.range, &range)) return ill_formed_reply();
  while (!reader.at_end()) {
    uint16_t slot = 0;
    uint64_t sum = 0;
    if (!reader.read_fixed16_le(&slot) || !reader.read_fixed64_le(&sum) || slot >= kSlotCount)
      return ill_formed_reply();
    (*sums)[slot] ^= sum;
  }
  return range;
}

}  // namespace syntropy

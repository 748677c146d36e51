#include "storage/row/part_records.h"

#include <algorithm>
#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint64_t PartSummary::*kNumbers[] = {
    &PartSummary::rows,         &PartSummary::listed,         &PartSummary::expiring,
    &PartSummary::name_bytes,   &PartSummary::last_expiry_ms, &PartSummary::pages,
    &PartSummary::stored_pages, &PartSummary::nodes,          &PartSummary::stored_nodes,
    &PartSummary::seed,         &PartSummary::first,          &PartSummary::restamp_floor,
    &PartSummary::restamped_to};
constexpr Version PartSummary::*kVersions[] = {&PartSummary::newest, &PartSummary::oldest_listed,
                                               &PartSummary::floor};

constexpr size_t kSummaryBytes =
    (std::size(kNumbers) + 2 * std::size(kVersions)) * sizeof(uint64_t);
static_assert(kPartSummaryRecordBytes == kPartRecordHeaderBytes + kSummaryBytes);

void write_owner(char* room, char prefix, std::string_view head_row_key, RowKind kind) {
  ByteWriter writer(room);
  writer.write_le<uint8_t>(static_cast<uint8_t>(prefix));
  writer.write_bytes(head_row_key);
  writer.write_le<uint8_t>(static_cast<uint8_t>(kind));
}

// Zero bytes follow the owner.
std::string key_of_owner(char prefix, std::string_view head_row_key, RowKind kind, size_t zeros) {
  std::string key(1 + head_row_key.size() + 1 + zeros, '\0');
  write_owner(key.data(), prefix, head_row_key, kind);
  return key;
}

}  // namespace

std::string part_record_key(char prefix, std::string_view head_row_key, RowKind kind) {
  return key_of_owner(prefix, head_row_key, kind, 0);
}

void set_part_record_key(char prefix, std::string_view head_row_key, RowKind kind,
                         std::string* key) {
  key->resize(1 + head_row_key.size() + 1);
  write_owner(key->data(), prefix, head_row_key, kind);
}

std::string order_node_key(std::string_view head_row_key, RowKind kind) {
  constexpr size_t kNodeBytes = 1 + sizeof(uint32_t);
  std::string key = key_of_owner(kPartPagePrefix, head_row_key, kind, kNodeBytes);
  key[key.size() - kNodeBytes] = '\xFF';
  return key;
}

std::string directory_page_key(std::string_view head_row_key, RowKind kind) {
  return key_of_owner(kPartPagePrefix, head_row_key, kind, sizeof(uint32_t));
}

std::string part_records_of_slot(char prefix, uint32_t slot) {
  std::string key(1, prefix);
  put_fixed16_be(&key, static_cast<uint16_t>(slot));
  return key;
}

Result<PartOwner> owner_of_record(std::string_view key) {
  if (key.size() < 2) return Status::corruption("the key of a part record is too short");
  const Result<RowKeyView> head = decode_row_key(key.substr(1, key.size() - 2));
  if (!head.ok()) return head.status();
  return PartOwner{head->db, head->key, static_cast<RowKind>(key.back())};
}

std::string part_expiry_key(uint64_t expires_at_ms, std::string_view row_key) {
  std::string key(1, kPartExpiryPrefix);
  put_fixed64_be(&key, expires_at_ms);
  key.append(row_key);
  return key;
}

std::string encode_part_record(const PartRecord& record) {
  std::string value;
  ByteWriter writer = append_room(&value, kPartRecordHeaderBytes + record.body.size());
  write_part_record(&writer, record);
  return value;
}

void write_part_summary(ByteWriter writer, uint16_t db, const PartSummary& summary) {
  write_part_record(&writer, {db, summary.newest.stamp, {}});
  for (const auto number : kNumbers) writer.write_le<uint64_t>(summary.*number);
  for (const auto version : kVersions) write_version(&writer, summary.*version);
}

std::string encode_part_summary(uint16_t db, const PartSummary& summary) {
  std::string value(kPartSummaryRecordBytes, '\0');
  write_part_summary(ByteWriter(value.data()), db, summary);
  return value;
}

Result<PartSummary> decode_part_summary(std::string_view value) {
  PartSummary summary;
  const std::string_view body = decode_part_record(value).value_or(PartRecord{}).body;
  if (body.size() == kSummaryBytes) {
    const char* from = body.data();
    const auto take = [&from] {
      return load_le<uint64_t>(std::exchange(from, from + sizeof(uint64_t)));
    };
    for (const auto number : kNumbers) summary.*number = take();
    for (const auto version : kVersions) summary.*version = {take(), take()};
  }
  const uint64_t records = std::max(summary.pages, summary.nodes);
  if (body.size() != kSummaryBytes || records > UINT32_MAX ||
      (records == 0 && summary.listed != 0)) {
    return Status::corruption("the summary of a large value is ill-formed");
  }
  return summary;
}

}  // namespace syntropy

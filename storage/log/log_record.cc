#include "storage/log/log_record.h"

#include <cassert>
#include <utility>

namespace syntropy {
namespace {

constexpr uint8_t kRowItem = 1;
constexpr uint8_t kPatchItem = 2;

Status ill_formed(const char* what) {
  return Status::corruption(std::string("log record: ") + what);
}

}  // namespace

void LogRecordBuilder::begin_item(uint8_t item, std::string_view key, size_t value_bytes) {
  if (record_.empty()) put_fixed32_le(&record_, 0);
  record_.push_back(static_cast<char>(item));
  put_varint32(&record_, static_cast<uint32_t>(key.size()));
  record_.append(key);
  put_varint32(&record_, static_cast<uint32_t>(value_bytes));
}

void LogRecordBuilder::add_row(std::string_view row_key, std::string_view row_value) {
  begin_item(kRowItem, row_key, row_value.size());
  record_.append(row_value);
}

void LogRecordBuilder::add_spliced_row(std::string_view row_key, std::string_view before,
                                       Splices splices) {
  begin_item(kRowItem, row_key, spliced_bytes(before.size(), splices));
  for_each_stretch(before, splices, [this](std::string_view bytes) { record_.append(bytes); });
}

void LogRecordBuilder::add_patch(std::string_view row_key, std::string_view patch,
                                 uint64_t whole_hash) {
  assert(whole_hash != 0);
  begin_item(kPatchItem, row_key, patch.size());
  record_.append(patch);
  put_fixed64_le(&record_, whole_hash);
}

Result<std::string> LogRecordBuilder::take() {
  assert(!empty());
  std::string record = std::exchange(record_, {});
  const size_t body = record.size() - kLogRecordHeaderBytes;
  if (body > kMaxLogRecordBody) {
    return Status::invalid_argument("the changes of one tick are too large for a log record");
  }
  store_le<uint32_t>(record.data(), static_cast<uint32_t>(body));
  return record;
}

Result<size_t> log_record_size(std::string_view bytes) {
  if (bytes.size() < kLogRecordHeaderBytes) return size_t{0};
  const uint32_t body = load_le<uint32_t>(bytes.data());
  if (body == 0 || body > kMaxLogRecordBody) return ill_formed("invalid size");
  const size_t size = kLogRecordHeaderBytes + body;
  return size <= bytes.size() ? size : size_t{0};
}

Result<size_t> whole_log_records(std::string_view bytes) {
  size_t whole = 0;
  while (true) {
    Result<size_t> size = log_record_size(bytes.substr(whole));
    if (!size.ok()) return size;
    if (*size == 0) return whole;
    whole += *size;
  }
}

Status LogRecordReader::open_record() {
  Result<size_t> size = log_record_size(rest_);
  if (!size.ok()) return size.status();
  if (*size == 0) return ill_formed("cut off");
  body_ = ByteReader(rest_.substr(kLogRecordHeaderBytes, *size - kLogRecordHeaderBytes));
  rest_.remove_prefix(*size);
  return {};
}

Result<bool> LogRecordReader::next(LogItem* item) {
  if (body_.at_end()) {
    if (rest_.empty()) return false;
    const Status opened = open_record();
    if (!opened.ok()) return opened;
  }
  *item = {};
  uint8_t kind = 0;
  uint32_t bytes = 0;
  body_.read_u8(&kind);
  if (kind != kRowItem && kind != kPatchItem) return ill_formed("unknown item");
  body_.read_varint32(&bytes);
  body_.read_bytes(bytes, &item->row_key);
  body_.read_varint32(&bytes);
  body_.read_bytes(bytes, &item->row_value);
  if (kind == kPatchItem) body_.read_fixed64_le(&item->whole_hash);
  if (!body_.ok()) return ill_formed("cut off");
  if (kind == kPatchItem && item->whole_hash == 0) return ill_formed("a patch has no hash");
  return true;
}

}  // namespace syntropy

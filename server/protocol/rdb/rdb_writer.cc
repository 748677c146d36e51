#include "server/protocol/rdb/rdb_writer.h"

#include <utility>

#include "server/protocol/rdb/rdb_functions.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

// Opcodes and types of rdb_reader.h's grammar.
constexpr char kAux = '\xFA';
constexpr char kExpiryMs = '\xFC';
constexpr char kSelectDatabase = '\xFE';
constexpr char kEnd = '\xFF';
constexpr uint8_t kTypeString = 0;

}  // namespace

RdbWriter::RdbWriter(uint64_t written_s, RdbDialect dialect) {
  switch (dialect) {
    case RdbDialect::kRedis70:
      bytes_ = "REDIS00" + std::to_string(kRdbVersion);
      aux("redis-ver", "7.0.15");
      break;
    case RdbDialect::kRedis74:
      bytes_ = "REDIS00" + std::to_string(kFieldExpiryRdbVersion);
      aux("redis-ver", "7.4.0");
      break;
    case RdbDialect::kValkey9:
      bytes_ = "VALKEY0" + std::to_string(kValkeyRdbVersion);
      aux("valkey-ver", "9.0.0");
      break;
  }
  aux("redis-bits", "64");
  aux("ctime", std::to_string(written_s));
}

void RdbWriter::aux(std::string_view name, std::string_view value) {
  bytes_.push_back(kAux);
  append_rdb_string(&bytes_, name);
  append_rdb_string(&bytes_, value);
}

void RdbWriter::put(uint32_t database, std::string_view key, std::string_view value,
                    std::optional<uint64_t> expires_at_ms) {
  begin(database, expires_at_ms, kTypeString, key);
  append_rdb_string(&bytes_, value);
}

void RdbWriter::put_library(std::string_view code) { append_rdb_library(&bytes_, code); }

std::string* RdbWriter::begin(uint32_t database, std::optional<uint64_t> expires_at_ms,
                              uint8_t type, std::string_view key) {
  if (database_ != database) {
    database_ = database;
    bytes_.push_back(kSelectDatabase);
    append_rdb_length(&bytes_, database);
  }
  if (expires_at_ms) {
    bytes_.push_back(kExpiryMs);
    put_fixed64_le(&bytes_, *expires_at_ms);
  }
  bytes_.push_back(static_cast<char>(type));
  append_rdb_string(&bytes_, key);
  return &bytes_;
}

void RdbWriter::finish() {
  bytes_.push_back(kEnd);
  crc_.process_bytes(bytes_.data() + summed_, bytes_.size() - summed_);
  put_fixed64_le(&bytes_, crc_.checksum());
  summed_ = bytes_.size();
}

std::string RdbWriter::take() {
  crc_.process_bytes(bytes_.data() + summed_, bytes_.size() - summed_);
  summed_ = 0;
  return std::exchange(bytes_, {});
}

}  // namespace syntropy

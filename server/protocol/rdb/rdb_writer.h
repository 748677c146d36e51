// RdbWriter: writes a Redis dump. The grammar is in rdb_reader.h.
//
// Thread safety: none.
#pragma once

#include <boost/crc.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/protocol/rdb/rdb_value.h"

namespace syntropy {

class RdbWriter {
 public:
  /// Begins the file. `written_s`: Unix time, told in it.
  explicit RdbWriter(uint64_t written_s, RdbDialect dialect = RdbDialect::kRedis70);

  void put(uint32_t database, std::string_view key, std::string_view value,
           std::optional<uint64_t> expires_at_ms);
  /// Begins a key of that RDB type. The caller appends its value to the result, and may take() in
  /// between. The result is valid as long as this.
  std::string* begin(uint32_t database, std::optional<uint64_t> expires_at_ms, uint8_t type,
                     std::string_view key);
  void put_library(std::string_view code);
  /// Ends the file.
  void finish();

  /// Bytes that nobody has taken.
  size_t size() const { return bytes_.size(); }
  std::string take();

 private:
  void aux(std::string_view name, std::string_view value);

  std::string bytes_;
  size_t summed_ = 0;  // of bytes_, into crc_
  std::optional<uint32_t> database_;
  boost::crc_optimal<64, 0xAD93D23594C935A9, 0, 0, true, true> crc_;
};

}  // namespace syntropy

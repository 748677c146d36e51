// Strings and lengths as Redis' RDB format has them, and the payload of DUMP and RESTORE that they are
// in; what else a payload can hold is in server/protocol/rdb/rdb_value.h.
//
//   payload  = type value version crc
//   type     = %x00                       the value is a string; other types are others
//   string   = length *byte               raw
//            / %xC0 int8 / %xC1 int16 / %xC2 int32     little endian; the value is its decimal text
//            / %xC3 length length *byte   LZF: compressed length, original length, bytes
//   length   = %b00 6bit / %b01 14bit     big endian
//            / %x80 32bit / %x81 64bit    big endian
//   version  = 16bit                      little endian; 1..14 and 80 are read
//   crc      = 64bit                      little endian; of all before it
//
// The checksum is CRC-64 with Jones' polynomial 0xAD93D23594C935A9, reflected, no initial or final
// xor; of "123456789" it is 0xE9C6D914C4B8D9CA. The value 1 is `00 C0 01 0A 00` and its checksum.
//
// Encoding makes the choices of redis-server 7.0 (integers up to 32 bits, LZF above 20 bytes when
// it saves at least four), so both dump the same bytes for the same value.
//
// Thread safety: pure functions.
// Source: redis-server 7.0.15's payloads (check vectors in tests/server/protocol/rdb_string_test.cc).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// What is written: that of Redis 7.0, or of Redis 7.4 where fields of a hash expire.
inline constexpr uint16_t kRdbVersion = 10;
inline constexpr uint16_t kFieldExpiryRdbVersion = 12;
/// The newest that can be read: of Redis 8.8, and of Valkey 9, which counts from 80 on.
inline constexpr uint16_t kMostRdbVersion = 14;
inline constexpr uint16_t kValkeyRdbVersion = 80;

/// CRC-64 of `data` as in a payload's footer.
uint64_t rdb_crc64(std::string_view data);

/// Append `length` and `string` (see above).
void append_rdb_length(std::string* out, uint64_t length);
void append_rdb_string(std::string* out, std::string_view value);

/// The payload of a string value.
std::string encode_dump_string(std::string_view value);

/// A payload of whatever content: with version and checksum behind it.
std::string seal_dump_payload(std::string content, uint16_t version = kRdbVersion);

/// Ok when the footer's version can be read here and its checksum is right; kCorruption otherwise
/// (RESTORE answers "ERR DUMP payload version or checksum are wrong").
Status verify_dump_payload(std::string_view payload);

/// What is between type and version of a payload that verify_dump_payload() accepted.
struct DumpContent {
  uint8_t type = 0;
  std::string_view body;
  bool valkey = false;  // Valkey wrote it, which means something else by some types
};
/// kCorruption when there is nothing in it.
Result<DumpContent> open_dump_payload(std::string_view payload);

// Taken off the front of `rest`, which stays as it is when they fail.

/// Nothing when there is no length.
std::optional<uint64_t> take_rdb_length(std::string_view* rest);
/// kCorruption: not a well-formed string, or one above `max_bytes`. Never allocates more than the
/// value's length, which is checked against `max_bytes` and against what `rest` can yield before.
Result<std::string> take_rdb_string(std::string_view* rest, size_t max_bytes);

/// The value of `string` (see above), which must be one and nothing behind it. Errors as
/// take_rdb_string().
Result<std::string> decode_rdb_string(std::string_view encoded, size_t max_bytes);

/// "list", or "unknown type 99".
std::string rdb_type_name(uint8_t type);

}  // namespace syntropy

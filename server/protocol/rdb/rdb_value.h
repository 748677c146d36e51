// Values of all types that there are here, in Redis' RDB format: what DUMP, RESTORE, MIGRATE, dumps and
// their import move.
//
//   string  type 0          server/protocol/rdb/rdb_string.h
//   hash    type 4          length *(string string)
//           type 24         min:u64 length *(length string string)       fields may expire: min + n - 1;
//                                                                        0: never
//           9, 13, 16       one string: zipmap, ziplist, listpack        (packed_lists.h)
//           22, 23, 25      as 24 without min, n being the time; listpacks of name, value and time
//           Valkey's 22     length *(string string expiry:i64)           -1: never
//   set     type 2          length *string
//           11, 20          one string: intset, listpack
//   list    type 1          length *string
//           10              one string: ziplist
//           14, 18          length *ziplist; length *(1 string | 2 listpack)
//   sorted  type 5          length *(string score:f64)
//   set     type 3          length *(string n:u8 digits*n)               n 254, 255: +inf, -inf
//           12, 17          one string: ziplist, listpack
//   stream  15, 19, 21, 26, 27   server/protocol/rdb/rdb_stream.h
//   JSON    type 7          server/protocol/rdb/rdb_json.h
//   own     type 200        string:name type value        a type that Redis lacks, in the shape of one of
//                                                         the above; only in the payload of DUMP
//
// Written are 0, 1, 2, 4, 5, 7 and 19, the forms that the most versions read. A hash with a field that
// expires is written as its RdbDialect says.
//
// A few compressed bytes can stand for millions of elements. So a large value is first checked and
// counted without keeping its elements, and only then unpacked.
//
// Thread safety: pure functions and values.
// Source: as server/protocol/rdb/packed_lists.h.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/base/value_content.h"

namespace syntropy {

/// Who can read what is written. They differ in how they take fields that expire.
enum class RdbDialect : uint8_t {
  kRedis70,  // version 10, for all servers: the expiry of fields is left out
  kRedis74,  // version 12, type 24
  kValkey9,  // version 80, type 22
};

/// Writes a hash, set, list or sorted set, one element at a time.
class RdbElementWriter {
 public:
  /// `first_expiry_ms`: of the field that expires first; 0: none does.
  RdbElementWriter(ValueShape type, uint64_t first_expiry_ms, RdbDialect dialect);

  uint8_t rdb_type() const { return rdb_type_; }
  /// Appends what comes between the type and the elements, of which exactly `count` must follow.
  void begin(std::string* out, uint64_t count) const;
  void add(std::string* out, const ValueElement& element) const;

 private:
  const uint64_t first_expiry_ms_;
  const uint8_t rdb_type_;
};

/// The payload that DUMP answers. Its version is the lowest that has the type.
std::string encode_dump_value(const ValueContent& value);

/// Whether all values of that type are read here. Valkey means something else by some.
bool is_known_rdb_type(uint8_t type, bool valkey);

/// The value of that type that `body` is.
///   kInvalidArgument  a type that has no place here, which the message names; or a collection that is
///                     too large to be written (storage/base/limits.h)
///   kCorruption       ill-formed, with bytes left over, an element named twice, or above `max_bytes`
///                     in all
Result<ValueContent> read_rdb_value(uint8_t type, std::string_view body, size_t max_bytes,
                                    bool valkey = false);
/// The same of a payload that verify_dump_payload() accepted. There, no elements are kCorruption.
Result<ValueContent> decode_dump_value(std::string_view payload, size_t max_bytes);
/// The same, but it calls `take` with each piece of a large collection except the last, which it
/// returns. It keeps 8 bytes for each element, and the groups of a stream. After an error, drop the pieces.
/// kIncomplete: an element may be named twice, and only decode_dump_value() can tell.
Result<ValueContent> decode_dump_pieces(std::string_view payload, size_t max_bytes,
                                        const std::function<void(const ValueContent&)>& take);
/// Whether the payload claims to hold a string.
bool is_string_payload(std::string_view payload);

}  // namespace syntropy

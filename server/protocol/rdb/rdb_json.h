// JSON documents in Redis' RDB format. They are values of the module type ReJSON-RL, in Redis and in Valkey.
//
//   value := id:length part* 0          the id has nine letters of six bits each, and ten bits of encoding
//   part  := 2 length | 5 string
//
//   encoding 2   the text, a number, and two strings if that is not 0
//   encoding 3   the text. This one is written, because all versions read it
//   encoding 4   CBOR (storage/json/cbor_reader.h), from Redis 8.8 on
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/base/value_content.h"

namespace syntropy {

inline constexpr uint8_t kRdbModuleValue = 7;

/// Such as "ReJSON-RL".
std::string module_type_name(uint64_t id);

/// Whether a value of the type kRdbModuleValue begins with the id of one of the encodings above.
bool is_rdb_json(std::string_view body);
/// Of a body that is_rdb_json(). It doesn't parse a text. kCorruption: ill-formed, or above `max_bytes`.
Result<ValueContent> read_rdb_json(std::string_view body, size_t max_bytes);
void append_rdb_json(std::string* out, std::string_view text);

}  // namespace syntropy

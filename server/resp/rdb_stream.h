// Streams in Redis' RDB format: type 15 (Redis 5 and 6), 19 (7.0) and 21 (7.2 to 8.4, Valkey).
//
//   stream   := length *(string:raw_id string:node) entries:length last:id
//               [first:id max_deleted:id added:length]              from type 19 on
//               length *group
//   group    := string last:id [entries_read:length]                from type 19 on
//               length *(raw_id time:u64 count:length) length *consumer
//   consumer := string seen:u64 [active:u64] length *raw_id         active: type 21
//   id       := length length            raw_id := 16 bytes, big-endian
//
// A node is a listpack. Its ids are relative to the raw id before it. Flag 1 marks a deleted entry, and
// flag 2 one that has the node's names.
//
//   node  := living deleted n name*n 0 *entry
//   entry := flags ms sequence (value*n / m (name value)*m) items_in_entry
//
// Thread safety: pure functions.
// Source: as server/resp/packed_lists.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/base/stream_content.h"

namespace syntropy {

/// The type that is written.
inline constexpr uint8_t kRdbStream = 19;

constexpr bool is_rdb_stream(uint8_t type) {
  return type == 15 || type == kRdbStream || type == 21;
}

/// Appends it, without its type.
void append_rdb_stream(std::string* out, const StreamContent& stream);

/// Errors as read_rdb_value() (rdb_value.h). `max_bytes` bounds the unpacked names and values.
Result<StreamContent> read_rdb_stream(uint8_t type, std::string_view body, size_t max_bytes);

}  // namespace syntropy

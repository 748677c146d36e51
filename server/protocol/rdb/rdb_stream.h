// Streams in Redis' RDB format: type 15 (Redis 5 and 6), 19 (7.0), 21 (7.2 to 8.4, Valkey), 26 (8.6)
// and 27 (8.8).
//
//   stream   := length *(string:raw_id string:node) entries:length last:id
//               [first:id max_deleted:id added:length]              from type 19 on
//               length *group [producers]                           from type 26 on
//   group    := string last:id [entries_read:length]                from type 19 on
//               length *(raw_id time:u64 count:length) length *consumer
//               [length *raw_id]                                    type 27: released by XNACK
//   producers := length length length *(string length *(string id)) length length
//   consumer := string seen:u64 [active:u64] length *raw_id         active: from type 21 on
//   id       := length length            raw_id := 16 bytes, big-endian
//
// A node is a listpack. Its ids are relative to the raw id before it. Flag 1 marks a deleted entry, and
// flag 2 one that has the node's names.
//
//   node  := living deleted n name*n 0 *entry
//   entry := flags ms sequence (value*n / m (name value)*m) items_in_entry
//
// `producers` is what XADD IDMP remembers to drop duplicates. The type that is written lacks it, so that
// all servers from Redis 7.0 on read the dump.
// Some old servers miscounted a stream's entries, and Redis loads their dumps. So the entries
// themselves count, not the numbers beside them.
//
// Thread safety: pure functions.
// Source: as server/protocol/rdb/packed_lists.h.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/base/stream_content.h"

namespace syntropy {

/// The type that is written.
inline constexpr uint8_t kRdbStream = 19;

constexpr bool is_rdb_stream(uint8_t type) {
  return type == 15 || type == kRdbStream || type == 21 || type == 26 || type == 27;
}

/// Cuts entries into nodes as large as Redis makes them. Twins stay together, because a node is found
/// by its first id.
class RdbStreamNodes {
 public:
  /// Appends the nodes to `out`; null: only counts them.
  explicit RdbStreamNodes(std::string* out) : out_(out) {}

  /// The ids must not descend.
  void add(StreamContent::Entry entry);
  /// Ends the last node, and returns how many there are.
  uint64_t finish();

 private:
  std::string* const out_;
  std::vector<StreamContent::Entry> node_;
  size_t node_bytes_ = 0;
  uint64_t nodes_ = 0;
};

/// Appends what follows the nodes. It doesn't look at `stream.entries`.
void append_rdb_stream_tail(std::string* out, const StreamContent& stream, uint64_t length,
                            EntryId first_id);

/// Appends it, without its type.
void append_rdb_stream(std::string* out, const StreamContent& stream);

/// Errors as read_rdb_value() (rdb_value.h). `max_bytes` bounds the unpacked names and values.
Result<StreamContent> read_rdb_stream(uint8_t type, std::string_view body, size_t max_bytes);
using StreamPieceTaker = std::function<void(std::vector<StreamContent::Entry> entries)>;
/// As read_rdb_stream(), but once the stream is known to be sound, `take` gets its entries in pieces.
/// Twins stay together. The result has only the last piece.
Result<StreamContent> read_rdb_stream_pieces(uint8_t type, std::string_view body, size_t max_bytes,
                                             const StreamPieceTaker& take);
/// As read_rdb_stream(), of nodes alone, behind their number: a stream that has only these entries.
Result<StreamContent> read_rdb_stream_nodes(std::string_view body, size_t max_bytes);

}  // namespace syntropy

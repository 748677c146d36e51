// StreamNodes: where Redis, with its default options, would begin a new node of a stream.
//
// A stream has no nodes here. But an approximate trim of Redis removes whole nodes, and applications
// and their tests rely on about how much that leaves. A node ends at 100 entries or 4 KiB of listpack
// (server/protocol/rdb/rdb_stream.h has its grammar).
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/entry_id.h"

namespace syntropy {

class StreamNodes {
 public:
  static constexpr uint64_t kMaxEntries = 100;

  /// About how many entries like this one fill a node: 1 to kMaxEntries. `fields` are names and
  /// values in turn.
  static uint64_t entries_like(std::span<const std::string_view> fields);
  /// The same of encoded fields (storage/row/stream_elements.h).
  static uint64_t entries_like(std::string_view fields);

  /// Takes the next entry, with its encoded fields. True if it is the first of a node.
  bool add(EntryId id, std::string_view fields);
  /// Whether the next entry begins a node, however short it is.
  bool is_full() const { return entries_ == kMaxEntries; }

 private:
  // Of the last node.
  EntryId first_id_;
  std::vector<std::string> names_;  // of its first entry
  uint64_t entries_ = 0;
  uint64_t bytes_ = 0;

  std::vector<std::string_view> texts_;  // within add()
};

}  // namespace syntropy

// Writing a stream that was made elsewhere: from its content, or from another key.
//
// The counts and the groups of such a stream get the stamp of this write as their base
// (storage/row/stream_elements.h).
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>

#include "storage/base/stream_content.h"
#include "storage/types/element_writer.h"
#include "storage/types/streams/stream_reader.h"

namespace syntropy {

/// Replaces whatever is at the key by a stream. In a tick that spools, it holds only 24 bytes for each
/// entry, because the pending entries that come last must name their tags.
class StreamImporter {
 public:
  /// `tick` and `key` must outlive this. `expires_at_ms` as Tick::put()'s.
  StreamImporter(Tick& tick, uint16_t db, std::string_view key, uint64_t expires_at_ms)
      : tick_(tick),
        db_(db),
        key_(key),
        writer_(tick, {db, key, RowKind::kStream, /*replaces=*/true, expires_at_ms}) {}

  /// Their ids are above those of earlier calls, so twins come together.
  void add(std::span<const StreamContent::Entry> entries);
  /// `rest` has the last entries, and all else of the stream. Its counts include the earlier entries.
  void finish(const StreamContent& rest);

 private:
  Tick& tick_;
  const uint16_t db_;
  const std::string_view key_;
  ElementWriter writer_;
  std::deque<TaggedId> entries_;  // ascending
};

/// Adds a further piece of a dump: its entries, its counts and its groups. The key holds a stream or
/// nothing, and the tick doesn't spool. kInvalidArgument, with nothing written: the entries don't come
/// behind those of the stream.
Status append_stream(Tick& tick, uint16_t db, std::string_view key, const StreamContent& piece);

/// Replaces whatever is at the key by the stream `from` with its expiry, one element at a time.
void copy_stream(Tick& tick, const StoredValue& from, uint16_t db, std::string_view key);

}  // namespace syntropy

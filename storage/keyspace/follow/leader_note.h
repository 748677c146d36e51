// LeaderNote: what a leader attaches to each commit of a tick (AttachmentTag::kKeyspace), because the records
// don't tell it. No stored state depends on a note.
//
//   note := clock:u64 deleted_bytes:varint                     (little-endian)
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/hlc.h"

namespace syntropy {

struct LeaderNote {
  HlcStamp clock = 0;          // VersionClock::last()
  uint64_t deleted_bytes = 0;  // DeadSpace::note_deleted() of this commit
};

inline void encode_leader_note(const LeaderNote& note, std::string* out) {
  put_fixed64_le(out, note.clock);
  put_varint64(out, note.deleted_bytes);
}

/// nullopt: the bytes are cut off.
inline std::optional<LeaderNote> decode_leader_note(std::string_view bytes) {
  LeaderNote note;
  ByteReader reader(bytes);
  if (!reader.read_fixed64_le(&note.clock) || !reader.read_varint64(&note.deleted_bytes))
    return std::nullopt;
  return note;
}

}  // namespace syntropy

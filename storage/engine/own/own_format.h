// The bytes of a node's own records (own_records.h). Integers are little-endian.
//
//   file   := entry+
//   entry  := check:u64 body_bytes:u32 body                      check: XXH3 of all that follows it in the entry
//   body   := serial:u64 change*                                 each serial is one more than the one before
//   change := 00 name_bytes:varint name                          the record is erased
//           | 01 name_bytes:varint name value_bytes:varint value
//   mark   := check:u64 serial:u64                               check: XXH3 of the serial's bytes
//
//   meta record `own-anchor` := serial:u64
//
// The first entry of a file has all records.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "storage/engine/engine.h"

namespace syntropy {

/// All records, as of one entry.
struct OwnImage {
  uint64_t serial = 0;  // 0: there is no entry
  std::map<std::string, std::string, std::less<>> records;

  /// False: apply() would leave the records as they are.
  bool is_changed_by(const OwnChange& change) const;
  void apply(std::span<const OwnChange> changes);
};

std::string encode_own_entry(uint64_t serial, std::span<const OwnChange> changes);
/// A file of one entry.
std::string encode_own_file(const OwnImage& image);

struct DecodedOwnFile {
  OwnImage image;  // as of the last entry before any that is torn or damaged
  /// An entry that was synced can't be read: the first one, or one that an intact entry follows.
  bool is_damaged = false;
};
DecodedOwnFile decode_own_file(std::string_view bytes);

std::string encode_own_mark(uint64_t serial);
/// 0: the bytes are no mark.
uint64_t decode_own_mark(std::string_view bytes);

/// It is one of the engine's records (commit_log.h).
std::string own_anchor_record_key();

}  // namespace syntropy

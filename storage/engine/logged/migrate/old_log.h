// The write-ahead log of store format 3. Its changes are those of today's log (wal/log_format.h). Its commits have
// numbers in place of offsets, and no lineages:
//
//   commit := 'L' kind:u8 header_check:u32 body_bytes:u64 sequence:u64 durable:u64 body_check:u64 changes
//   checkpoint := first_file:u64 last_file:u64 sequence:u64 begun_sequence:u64
//   mark := sequence:u64 check:u64                                                        (little-endian)
//
// `kind` 0 continues the commit with the number before its own. `kind` 1 continues the commit `durable`, and may
// only begin a file. `body_check` is XXH3-64 of the changes. `header_check` is the lower half of XXH3-64 of the
// 32 bytes behind it, with the seed `file << 40 ^ position << 1 ^ kind`. A clean stop left no checkpoint.
//
// A scan takes each commit for one unit of offset, so the offsets of a migrated log go on from the last number.
//
// Thread safety: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/log_scan.h"

namespace syntropy {

extern const LogGrammar kOldLogGrammar;

/// nullopt if the bytes are no checkpoint of that format.
std::optional<LogCheckpoint> decode_old_checkpoint(std::string_view bytes);
std::string encode_old_checkpoint(const LogCheckpoint& checkpoint);

}  // namespace syntropy

// Local records: what a keyspace stores of itself beside the rows, in the engine's meta records
// (storage/row/local_keys.h). Integers are little-endian.
//
//   name          value
//   clock         stamp:u64                     bound of the hybrid logical clock
//   ahead         stamp:u64                     not below any row's stamp that the clock did not
//                                               follow
//   promise       stamp:u64                     VersionClock::promise() of a site of one node
//   delivered     stamp:u64                     another site holds such a site's writes up to it
//   watermark     expires_at_ms:u64 row_key     the expiry index is drained up to here
//   overrun       until_ms:u64 returns:u8       it once was drained further, by a clock that was
//                                               ahead; none: it wasn't
//   purged        stamp:u64                     rows that died at or before it may be gone for good
//   databases     physical:u16 * n              physical number of each logical database
//   replication/early-reply                     storage/log/writer_role.h
//   count/db:u16be   keys:u64 expiring:u64      counted keys of a physical database
//   flush/db:u16be   stamp:u64                  rows of it up to this stamp are flushed
//
// These are among the node's own records (Engine::get_own()):
//
//   writer        id:u64                        this node's writer id
//   clean         (empty)                       the last shutdown lost nothing; gone once started
//   home          hash:u64                      of where the store was last opened (store_home.h)
//   format-level  level:u64                     the FormatLevel of the last version that has opened the store
//
// The value of an expiry record is the stamp:u64 of its row's version.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/row/version.h"

namespace syntropy {

inline constexpr std::string_view kWriterRecord = "writer";
inline constexpr std::string_view kCleanRecord = "clean";
inline constexpr std::string_view kHomeRecord = "home";
inline constexpr std::string_view kFormatLevelRecord = "format-level";

std::string clock_record_key();
std::string ahead_record_key();
std::string promise_record_key();
std::string delivered_record_key();
std::string watermark_record_key();
std::string overrun_record_key();
std::string databases_record_key();
std::string purged_record_key();
std::string early_reply_record_key();

/// Keys of the records of a physical database, and where those of all databases begin.
std::string count_record_key(uint16_t db);
std::string flush_record_key(uint16_t db);
std::string count_records_begin();
std::string flush_records_begin();
/// The physical database of a count or flush record's key.
Result<uint16_t> database_of_record(std::string_view key);

std::string encode_u64(uint64_t value);
Result<uint64_t> decode_u64(std::string_view bytes);

struct DatabaseCounts {
  uint64_t keys = 0;
  uint64_t expiring = 0;
};
std::string encode_counts(const DatabaseCounts& counts);
Result<DatabaseCounts> decode_counts(std::string_view bytes);

/// Where the draining of the expiry index stands: every record up to this one is drained.
struct ExpiryWatermark {
  uint64_t expires_at_ms = 0;
  std::string row_key;

  bool covers(uint64_t at_ms, std::string_view key) const {
    return at_ms < expires_at_ms || (at_ms == expires_at_ms && key <= row_key);
  }
};
std::string encode_watermark(const ExpiryWatermark& watermark);
Result<ExpiryWatermark> decode_watermark(std::string_view bytes);

/// What is left of a clock that was ahead: rows behind the watermark that expire up to `until_ms` may
/// have been drained before their time. The expiry index has records of the others alone.
struct Overrun {
  uint64_t until_ms = 0;  // 0: there is none
  bool returns = false;   // those rows come back: they were drained by a node that follows another

  bool operator==(const Overrun&) const = default;
};
std::string encode_overrun(const Overrun& overrun);
Result<Overrun> decode_overrun(std::string_view bytes);

std::string encode_database_map(const std::vector<uint16_t>& physical);
Result<std::vector<uint16_t>> decode_database_map(std::string_view bytes);

}  // namespace syntropy

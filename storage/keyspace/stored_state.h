// Loads a keyspace's SharedState from its records. A start, a promotion, a truncation and the end of an install
// load all of it. A follower loads it record by record, as the log changes them.
//
//   record                                   state
//   count/, flush/, databases                CommittedDatabases, and the flush stamps of the purge policy
//   watermark, overrun                       CommittedExpiry, and the watermark of the purge policy
//   clock, ahead                             VersionClock
//   purged, parts                            the purge watermark, CommittedParts
//   dead-rows                                DeadRows, and the mode of the purge policy
//   replication/early-reply                  WriterRole
//   the list of sites and their marks        SiteState
//   the definition of a feed                 FeedBoard
//   any other row in the libraries' database the library epoch, by which code and SetAsideTotals are read anew
//   the header of a spool                    SpoolTable, with its key locks
//
// DatabaseSlots, SizeLedger and FieldCounts have no records. They begin to count anew.
//
// Thread safety: the loading functions need the keyspace's lock, held exclusively, once there are ticks.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

class Engine;
class EngineBatch;
struct SharedState;
enum class DeadRows : uint8_t;

/// A store that has the replication log's records of versions 1.x keeps dead rows. Errors are the engine's, or
/// kCorruption.
Result<DeadRows> read_dead_rows(Engine& engine);
/// Also erases those old records.
void stage_dead_rows(DeadRows dead_rows, EngineBatch& batch);

/// Loads all of it, and sets SharedState::records. The row cache must not hold a row that the engine lacks.
/// Errors are the engine's, kCorruption, or kInvalidArgument: the records need more databases.
Status load_state(SharedState& shared);

enum class StateRecord : uint8_t {
  kNone,
  kCount,
  kClock,
  kFlush,
  kDatabaseMap,
  kWatermark,
  kOverrun,
  kPurged,
  kParts,
  kDeadRows,
  kEarlyReply,
  kSiteList,
  kSiteMarks,
  kFeed,
  kLibrary,
  kSpoolHeader,
};

/// `key` may be any bytes. It takes a few comparisons for a user's row.
StateRecord state_record_of(std::string_view key);

/// Loads what depends on one record that a follower's log has changed. Errors as load_state().
Status load_state_record(SharedState& shared, std::string_view key);

}  // namespace syntropy

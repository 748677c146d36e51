// FormatLevel: which rows, log records and messages a version of Syntropy reads. A version that
// reads a level reads all lower ones. docs/internals/replication.md ("Versions in one shard") has the rules,
// and the steps that add a level.
//
// Thread safety: values.
#pragma once

#include <cstdint>

namespace syntropy {

/// The numbers are gossiped and stored. A newer node may name a level that has no name here.
enum class FormatLevel : uint32_t {
  kStrings = 1,   // strings in one row, counters, tombstones, flushes and purges
  kAllTypes = 2,  // collections, streams, HyperLogLogs, values in parts, libraries of functions
  kSpools = 3,    // spool records in the replication log
  /// Terms and members, units, set-aside rows, expiry versions of strings. Of streams, the producers
  /// and a consumer's active time.
  kTerms = 4,
  kSites = 5,  // the rows of a linked site, counters whose entries have `since`, counted scores
  /// Patches in the replication log, replies of a comparison in LZ4, and streams in one row.
  kPatches = 6,
  kElementPatches = 7,  // in the replication log; no row needs this level
  /// Rows with histories, and collections with lapses. On a link: publications, uses of keys, lost writes.
  kHistories = 8,
  kDocuments = 9,  // JSON documents, and feeds
};

/// What this version reads.
inline constexpr FormatLevel kNewestFormatLevel = FormatLevel::kDocuments;
/// No row needs more. The levels above it add only to the log and to messages.
inline constexpr FormatLevel kNewestRowLevel = FormatLevel::kDocuments;

}  // namespace syntropy

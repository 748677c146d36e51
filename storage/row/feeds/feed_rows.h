// The rows of a feed of changes (docs/feed.md). They lie beside the libraries (library_row.h), so they stay
// with their shard and their site, and no flush takes them.
//
//   name       := 00 "feed/d" db:u16 feed_name      a string: the definition
//               | 00 "feed/l" db:u16 feed_name      a string: the listing
//               | 00 "feed/s" db:u16 feed_name      the stream, with its parts
//               | 00 "feed/u"                       a string: storage/merge/moves/unreported_flushes.h
//               | 00 "feed/x"                       a string of versions 1.x: storage/keyspace/feeds/old_expiry_report.h
//               | 00 "feed/xf"                      a string of versions 1.x; it is not read
//   definition := format:u8=1 db:varint feed_name:text events:varint flags:varint max_length:varint
//                 n:varint prefix:text*n            flag 1: values, 2: snapshot
//   listing    := format:u8=1 listed:slots slot:varint hash:varint is_open:varint cursor:varint
//                 next_name:text n:varint large_key:text*n
//   text       := bytes:varint content              slots as in storage/base/slot_ranges.h
//
// `db` is the number that clients see. In a name it is big-endian.
//
// Check: feed `f` of database 0 with all events, MAXLEN 5 and the prefix `a` is
// `01 00 0166 7F 00 05 01 0161`.
//
// Thread safety: values and pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

inline constexpr size_t kMaxFeeds = 64;           // of one shard
inline constexpr size_t kMaxFeedPrefixes = 64;    // of one feed
inline constexpr size_t kMaxFeedTextBytes = 512;  // of a name or a prefix

/// What has happened to a key. Numbers are part of the disk format.
enum class FeedEvent : uint8_t {
  kSet,     // the key has a new value
  kUpdate,  // some of its elements have changed
  kExpire,  // only its expiry has changed
  kDel,
  kExpired,
  kEvicted,
  kFlush,  // all keys of the database are gone
};
/// By FeedEvent.
inline constexpr auto kFeedEventNames = std::to_array<std::string_view>(
    {"set", "update", "expire", "del", "expired", "evicted", "flush"});

constexpr std::string_view name_of(FeedEvent event) {
  return kFeedEventNames.at(static_cast<size_t>(event));
}

/// The definition of a feed.
struct Feed {
  static constexpr uint32_t kAllEvents = (1U << kFeedEventNames.size()) - 1;

  uint16_t db = 0;
  std::string name = {};
  std::vector<std::string> prefixes = {};  // at least one
  uint32_t events = kAllEvents;            // a bit for each FeedEvent
  bool has_values = false;
  bool has_snapshot = false;
  uint64_t max_length = 0;  // entries; at least 1

  bool matches(std::string_view key) const;
  bool wants(FeedEvent event) const { return (events >> static_cast<uint32_t>(event) & 1) != 0; }
  bool operator==(const Feed&) const = default;
};

void encode_feed(const Feed& feed, std::string* out);
/// Takes one definition off the front of `reader`. kCorruption: it is ill-formed, or beyond the limits.
Result<Feed> decode_feed(ByteReader* reader);

/// How far a feed has listed the existing keys.
struct FeedListing {
  SlotRanges listed = {};  // slots whose keys are all in the stream, or in `large_keys`
  // Where the scan goes on, if that slot is the next one.
  uint16_t slot = 0;
  uint32_t hash = 0;
  bool is_open = false;  // the entry `snapshot-end` is due
  /// Collections that take several steps. The two fields below say where the first one goes on.
  std::vector<std::string> large_keys = {};
  uint64_t cursor = 0;         // of a collection without an order
  std::string next_name = {};  // of a list or a stream
};

std::string encode_feed_listing(const FeedListing& listing);
/// kCorruption if the bytes are not exactly one listing.
Result<FeedListing> decode_feed_listing(std::string_view bytes);

enum class FeedRow : char {
  kDefinition = 'd',
  kListing = 'l',
  kStream = 's',
  kUnreportedFlushes = 'u',
};

/// The key, in kLibraryDb, of one of a feed's three rows.
std::string feed_key(FeedRow row, uint16_t db, std::string_view name);
/// The key of the row kUnreportedFlushes, which all feeds share.
std::string unreported_flushes_key();
/// Of a checked row key, also that of a part. Unset: it is no feed's.
std::optional<FeedRow> feed_row_of(std::string_view row_key);
/// Of a row for which is_library_row() holds: whether a backup has it among the shard's libraries. The stream
/// of a feed may be large, so a backup has it among the rows of its slot.
bool is_saved_with_libraries(std::string_view row_key);
/// The database of the feed that has this result of feed_key().
uint16_t database_of_feed_key(std::string_view key);
/// The name by which clients know a key: the feed's name for the key of its stream, or else the key itself.
std::string_view client_name_of(std::string_view key);

}  // namespace syntropy

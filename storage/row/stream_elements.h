// The elements of a stream. A stream is a collection (collection.h) that is ordered by the names of its
// elements. Each element is a string or a tombstone. Only a standalone store makes a stream in one row.
//
//   element   name                   value                                          (big-endian)
//   consumer  'c' group consumer     seen_ms:u64 [active_ms:u64]      without it, the same as seen_ms
//   group     'g' group_name         base:u64 last:id entries_read:i64 start:id reader:u64 settled:u64
//                                    [01]       at a site: it is the first group of that name
//   late      'l' group entry        none
//   meta      'm'                    base:u64 last:id removed:u64 max_deleted:id
//   pending   'p' group entry        time_ms:u64 count:u64 since:u64 consumer
//   message   'r' producer name      id                             name: the idempotent id
//   settings  's'                    duration_s:u64 max_messages:u64 added:u64 duplicates:u64
//   produced  't' producer entry     name                           a producer's messages by age
//   entry     'x' entry              (bytes:varint32 text)+      names and values in turn
//
//   group := bytes:varint32 group_name        entry := id tag:u64        id := ms:u64 sequence:u64
//
// A producer is written as a group is. A pending entry is released if its time is 0, and its consumer
// is empty or `00 order:u64`.
//
// Of two values of a group, or of the meta element, the one with the greater bytes is ahead.
//
// Check: entry 5-1 with tag 2 is `78 0000000000000005 0000000000000001 0000000000000002`.
//
// Decoders take any bytes. What is missing is zero.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/stream_content.h"
#include "storage/row/row.h"

namespace syntropy {

/// The first byte of a name.
enum class StreamSection : char {
  kConsumer = 'c',
  kGroup = 'g',
  kLate = 'l',
  kMeta = 'm',
  kPending = 'p',
  kMessage = 'r',
  kSettings = 's',
  kProduced = 't',
  kEntry = 'x'
};

/// Two sides of a partition may give out the same id. The tag tells such *twins* apart.
struct TaggedId {
  EntryId id;
  uint64_t tag = 0;  // below kAboveTags

  static constexpr uint64_t kAboveTags = UINT64_MAX;
  auto operator<=>(const TaggedId&) const = default;
};

/// XADD doesn't write it, so it only says what the entries can't.
struct StreamMeta {
  HlcStamp base = 0;     // when it was made, or set by XSETID
  EntryId last_id;       // an entry may have a greater one
  uint64_t removed = 0;  // entries that were added and are gone
  EntryId max_deleted_id;
};

struct StreamGroup {
  HlcStamp base = 0;  // when it was made, or set by XGROUP SETID
  EntryId last_id;    // delivered
  int64_t entries_read = kUnknownReads;
  EntryId start;  // last_id at the time of `base`
  // The node that moved last_id had all entries of this writer, and all that are as old as `settled`.
  WriterId reader = 0;
  HlcStamp settled = 0;
  bool is_first =
      false;  // a site has made it where it knew of no earlier one, and has not set it since

  bool has_passed(EntryId id) const { return start < id && id <= last_id; }
};

/// Unix milliseconds.
struct ConsumerTimes {
  uint64_t seen_ms = 0;    // when it last tried to read or claim
  uint64_t active_ms = 0;  // when it last got an entry, or kNeverActive
};

inline constexpr std::string_view kStreamMetaName = "m";
inline constexpr std::string_view kStreamSettingsName = "s";
std::string entry_name(TaggedId entry);
std::string group_name(std::string_view group);
/// What the names of a group's consumers, late entries or pending entries begin with.
std::string section_prefix(StreamSection section, std::string_view group);
/// Of a late or pending entry.
std::string entry_name(StreamSection section, std::string_view group, TaggedId entry);
std::string consumer_name(std::string_view group, std::string_view consumer);
std::string message_name(std::string_view producer, std::string_view name);

/// A decoded name, which it points into. What its section doesn't have is empty.
struct StreamName {
  explicit StreamName(std::string_view name);

  StreamSection section = {};
  std::string_view group;     // or producer
  std::string_view consumer;  // or the name of a message
  TaggedId entry;
  bool is_well_formed = false;
};

std::string encode_stream_meta(const StreamMeta& meta);
StreamMeta decode_stream_meta(std::string_view value);
std::string encode_stream_group(const StreamGroup& group);
StreamGroup decode_stream_group(std::string_view value);
std::string encode_delivery(const StreamDelivery& delivery);
StreamDelivery decode_delivery(std::string_view value);
std::string encode_consumer_times(ConsumerTimes times);
ConsumerTimes decode_consumer_times(std::string_view value);
std::string encode_deduplication(const Deduplication& settings);
Deduplication decode_deduplication(std::string_view value);
std::string encode_message_id(EntryId id);
EntryId decode_message_id(std::string_view value);
std::string encode_entry_fields(std::span<const std::string_view> fields);

/// Whether an encoded first row is a stream that has its elements in the row. The row's first 64 bytes
/// are enough.
bool is_stream_in_row(std::string_view row);

/// Calls `visit` with the names and values of an entry in turn. False: it is cut short.
template <class Visit>
bool for_each_entry_field(std::string_view value, const Visit& visit) {
  for (ByteReader reader(value); !reader.at_end();) {
    uint32_t bytes = 0;
    std::string_view text;
    if (!reader.read_varint32(&bytes) || !reader.read_bytes(bytes, &text)) return false;
    visit(text);
  }
  return true;
}

}  // namespace syntropy

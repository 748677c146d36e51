// StreamContent: a whole stream in memory, on its way to or from a dump or another key.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/entry_id.h"

namespace syntropy {

/// The last delivery of an entry that isn't acknowledged.
struct StreamDelivery {
  std::string consumer;
  uint64_t time_ms = 0;  // Unix time
  uint64_t count = 1;    // with the earlier ones
  /// In a store: a stamp. Older acknowledgements were for an earlier round, and don't count in a merge.
  uint64_t since = 0;
  /// Not 0: XNACK has released the entry, so it has no consumer and its time is 0. Released entries
  /// are claimed in the order of this number.
  uint64_t released = 0;
};

/// The active time of a consumer that has never got an entry.
inline constexpr uint64_t kNeverActive = UINT64_MAX;

/// For how long a stream remembers the messages of idempotent producers, and what it has counted.
struct Deduplication {
  uint64_t duration_s = 100;
  uint64_t max_messages = 100;  // of each producer
  uint64_t added = 0;           // messages, ever
  uint64_t duplicates = 0;

  bool operator==(const Deduplication&) const = default;
};

/// How many entries a group has read, if that isn't known.
inline constexpr int64_t kUnknownReads = -1;

struct StreamContent {
  struct Entry {
    EntryId id;
    std::vector<std::string> fields;  // names and values in turn; not empty
  };
  struct Group {
    EntryId last_id;  // delivered
    int64_t entries_read = kUnknownReads;
    std::map<std::string, uint64_t> consumers;  // when each was last seen, in Unix milliseconds
    std::map<EntryId, StreamDelivery> pending;  // each at one of `consumers`
    /// When a consumer last got an entry, or kNeverActive. Absent: when it was last seen.
    std::map<std::string, uint64_t> active_ms = {};
  };
  /// An entry that an idempotent producer has added.
  struct Message {
    std::string producer;
    std::string name;  // the idempotent id
    EntryId id;
  };

  /// Redis knows no late entries (storage/merge/stream_merge.h). Here they are pending at this consumer.
  static constexpr char kLateConsumer[] = "syntropy:late";
  /// Released entries are pending at this consumer, which was seen at the time 0.
  static constexpr char kNoConsumer[] = "";

  std::vector<Entry> entries;  // by id; after a partition two may have the same
  EntryId last_id;             // not below that of any entry
  EntryId max_deleted_id;
  uint64_t entries_added = 0;  // not below the number of entries
  std::map<std::string, Group> groups;
  std::optional<Deduplication> deduplication = {};  // nullopt: it has never had a producer
  std::vector<Message> messages = {};
};

}  // namespace syntropy

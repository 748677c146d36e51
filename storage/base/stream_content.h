// StreamContent: a whole stream in memory, on its way to or from a dump or another key.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <map>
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
  };

  /// Redis knows no late entries (storage/merge/stream_merge.h). Here they are pending at this consumer.
  static constexpr char kLateConsumer[] = "syntropy:late";

  std::vector<Entry> entries;  // by id; after a partition two may have the same
  EntryId last_id;             // not below that of any entry
  EntryId max_deleted_id;
  uint64_t entries_added = 0;  // not below the number of entries
  std::map<std::string, Group> groups;
};

}  // namespace syntropy

// KeyComparison: what has become of one key since a tick has noted its rows (storage/keyspace/feeds/tick_feeds.h).
//
// It compares results, and knows no command. So commands, merges and expiry all look the same, and several
// writes of one transaction count as one.
//
//   1. The key's expiry had come, and no feed was told: `expired`. The key then counts as absent.
//   2. The key was there, and is gone: `del`.
//   3. A collection goes on, and the noted rows show all that differs: `update`, or only `expire`.
//   4. Anything else that differs: `set`, with the whole value.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick, which holds the lock exclusively.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/feed/key_change.h"
#include "storage/keyspace/feeds/tick_feeds.h"

namespace syntropy {

/// The notes of one key. It points into them.
struct NotedKey {
  uint16_t db = 0;  // physical
  uint16_t slot = 0;
  std::string_view key = {};
  const FeedNote* first_row = nullptr;  // null: it was not written
  std::vector<const FeedNote*> parts = {};
  std::vector<std::string_view> expired_fields = {};
  uint64_t drained_ms = 0;  // the expiry with which the key was drained; 0: it was not
};

class KeyComparison {
 public:
  struct Terms {
    bool with_values = false;
    /// A row with a new version is a change, even with the same content.
    bool counts_rewrites = false;
  };

  /// Both references must outlive this.
  KeyComparison(Tick& tick, const NotedKey& noted, const Terms& terms);

  /// Step 1.
  bool has_expired() const;
  /// Steps 2 to 4. Unset: clients see no difference.
  std::optional<KeyChange> change();

 private:
  // The rows of an element. A tombstone stands for none.
  struct ElementRows {
    RowView before;
    RowView after;
  };
  using Elements = std::map<std::string_view, ElementRows>;

  bool is_rewritten() const;
  bool keeps_floor() const;
  bool is_visible(const RowView& element, const RowView& first_row) const;
  uint64_t listed_parts() const;
  Elements written_parts();
  std::optional<Elements> written_elements();
  std::optional<KeyChange> removal();
  std::optional<KeyChange> string_change();
  std::optional<KeyChange> collection_change();
  KeyChange whole_value();
  StoredValue value() const { return {noted_.db, noted_.key, after_}; }

  Tick& tick_;
  TickStore& store_ = tick_.store();
  const NotedKey& noted_;
  const Terms terms_;
  const RowPlace place_;  // of the first row, as it is now
  const RowRef before_block_;
  RowView before_;  // both are tombstones if there is no row
  RowView after_;
  std::vector<RowRef> held_;  // parts that views point into
};

}  // namespace syntropy

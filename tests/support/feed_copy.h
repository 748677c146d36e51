// FeedCopy: what a reader knows that has seen only the entries of a feed WITHVALUES, as docs/feed.md
// describes them.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "tools/cli/feed/feed_line.h"

namespace syntropy::testing {

/// The entries of the feed's stream in that store, from the id `first` on.
std::vector<FeedItem> read_feed(Keyspace& keyspace, uint16_t db, std::string_view name,
                                EntryId first = {});
/// The entries of several shards, as `syntropy feed tail` prints them.
std::vector<FeedItem> in_order_of_tail(const std::vector<std::vector<FeedItem>>& streams);
/// Empty if the entry has no such field.
std::string field_of(const FeedItem& entry, std::string_view name);

class FeedCopy {
 public:
  void apply(const FeedItem& entry);
  /// The first key for which `is_compared` holds and that differs from the store now, in words; or nothing.
  std::string difference(Keyspace& keyspace, uint16_t db,
                         const std::function<bool(std::string_view key)>& is_compared) const;

 private:
  struct Element {
    std::string value;
    uint64_t expires_at_ms = 0;
  };
  struct Value {
    std::string type;
    std::string text;
    std::map<std::string, Element> elements;
    uint64_t expires_at_ms = 0;

    /// Empty: the key is absent at that time.
    std::string shown(uint64_t now_ms) const;
  };

  std::map<std::string, Value> values_;
};

}  // namespace syntropy::testing

// KeyChange: what a feed says of one key, and the fields of its entries. docs/feed.md lists these fields.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/row/feeds/feed_rows.h"
#include "storage/types/stored_value.h"

namespace syntropy {

/// An entry has no longer string, document or value of an element.
inline constexpr size_t kMaxFeedValueBytes = size_t{64} << 10;
/// A change with more elements, or more bytes of them, goes on in further entries.
inline constexpr size_t kMaxFeedEntryElements = 1024;
inline constexpr size_t kMaxFeedEntryBytes = size_t{1} << 20;

struct FeedElement {
  enum class State : char {  // the first byte of its field's name
    kWritten = '+',
    kRemoved = '-',
    kTooLong = '?',  // written, with a value above kMaxFeedValueBytes
  };

  State state = State::kWritten;
  std::string name = {};
  std::string value = {};
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
};

struct KeyChange {
  /// A change of a live value, without its content. `with_values`: the functions below keep values.
  static KeyChange of(FeedEvent event, const StoredValue& value, bool with_values);

  /// Adds an element of a collection of that kind; `row` is null if it was removed. It leaves out what is
  /// no content, such as the groups of a stream.
  void add_element(RowKind kind, std::string_view name, const RowView* row);
  /// Adds the text of a string or a document. Does nothing for other types.
  void add_text(Tick& tick, const StoredValue& stored);
  /// Adds about `count` elements from the position in `listing` on, and moves that on. True: there are
  /// more. A document and a string have none.
  bool add_elements(Tick& tick, const StoredValue& stored, uint64_t count, FeedListing* listing);
  /// add_text(), and all elements.
  void add_whole_value(Tick& tick, const StoredValue& stored);

  /// Appends the fields of one or more entries, as a stream stores them.
  void encode(const Feed& feed, std::string_view version, std::vector<std::string>* entries) const;

  FeedEvent event = FeedEvent::kDel;
  std::string_view key = {};    // not owned
  std::string_view cause = {};  // a literal; empty: a client of this shard
  std::string_view type = {};   // a literal; empty: the key is gone
  uint64_t expires_at_ms = 0;   // Unix time; 0: never
  bool with_values = false;
  std::optional<std::string> text = {};
  bool is_text_too_long = false;
  std::vector<FeedElement> elements = {};
};

/// Appends a field to those of an entry.
void add_entry_field(std::string* fields, std::string_view name, std::string_view value);

}  // namespace syntropy

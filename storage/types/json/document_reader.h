// DocumentReader: builds a JSON document, or a part of it, from its elements (document_elements.h).
//
//   1. A value begins as what the text of its nearest set parent has there. Its own deletion hides that, and its
//      own set replaces it.
//   2. Then a number gets its sum, an array its items, and an object its members, by these same rules.
//   3. Writes that were made apart can leave elements that don't fit the value's type, or that have no value. Such
//      a path is *contested*. The type with the latest write shows, and begins empty if the value has another.
//
// Time decides nothing else. A write removes the elements below it, so those that are left are newer or unseen.
//
// Reads that fail are handled as in CollectionReader. An ill-formed element fails the tick. Work and memory
// are taken from the current RequestBudget. Once that is exceeded, the results are incomplete.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/request_budget.h"
#include "storage/json/document_elements.h"
#include "storage/json/json_parser.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {

/// A sum or an increment of this size is written as a set, so that no sum leaves 64 bits.
inline constexpr int64_t kMaxJsonSum = int64_t{1} << 62;

class DocumentReader {
 public:
  /// What becomes of the appended items of an array that the focus names.
  enum class Items : uint8_t { kRead, kCounted };

  /// What has given a contested path its type.
  enum class Contest : uint8_t { kOwnValue, kAdditions };

  /// Of a set element that read() has applied.
  struct SetFacts {
    HlcStamp born = 0;
    bool hides_parent = false;  // the text of a parent has this member too
  };

  /// `value` is a document. Valid until the key is written or the command ends.
  DocumentReader(Tick& tick, const StoredValue& value)
      : tick_(tick), value_(value), elements_(tick, value) {}

  /// The document, cut to `focus` as parse_json() does. It may have more.
  JsonValue read(JsonFocus focus = {}, Items items = Items::kRead);
  /// The compact text of the whole document.
  std::string text();
  /// Whether the root, which is an object, has another member than that one. It doesn't read their values.
  bool has_member_beside(std::string_view member);

  // Of the last read(). A path is encoded as in an element's name.
  /// How many items it has left out.
  uint64_t unread_items() const { return unread_items_; }
  /// Unset: the path is not contested.
  std::optional<Contest> contest_at(std::string_view path) const;
  /// Whether the number's sum has reached kMaxJsonSum, or the number an end of 64 bits.
  bool has_full_sum(std::string_view path) const { return full_sums_.contains(path); }
  /// Null: the path has no set of its own.
  const SetFacts* set_at(std::string_view path) const;

  uint64_t element_count() const { return elements_.size(); }
  /// Visits the names of the path's elements from the form `from` on, before `to`.
  void walk_names(std::string_view path, ElementForm from, ElementForm to,
                  const OrderedReader::Visitor& visit) const {
    elements_.walk_names(ranks_of(path, from, to), visit);
  }

 private:
  using Elements = std::span<const NamedValue>;
  /// The elements that add to the value at path_.
  struct Additions {
    Elements sum;
    Elements items;
    Elements members;
  };

  bool read_focused(JsonValue* value, Items items, size_t base);
  HlcStamp apply_elements(JsonValue* value, Elements elements, size_t base, size_t depth);
  HlcStamp apply_assignments(JsonValue* value, Elements assignments, JsonFocus focus, size_t* base);
  void settle_contest(JsonValue* value, const Additions& additions, size_t base);
  void apply_sum(JsonValue* number);
  void apply_members(JsonValue* object, Elements elements, size_t base, size_t depth);

  RankRange ranks_of(std::string_view path, ElementForm from, ElementForm to) const;
  HlcStamp latest_write(Elements elements) const;
  HlcStamp stamp_of(std::string_view name) const;
  bool afford_element(size_t bytes);
  std::vector<NamedValue> copy(RankRange ranks);
  bool allow_parsing(std::string_view text);
  JsonValue parse(std::string_view text, JsonFocus focus = {});
  void fail();

  Tick& tick_;
  const StoredValue value_;
  const OrderedReader elements_;
  RequestBudget& budget_ = RequestBudget::current();

  std::string path_;  // of the value at hand. A `base` is the length of the path of its nearest set
  uint64_t unread_items_ = 0;
  std::map<std::string, Contest, std::less<>> contests_;
  std::set<std::string, std::less<>> full_sums_;
  std::map<std::string, SetFacts, std::less<>> sets_;
};

}  // namespace syntropy

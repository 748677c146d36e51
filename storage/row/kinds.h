// Kinds of rows: one entry for each, and what shared code asks about a row of any kind.
//
// An entry names the *layout* of the payload. The layout gives the kind its check, its merge, its
// newest stamp and the way its expiry is set, so kinds of one layout share all of that code. Shared
// code reads the entry, or switches over the layout without a default. Only the code of one type
// names a kind. docs/internals/adding-a-type.md adds two kinds.
//
// Thread safety: constants and pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/event_classes.h"
#include "storage/base/status.h"
#include "storage/row/version.h"

namespace syntropy {

struct RowView;

/// What a row is. Numbers are part of the disk format, and below 64.
enum class RowKind : uint8_t {
  kTombstone = 0,  // deleted at its version; no payload
  kString = 1,
  kCounter = 2,
  kHash = 3,
  kSet = 4,
  kSortedSet = 5,
  kList = 6,
  kStream = 7,
  kLongString = 8,
  kSketch = 9,         // a HyperLogLog
  kScoreCounter = 10,  // a member of a sorted set, whose increments add up
  kJson = 11,          // a document (storage/json/document_elements.h)
  kPiece = 32,         // of a long string
};

/// The format of a payload, with the header of storage/row/ that has its bytes and its merge.
enum class Layout : uint8_t {
  kPlain,       // any bytes; the greater version wins (merge.h)
  kCounter,     // counter.h
  kCollection,  // collection.h; may have parts
  kLongString,  // long_string.h; always has parts
  kPiece,       // long_string.h
  kJoinable,    // joinable.h; a state with a merge of its own
};

/// How the elements of a collection are ordered.
enum class ElementOrder : uint8_t { kNone, kByName, kByScore };

/// The check and the merge of a joinable kind.
struct JoinRules {
  std::string_view name;  // for error messages
  /// Ok for a state in its one canonical form, otherwise kCorruption.
  Status (&check)(std::string_view state);
  /// Merges two checked states. It must be commutative, associative and idempotent.
  std::string (&join)(std::string_view a, std::string_view b);
};

/// The keyspace events of a change that no command has named, as on a replica. Names are literals.
struct ChangeEvents {
  EventClass type = kGenericEvent;
  std::string_view written = {};  // the value or one of its elements was written
  std::string_view removed = {};  // an element was removed
  /// Replaces the two names, if the element's name decides. An empty result: there is no event.
  std::string_view (*of_element)(std::string_view name, bool is_new, bool is_removed) = nullptr;
};

struct KindEntry {
  Layout layout;
  bool is_known = true;    // false: the number is no RowKind
  bool is_string = false;  // the commands on strings read it

  // Of a collection.
  ElementOrder order = ElementOrder::kNone;
  bool has_values = true;        // false: an element is only its name
  bool elements_expire = false;  // an element may have an expiry of its own
  bool has_counters = false;     // an element may be a kCounter
  /// Its merge has rules for parts. So a store with copies spreads it, however few its elements are.
  bool merges_in_parts = false;
  /// Says whether an element's name and payload are well-formed. Null: all are.
  bool (*is_element)(std::string_view name, const RowView& element) = nullptr;

  const JoinRules* join = nullptr;  // of a joinable kind
  ChangeEvents events = {};
};

// What single kinds do their own way. Each is defined beside the kind's format.
extern const JoinRules kHyperLogLogRules;
bool is_stream_element(std::string_view name, const RowView& row);
std::string_view stream_event(std::string_view name, bool is_new, bool is_removed);
std::string_view list_event(std::string_view place, bool is_new, bool is_removed);

/// The entries. Use kind_entry(), which looks them up in a table.
constexpr KindEntry make_kind_entry(RowKind kind) {
  switch (kind) {
    case RowKind::kTombstone:
      return {.layout = Layout::kPlain};
    case RowKind::kString:
      return {.layout = Layout::kPlain, .is_string = true, .events = {kStringEvent, "set"}};
    case RowKind::kCounter:
      return {.layout = Layout::kCounter, .is_string = true, .events = {kStringEvent, "incrby"}};
    case RowKind::kHash:
      return {.layout = Layout::kCollection,
              .elements_expire = true,
              .has_counters = true,
              .events = {kHashEvent, "hset", "hdel"}};
    case RowKind::kSet:
      return {.layout = Layout::kCollection,
              .has_values = false,
              .events = {kSetEvent, "sadd", "srem"}};
    case RowKind::kSortedSet:
      return {.layout = Layout::kCollection,
              .order = ElementOrder::kByScore,
              .events = {kSortedSetEvent, "zadd", "zrem"}};
    case RowKind::kList:
      return {.layout = Layout::kCollection,
              .order = ElementOrder::kByName,
              .events = {.type = kListEvent, .of_element = list_event}};
    case RowKind::kStream:
      return {.layout = Layout::kCollection,
              .order = ElementOrder::kByName,
              .merges_in_parts = true,
              .is_element = is_stream_element,
              .events = {.type = kStreamEvent, .of_element = stream_event}};
    case RowKind::kJson:
      return {.layout = Layout::kCollection,
              .order = ElementOrder::kByName,
              .has_counters = true,
              .events = {kModuleEvent, "json.set", "json.del"}};
    case RowKind::kLongString:
      return {
          .layout = Layout::kLongString, .is_string = true, .events = {kStringEvent, "set", "set"}};
    case RowKind::kSketch:
      return {.layout = Layout::kJoinable,
              .is_string = true,
              .join = &kHyperLogLogRules,
              .events = {kStringEvent, "pfadd"}};
    case RowKind::kScoreCounter:
      return {.layout = Layout::kCounter};
    case RowKind::kPiece:
      return {.layout = Layout::kPiece};
  }
  return {.layout = Layout::kPlain, .is_known = false};
}

/// By number. Every byte has an entry, so a lookup needs no check of bounds.
inline constexpr auto kKindEntries = [] {
  std::array<KindEntry, UINT8_MAX + 1> entries{};
  for (size_t i = 0; i < entries.size(); ++i) entries[i] = make_kind_entry(static_cast<RowKind>(i));
  return entries;
}();

constexpr const KindEntry& kind_entry(RowKind kind) {
  return kKindEntries[static_cast<uint8_t>(kind)];
}
constexpr Layout layout_of(RowKind kind) { return kind_entry(kind).layout; }
constexpr bool is_collection(RowKind kind) { return layout_of(kind) == Layout::kCollection; }
constexpr bool is_counter(RowKind kind) { return layout_of(kind) == Layout::kCounter; }
constexpr bool is_ordered(RowKind kind) { return kind_entry(kind).order != ElementOrder::kNone; }
constexpr bool is_sequence(RowKind kind) { return kind_entry(kind).order == ElementOrder::kByName; }
constexpr bool has_scores(RowKind kind) { return kind_entry(kind).order == ElementOrder::kByScore; }
constexpr bool may_have_parts(RowKind kind) {
  return is_collection(kind) || layout_of(kind) == Layout::kLongString;
}
/// Whether the value is one row that keeps its version when it changes, so that changes which two
/// nodes have made apart add up.
constexpr bool accumulates(RowKind kind) {
  return layout_of(kind) == Layout::kCounter || layout_of(kind) == Layout::kJoinable;
}

/// kCorruption when the payload is ill-formed. Reads all of it.
Status check_layout(const RowView& row);

/// The greatest stamp of what was ever written to the row. A counter's version is that of its base,
/// and may be far older than its expiry and its increments; so may a long string's or a joinable
/// row's. kCorruption when such a payload is ill-formed.
Result<HlcStamp> newest_stamp_of(const RowView& row);

/// The version at which the expiry of a kString, or of a row that accumulates(), was set. Of other
/// rows it is their version.
Version expiry_version_of(const RowView& row);

/// Gives the row another expiry (0: none), set at `version`. Its kind has no parts. The row may point
/// into `buffer` afterwards. kCorruption, or kInvalidArgument if `version` isn't above a counter's;
/// the row is unchanged then. A kString keeps its version.
Status set_row_expiry(RowView* row, Version version, uint64_t expires_at_ms, std::string* buffer);

/// The checked row, written anew and encoded: a counter begins again from its sum. Its kind has no
/// parts.
std::string renew_row(const RowView& row, Version version);

}  // namespace syntropy

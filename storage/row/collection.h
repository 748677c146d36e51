// Collection: the payload of a hash, set, sorted set, list or stream: all elements of a small collection, or the
// head of a large one.
//
// Each element is a row in itself, with a version of its own. So of two replicas that changed
// different elements both changes stay, and of one element the newer.
//
//   payload := living:u32 count:u32 flags:u8 cleared? expiry? lapse? purged? spread? seen? element*count
//   cleared   := version                         flag 1
//   expiry    := version expires_at_ms:u64       flag 2
//   lapse     := since:u64 at:u64 version        flag 128; the rest of an ExpiryState
//   purged    := stamp:u64                       flag 4
//   spread    := stamp:u64                       flag 64
//   seen      := n:varint32 version*n            flag 8; one for each writer, ascending by it
//   element   := name_bytes:varint32 value_bytes:varint32 name value      ascending by name
//   version   := stamp:u64 writer:u64                                        (little-endian)
//
// An element's value is an encoded row (storage/row/row.h): of a hash a string or a counter, of a
// set an empty string, of a sorted set a score (score.h), of a list or stream a string; or a tombstone.
// Flag 16 says that the row's own version counts as seen, 32
// that some element expires, or is a string whose expiry has a version.
//
// The row. Its version is that of the newest change to anything in it. Its expiry is the moment at
// which the key dies: its own expiry, or that of its last element if all of them expire.
//
// What is dead. An element is dead when it is a tombstone, has expired, or is as old as `cleared`:
// what was there before the key was deleted or overwritten. A collection without living elements is
// a deleted key.
//
// What is gone. A tombstone need not stay for ever. A row that has *seen* a writer's version has
// seen all that this writer did to the key until then, for rows move as a whole. So an element that
// is missing in one row and seen by it was deleted there, and is dropped from the other as well;
// one that wasn't seen is news. So it is with the increments of a counter, writer by writer. (Almeida,
// Shoker, Baquero: "Delta state replicated data types", 2018: a causal context.) `purged` says the same
// of everybody: what is as old and missing is dead, for the whole key may have been purged before.
//
// What is hidden. At a linked site, the elements that are older than a lapse (sites/expiry_state.h) may
// come back. In the row, each is a tombstone whose history keeps its content.
//
// Spread. When the elements outgrow the row, each becomes a row of its own, with the version that it has
// (storage/row/part.h). What stays is a head without elements. The join of such a head with a row
// that has elements is a head as well: whoever stores it merges those elements into the parts.
//
// Thread safety: pure functions and values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/prefetch.h"
#include "storage/base/status.h"
#include "storage/row/row.h"
#include "storage/row/sites/expiry_state.h"
#include "storage/row/version.h"

namespace syntropy {

namespace collection_detail {

enum Flag : uint8_t {
  kCleared = 1,
  kExpiry = 2,
  kPurged = 4,
  kSeen = 8,
  kSeenItself = 16,
  kMayExpire = 32,
  kSpread = 64,
  kLapse = 128,
};
inline constexpr size_t kCountAt = sizeof(uint32_t);
inline constexpr size_t kFlagsAt = kCountAt + sizeof(uint32_t);

inline bool has_flag(const RowView& row, Flag flag) {
  return row.payload.size() > kFlagsAt && (static_cast<uint8_t>(row.payload[kFlagsAt]) & flag) != 0;
}
inline uint32_t number_at(const RowView& row, size_t at) {
  return row.payload.size() < at + sizeof(uint32_t) ? 0 : load_le<uint32_t>(&row.payload[at]);
}
/// has_living_element(), by a walk through the elements.
bool outlives_flush(const RowView& row, HlcStamp flushed);

}  // namespace collection_detail

/// Whether an element may be of that kind.
constexpr bool is_element(RowKind kind) {
  return kind == RowKind::kTombstone || kind == RowKind::kString || is_counter(kind);
}

/// Whether the row may be an element of a collection of that kind.
bool is_element_of(RowKind collection, const RowView& element);

/// Whether the row is a collection whose elements are parts.
inline bool is_spread(const RowView& row) {
  return is_collection(row.kind) && collection_detail::has_flag(row, collection_detail::kSpread);
}

/// CollectionView::living of a row that is_collection(). Needs only its head.
inline uint32_t living_count(const RowView& row) { return collection_detail::number_at(row, 0); }

/// CollectionView::count of a row that is_collection(). Needs only its head.
inline uint32_t element_count(const RowView& row) {
  return collection_detail::number_at(row, collection_detail::kCountAt);
}

/// CollectionView::may_expire of a row that is_collection().
inline bool has_expiring_elements(const RowView& row) {
  return collection_detail::has_flag(row, collection_detail::kMayExpire);
}

/// CollectionView::elements of a checked collection. Decodes and allocates nothing.
std::string_view encoded_elements(const RowView& row);

/// CollectionHead::cleared of a row that is_collection().
Version cleared_of(const RowView& row);
/// CollectionHead::floor() of a row that is_collection().
Version floor_of(const RowView& row);
/// A collection at the key of this checked first row, which is of another kind, has no element up to
/// this version.
Version floor_under(const RowView& row);

/// Whether the row, or an element of it, has a history or a lapse. It may be cut off behind its head.
bool has_histories(const RowView& row);

/// What a collection says of itself beside its elements.
struct CollectionHead {
  Version cleared;             // elements with a version up to it are dead; zero: none are
  Version expiry_version;      // when the key's own expiry was set; zero: never
  uint64_t expires_at_ms = 0;  // the key's own expiry; 0: it has none
  HlcStamp purged = 0;
  HlcStamp spread = 0;        // when the elements became parts; 0: they are in the row
  std::vector<Version> seen;  // ascending by writer, one for each
  HlcStamp expiry_since = 0;  // ExpiryState::since; 0: the stamp of `expiry_version`
  Lapse lapse = {};

  /// The key's own expiry. One that is as old as `cleared` is none.
  ExpiryState expiry() const {
    if (expiry_version <= cleared) return {};
    return {expiry_version, expires_at_ms, expiry_since != 0 ? expiry_since : expiry_version.stamp,
            lapse};
  }
  void set_expiry(const ExpiryState& state) {
    expiry_version = state.version;
    expires_at_ms = state.at_ms;
    expiry_since = state.since == state.version.stamp ? 0 : state.since;
    lapse = state.lapse;
  }
  /// Elements with a version up to it are dead or hidden.
  Version floor() const {
    const bool has_lapse = lapse.at != 0 && expiry_version > cleared;
    return has_lapse ? std::max(cleared, all_up_to(lapse.at - 1)) : cleared;
  }

  /// Notes that what the writer did up to then is in the row.
  void see(Version version);
  /// Whether what was written then was in the row, so that it is dead if it isn't there any more.
  bool has_seen(Version version) const;
  /// The same for all writes that are in the element.
  bool has_seen(const RowView& element) const;
};

struct ElementView {
  std::string_view name;
  std::string_view value;  // an encoded row

  /// Of a checked collection. Decodes nothing else.
  bool is_tombstone() const { return value[1] == static_cast<char>(RowKind::kTombstone); }
  /// Decoded; of a damaged collection it may be a tombstone without a version.
  RowView row() const {
    const Result<RowView> decoded = decode_row(value);
    return decoded.ok() ? *decoded : RowView{};
  }
};

/// The elements of a checked collection, one after the other.
class ElementReader {
 public:
  explicit ElementReader(std::string_view elements) : rest_(elements) {}

  /// False behind the last one.
  [[gnu::always_inline]] bool next(ElementView* element) {
    if (!read_lengths()) return false;
    const char* const name = rest_.data() + lengths_.name_at;
    *element = {{name, lengths_.name_bytes},
                {name + lengths_.name_bytes, rest_.data() + lengths_.bytes}};
    rest_.remove_prefix(lengths_.bytes);
    return true;
  }
  /// Passes over the elements whose names are below `name`.
  void skip_below(std::string_view name);
  /// Passes over the elements up to `name`, and returns the encoded row of that one. nullopt: there
  /// is none, and next() gives the first element above it.
  std::optional<std::string_view> find(std::string_view name);
  /// Passes over the next elements here and in `other`, as long as they are the same bytes.
  void skip_equal(ElementReader* other);
  /// Asks the processor for the elements ahead, all at once: for who will pass over most of them.
  void prefetch() const {
    constexpr size_t kMaxBytes = size_t{16} << 10;  // more would push each other out
    for (size_t at = 0; at < rest_.size() && at < kMaxBytes; at += kCacheLineBytes)
      prefetch_line(rest_.data() + at);
  }
  /// The elements that next() hasn't given.
  std::string_view rest() const { return rest_; }

 private:
  // What the two varints of an element say.
  struct Lengths {
    uint32_t mask = 0;     // of the element's first four bytes: those that hold the varints...
    uint32_t encoded = 1;  // ...and what they hold. At first no element matches.
    size_t name_at = 0;
    size_t name_bytes = 0;
    size_t bytes = SIZE_MAX;  // of the whole element
  };

  // Neighbours often have the same lengths. The processor predicts that, and goes on to the next
  // element while this one is still on its way from memory.
  [[gnu::always_inline]] bool read_lengths() {
    if (rest_.size() < sizeof(uint32_t)) return false;
    const auto first = load_le<uint32_t>(rest_.data());
    if ((first & lengths_.mask) != lengths_.encoded) {
      const size_t name_bytes = first & 0xFF;
      lengths_ = (first & 0x8080) != 0 ? long_lengths(rest_)
                                       : Lengths{0xFFFF, first & 0xFFFF, 2, name_bytes,
                                                 2 + name_bytes + (first >> 8 & 0xFF)};
    }
    return lengths_.bytes <= rest_.size();
  }
  static Lengths long_lengths(std::string_view element);

  std::string_view rest_;
  Lengths lengths_;
};

/// An element in two rows of a collection: its encoded rows. An empty one: that row doesn't have it.
struct ElementPair {
  std::string_view name;
  std::string_view before;
  std::string_view after;
};

/// Appends the elements in which two runs of checked elements differ, in the order of their names. The
/// pairs point into the runs.
void append_differing_elements(std::string_view before, std::string_view after,
                               std::vector<ElementPair>* out);

/// A decoded payload; `elements` points into the row.
struct CollectionView {
  uint32_t living = 0;  // elements that are no tombstones; they may have expired
  uint32_t count = 0;
  bool may_expire = false;  // an element has an expiry
  CollectionHead head;
  std::string_view elements;
};

/// kCorruption when the payload of `row`, which is_collection(), is ill-formed. Looks at the head
/// only: what it says of the elements holds for rows that check_collection() has passed.
Result<CollectionView> parse_collection(const RowView& row);

/// Looks at every element as well.
Status check_collection(const RowView& row);
/// What check_collection() asks of each element by itself. `head` is that of `row`. Gives it decoded.
Result<RowView> check_element(const RowView& row, const CollectionHead& head,
                              const ElementView& element);

/// Whether the collection may have elements that the flush of its database with that stamp has killed.
inline bool has_older_elements(const RowView& row, HlcStamp flushed) {
  return flushed != 0 && cleared_of(row) < all_up_to(flushed);
}

/// Whether the collection has an element that is no tombstone and newer than such a flush. Expiry
/// apart. True of a spread one: only its parts can tell.
inline bool has_living_element(const RowView& row, HlcStamp flushed) {
  if (is_spread(row)) return true;
  return living_count(row) != 0 &&
         (!has_older_elements(row, flushed) || collection_detail::outlives_flush(row, flushed));
}

/// When the key of the row expires by itself; 0: never. That isn't always when the row dies.
uint64_t key_expiry(const RowView& row);

/// What a row says about its elements as a whole.
struct ElementTally {
  uint32_t living = 0;  // as in CollectionView
  uint32_t count = 0;
  uint32_t expiring = 0;  // of the living ones
  bool may_expire = false;
  uint64_t last_expiry_ms = 0;  // of the living ones that expire

  void add(const RowView& element);
};

/// Whether the row has the head that its elements call for. `view` is the parsed row, and `tally` is of
/// all its elements.
bool head_agrees(const RowView& row, CollectionView view, const ElementTally& tally);

/// How long an encoded element is. `value` is an encoded row.
inline size_t element_bytes(std::string_view name, std::string_view value) {
  return varint_size(name.size()) + varint_size(value.size()) + name.size() + value.size();
}
void write_element(ByteWriter* writer, std::string_view name, std::string_view value);

/// write_collection_head() writes no more than that.
size_t max_head_bytes(const CollectionHead& head);
/// Writes a collection's row up to its first element. What of the head is as old as its `cleared` is
/// left out.
void write_collection_head(ByteWriter* writer, RowKind kind, Version version, CollectionHead head,
                           const ElementTally& tally);

/// Makes a collection's row out of its elements.
class CollectionBuilder {
 public:
  explicit CollectionBuilder(size_t expected_bytes = 0) { elements_.reserve(expected_bytes); }

  /// `value` is an encoded row, `row` the same decoded. Names ascend.
  void add(std::string_view name, std::string_view value, const RowView& row);

  uint32_t count() const { return tally_.count; }
  uint32_t living() const { return tally_.living; }

  /// Appends the row to `out`. What of the head is as old as its `cleared` is left out.
  void finish(RowKind kind, Version version, CollectionHead head, std::string* out) const;

 private:
  std::string elements_;
  ElementTally tally_;
};

/// What stays of an element that is as old as `cleared`: the increments that have begun later, as an
/// encoded counter. Unset: nothing stays.
std::optional<std::string> outlast_clearing(const RowView& element, Version cleared);

/// merge() where one of the rows, or both, is_collection().
void merge_collections(const RowView& a, const RowView& b, std::string* out);
/// Its step for an element that two rows of one kind both have. Appends the element to `out`. `left` is
/// the head of the row that has `a`.
void join_elements(const RowView& a, const CollectionHead& left, const RowView& b,
                   const CollectionHead& right, std::string* out);

/// Appends the checked row to `out`, with another head and version. The elements follow the head's floor.
void replace_collection_head(const RowView& row, Version version, const CollectionHead& head,
                             std::string* out);

/// Appends the row to `out`, without what is as old as `cleared`.
void clear_collection(const RowView& row, Version cleared, std::string* out);

/// Appends the row to `out`, without the elements of which nothing is newer than `purged`: those were
/// purged here, or have moved elsewhere.
void drop_purged(const RowView& row, HlcStamp purged, std::string* out);

}  // namespace syntropy

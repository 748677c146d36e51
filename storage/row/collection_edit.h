// What a command does to the elements of a collection: the row before, the changes, and the row after.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "storage/base/splices/splice.h"
#include "storage/base/status.h"
#include "storage/row/collection.h"
#include "storage/row/element_index.h"
#include "storage/row/row.h"

namespace syntropy {

struct ElementChange {
  enum class What : uint8_t {
    kPut,     // the element is `value` from now on, whatever it was
    kAdd,     // the same if it isn't there; else nothing changes
    kRemove,  // it isn't there any more
    kExpire,  // it expires at another time; nothing if it isn't there
    kCount,   // `delta` is added to the integer that it is; absent: 0
    // These three are kPut, unless the element gets a history (storage/row/sites/history.h).
    kSum,    // an increment has made `value` of the number that the element was; absent: 0
    kRaise,  // `value` also replaces a lower score that another site has written meanwhile
    kLower,  // the same for a higher score
  };

  std::string_view name;
  What what = What::kPut;
  std::string_view value;      // kPut, kAdd, and the last three
  uint64_t expires_at_ms = 0;  // of those, and of kExpire; 0: never
  int64_t delta = 0;           // kCount; the sum, which the caller has looked at, fits into 64 bits
  bool is_unique = false;      // no row has the name, not even a dead one: it isn't looked up
  bool was_there = false;      // told by edit_collection(): when its turn came
};

/// What a collection is changed under.
struct EditTerms {
  Version version;      // above all that is in the row
  Version cleared;      // what was there up to then is dead; zero: nothing
  uint64_t now_ms = 0;  // elements that have expired by then aren't there
  /// Other sites may have the row. So it says whose writes it has seen, and an element's expiry gets a version
  /// of its own, which undoes no write elsewhere.
  bool is_merged = false;
  HlcStamp settled = 0;  // deletions up to it have come to all nodes
  /// The store is a linked site, so other sites may have elements that never came here. Needs `keeps_dead`.
  bool is_linked = false;
  /// A removed element leaves a tombstone until it is settled. Needs `is_merged`.
  bool keeps_dead = false;
  /// Changed elements get histories, and the head an ExpiryState. Needs `is_linked`. It is false at a
  /// linked site only for the elements of a stream, which has merge rules of its own.
  bool has_histories = false;
};

struct EditedCollection {
  std::string row;      // encoded, unless a RowTaker took it; its version is that of the terms
  uint32_t living = 0;  // elements; 0: the key is gone
  uint32_t count = 0;   // with the dead ones that the row keeps
  size_t changed = 0;   // changes that made a difference; 0: all is as it was, and no row is made
};

/// Gets an edited row of so many bytes, as splices of the row before: of an empty one if there was
/// none. The first one replaces the head, and the others drop and add whole elements. They are valid
/// during the call. False: the row goes into EditedCollection::row.
using RowTaker = std::function<bool(size_t bytes, const EditedCollection& edited, Splices splices)>;

/// Applies the changes in their order. `present`: a checked row of that kind; nullopt: there is none,
/// or what is there says nothing of the new one. `index`: that of `present`, or none.
EditedCollection edit_collection(RowKind kind, const std::optional<RowView>& present,
                                 std::span<ElementChange> changes, const EditTerms& terms,
                                 const RowTaker& take = {}, const ElementIndex& index = {});

/// Applies a change to an element of a spread collection with that head. `present`: its checked row, if
/// it has one that is newer than `head.cleared`. Returns the new row, which is empty if none is to
/// stay; nullopt: nothing changes.
std::optional<std::string> edit_element(RowKind kind, std::optional<std::string_view> present,
                                        ElementChange* change, const CollectionHead& head,
                                        const EditTerms& terms);

/// The head of a spread collection after such changes. `was_empty`: no element was alive before.
std::string edit_head(const RowView& present, CollectionHead head, bool was_empty,
                      const EditTerms& terms);

/// The row with another expiry of its key, in two parts; 0: none.
struct ExpiringHead {
  std::string head;
  std::string_view elements;  // those of the row before
};
/// `has_histories` as in EditTerms.
ExpiringHead expire_head(const RowView& row, Version version, uint64_t expires_at_ms,
                         bool is_merged, bool has_histories = false);
/// The same in one piece.
std::string expire_collection(const RowView& row, Version version, uint64_t expires_at_ms,
                              bool is_merged);

/// The checked row of a linked site after a write at `version` has found that its expiry has passed.
std::string lapse_collection(const RowView& row, Version version);
/// The checked row of a linked site after a write at `version` that changes no element.
std::string touch_collection(const RowView& row, Version version);

/// The same elements, written anew: for a node that would take them for
/// flushed. Counters begin again from their sums; those that are dead are left out.
std::string renew_collection(const RowView& row, Version version, Version cleared,
                             uint64_t expires_at_ms, uint64_t now_ms, bool is_merged);

}  // namespace syntropy

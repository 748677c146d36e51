// Life: what a stored row counts for. Whoever asks whether a row is alive, counted, covered by the
// trees or free to go has the answer from here.
//
//   Life      what it is                                 clients see it    counted   covered  may go
//   kFlushed  older than the last flush of its database  no                no        no       yes
//   kDeleted  a tombstone, or a collection without       no                no        [1]      [2]
//             living elements
//   kDrained  expired, and taken off the counts          no                no        [1]      [2]
//   kCounted  all others                                 until it expires  if a key  yes      no
//
//   [1] where other nodes may have to hear of it
//   [2] once all of them have
//
// The parts of a large value (storage/row/part.h) have the same lives, and are also deleted with their
// key. Those that are kCounted are listed in its directory; a spread collection without any is no key.
// No compaction may take a part unless it is flushed, so the trees cover it until then.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>

#include "storage/base/hlc.h"
#include "storage/row/collection.h"
#include "storage/row/row.h"

namespace syntropy {

enum class Life : uint8_t { kFlushed, kDeleted, kDrained, kCounted };

/// `flushed`: the stamp of the last flush of the row's database, or 0. `is_drained()` is asked only
/// about a row that has an expiry: whether that was taken off the counts.
template <class IsDrained>
Life life_of(const RowView& row, HlcStamp flushed, IsDrained&& is_drained) {
  if (row.version.stamp <= flushed) return Life::kFlushed;
  if (row.kind == RowKind::kTombstone) return Life::kDeleted;
  if (is_collection(row.kind) && !has_living_element(row, flushed)) return Life::kDeleted;
  return row.expires_at_ms != 0 && is_drained() ? Life::kDrained : Life::kCounted;
}

/// Whether it was neither flushed nor deleted. It may have expired.
inline bool is_there(const RowView& row, HlcStamp flushed) {
  return life_of(row, flushed, [] { return false; }) == Life::kCounted;
}

/// Of a part that isn't flushed. `floor`: part_floor() of its key.
template <class IsDrained>
Life life_of_part(const RowView& part, Version floor, IsDrained&& is_drained) {
  return part.version <= floor ? Life::kDeleted : life_of(part, 0, is_drained);
}

/// `dead_rows`: other nodes may have to hear of what is dead. What isn't covered, compaction may take.
inline bool is_covered(Life life, bool dead_rows, std::string_view row_key) {
  return life == Life::kCounted || (life != Life::kFlushed && (dead_rows || has_subkey(row_key)));
}

}  // namespace syntropy

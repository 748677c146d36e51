// What the id of a lineage (storage/engine/lineage.h) says if a shard of version 1.x began it in merge mode.
// Such a lineage has no term, and stays in a stored history until later ones have displaced it.
//
//   id := random:6 "merges" stamp:u64      a promoted replica: the greatest stamp that it had received
//       | random:6 "begins" stamp:u64      a primary that started again: its clock
//       | random:20                        before version 1.0; it says nothing
//
// Stamps are little-endian.
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/hlc.h"
#include "storage/base/lineage_id.h"

namespace syntropy {

/// Both are 0 if the id doesn't tell.
struct MergingLineageStamps {
  /// The writes of the lineage have greater stamps.
  HlcStamp own_floor = 0;
  /// So have the writes with which the former primary went on from the lineage's start.
  HlcStamp former_floor = 0;
};

inline MergingLineageStamps stamps_of_merging_lineage(const LineageId& id) {
  constexpr size_t kMarkAt = 6;
  constexpr size_t kStampAt = 12;
  const std::string_view mark = id.bytes().substr(kMarkAt, kStampAt - kMarkAt);
  const auto stamp = load_le<uint64_t>(id.bytes().substr(kStampAt).data());
  if (mark == "merges") return {.own_floor = stamp, .former_floor = stamp};
  // The clock of a restarted primary is ahead of the writes that it has lost and a replica still has.
  return {.own_floor = mark == "begins" ? stamp : 0};
}

}  // namespace syntropy

// What the id of a lineage (storage/log/lineage.h) says about its start.
//
//   id := random:6 "strict" term:u64      (little-endian)
//       | random:6 "merges" stamp:u64
//       | random:6 "begins" stamp:u64
//       | random:20                       of an older version
//
// The leader of a strict shard names its term. So a log tells, with the same write that extends it,
// whose log it is a prefix of. That stands for the entry with which a leader of Raft begins its term.
// Other lineages have term 0.
//
// A promoted primary that merges names the greatest stamp that it had received. A node that hands over a
// greater stamp has written apart from this lineage.
//
// A primary that has received nothing since it was the writer last names its clock. Its rows with
// greater stamps were written in this lineage or a later one.
//
// Thread safety: pure functions.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "membership/shard/shard_config.h"
#include "storage/base/coding.h"
#include "storage/base/hlc.h"
#include "storage/base/lineage_id.h"

namespace syntropy {

inline constexpr size_t kRandomLineageBytes = 6;
inline constexpr std::string_view kStrictLineageMark = "strict";
inline constexpr std::string_view kMergingLineageMark = "merges";
inline constexpr std::string_view kRestartLineageMark = "begins";

/// `drawn` is random. `mark` is one of those above.
inline LineageId mark_lineage(const LineageId& drawn, std::string_view mark, uint64_t number) {
  std::string bytes(drawn.bytes().substr(0, kRandomLineageBytes));
  bytes.append(mark);
  put_fixed64_le(&bytes, number);
  return *LineageId::from_bytes(bytes);
}

/// `term` 0: the shard merges. `received` 0: the node has received nothing.
inline LineageId make_lineage(const LineageId& drawn, Term term, HlcStamp received,
                              HlcStamp clock) {
  if (term != 0) return mark_lineage(drawn, kStrictLineageMark, term);
  if (received != 0) return mark_lineage(drawn, kMergingLineageMark, received);
  return mark_lineage(drawn, kRestartLineageMark, std::max<HlcStamp>(clock, 1));
}

/// The number behind the mark. 0: the id doesn't have this mark.
inline uint64_t marked_number(const LineageId& lineage, std::string_view mark) {
  const std::string_view rest = lineage.bytes().substr(kRandomLineageBytes);
  return rest.starts_with(mark) ? load_le<uint64_t>(rest.data() + mark.size()) : 0;
}

inline Term term_of(const LineageId& lineage) {
  const Term term = marked_number(lineage, kStrictLineageMark);
  return term <= kMaxTerm ? term : 0;
}

}  // namespace syntropy

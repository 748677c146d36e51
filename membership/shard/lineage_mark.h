// What the id of a lineage (storage/log/lineage.h) says about its start.
//
//   id := random:6 "strict" term:u64      (little-endian)
//       | random:6 "merges" stamp:u64
//       | random:20                       of an older version
//
// The leader of a strict shard names its term. So a log tells, with the same write that extends it,
// whose log it is a prefix of. That stands for the entry with which a leader of Raft begins its term.
// Other lineages have term 0.
//
// Any other primary names the greatest stamp that it had received, or 0. A node that hands over a
// greater stamp has written apart from this lineage.
//
// Thread safety: pure functions.
#pragma once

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

/// `drawn` is random. `term` 0: the shard merges.
inline LineageId make_lineage(const LineageId& drawn, Term term, HlcStamp received) {
  std::string bytes(drawn.bytes().substr(0, kRandomLineageBytes));
  bytes.append(term != 0 ? kStrictLineageMark : kMergingLineageMark);
  put_fixed64_le(&bytes, term != 0 ? term : received);
  return *LineageId::from_bytes(bytes);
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

// What the id of a lineage (storage/engine/lineage.h) says about its start.
//
//   id := random:6 "strict" term:u64      (little-endian)
//       | random:6 "resets" term:u64
//       | other:20                        of a release that merged writes; its term is 0
//
// A leader names its term. So a log tells, with the same write that extends it, whose log it is a
// prefix of. That stands for the entry with which a leader of Raft begins its term.
//
// A leader that may lack committed writes begins a *reset* (ShardGroup::is_reset()). A node whose log
// goes on beyond the start of a reset has that tail set aside before it discards it.
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "membership/shard/shard_config.h"
#include "storage/base/coding.h"
#include "storage/base/lineage_id.h"

namespace syntropy {

inline constexpr size_t kRandomLineageBytes = 6;
inline constexpr std::string_view kTermLineageMark = "strict";
inline constexpr std::string_view kResetLineageMark = "resets";

/// `drawn` is random, and `term` is not 0.
inline LineageId make_lineage(const LineageId& drawn, Term term, bool is_reset) {
  std::string bytes(drawn.bytes().substr(0, kRandomLineageBytes));
  bytes.append(is_reset ? kResetLineageMark : kTermLineageMark);
  put_fixed64_le(&bytes, term);
  return *LineageId::from_bytes(bytes);
}

inline bool is_reset(const LineageId& lineage) {
  return lineage.bytes().substr(kRandomLineageBytes).starts_with(kResetLineageMark);
}

/// 0: the id names no term.
inline Term term_of(const LineageId& lineage) {
  const std::string_view rest = lineage.bytes().substr(kRandomLineageBytes);
  if (!rest.starts_with(kTermLineageMark) && !is_reset(lineage)) return 0;
  const auto term = load_le<Term>(rest.data() + kTermLineageMark.size());
  return term <= kMaxTerm ? term : 0;
}

}  // namespace syntropy

// The lineage (storage/log/lineage.h) that the leader of a strict shard begins names its term.
//
//   id := random:6 "strict" term:u64      (little-endian)
//
// So a log tells, with the same write that extends it, whose log it is a prefix of. That stands for
// the entry with which a leader of Raft begins its term. Other lineages are random, and have term 0.
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "membership/shard/shard_config.h"
#include "storage/base/coding.h"
#include "storage/log/lineage.h"

namespace syntropy {

inline constexpr size_t kRandomLineageBytes = 6;
inline constexpr std::string_view kStrictLineageMark = "strict";

/// `term` 0: an ordinary lineage.
inline LineageId make_lineage(Term term, Random& random) {
  const LineageId drawn = LineageId::random(random);
  if (term == 0) return drawn;
  std::string bytes(drawn.bytes().substr(0, kRandomLineageBytes));
  put_fixed64_le(&bytes.append(kStrictLineageMark), term);
  return *LineageId::from_bytes(bytes);
}

inline Term term_of(const LineageId& lineage) {
  const std::string_view rest = lineage.bytes().substr(kRandomLineageBytes);
  if (!rest.starts_with(kStrictLineageMark)) return 0;
  ByteReader reader(rest.substr(kStrictLineageMark.size()));
  Term term = 0;
  return reader.read_fixed64_le(&term) && term <= kMaxTerm ? term : 0;
}

/// Of the last lineage whose start the log has reached.
inline Term term_of(const LogPosition& position) {
  Term term = 0;
  for (const Lineage& lineage : position.history) {
    if (lineage.start <= position.offset) term = term_of(lineage.id);
  }
  return term;
}

}  // namespace syntropy

// ChainWriter: turns small changes of long rows into patch chains (patch_chain.h). The dirty set and
// the log then hold the patches, and only the row cache holds the row. So a segment has room for many
// more changes, and its write-back writes each row once for all of them.
//
// A chain begins with a key's first change in a segment. It takes the key's later changes until it would
// exceed kMaxChainBytes or half of the row. Then the row is logged whole, and the dirty set holds it.
//
// The write-back has to read the base of each chain. That pays only if rows change again and again. So
// chains begin only while less than one base in four is cold (BlockChange::is_base_cold).
//
// Thread safety: one thread at a time. That thread also writes the dirty set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

class ChainWriter {
 public:
  /// A shorter value is never the base of a chain.
  static constexpr size_t kMinBaseBytes = RowBlock::kMinPartialBytes;
  /// Each change copies its chain, and each read from the engine applies all of it.
  static constexpr size_t kMaxChainBytes = 4096;

  /// Before DirtySet::stage(). `active` is the set's active table. Rows that are new to it stay whole
  /// until they have `room_bytes` together.
  void chain(std::span<DirtyChange> changes, const DirtySet& set, const DirtyTable& active,
             uint64_t room_bytes);

 private:
  struct Candidate {
    DirtyChange* change = nullptr;
    const DirtyEntry* entry = nullptr;  // in the active table
  };

  bool pays_for(const BlockChange& change);
  void chain(const Candidate& candidate);
  std::string_view patch_of(const BlockChange& change, PriorValue prior, size_t max_bytes);

  int credit_ = 0;  // above 0: few of the last bases were cold
  // Only their memory is kept.
  std::vector<Candidate> candidates_;
  std::string patch_;
  std::string chain_;
};

}  // namespace syntropy

// ChainWriter: turns small changes of long rows into patch chains (patch_chain.h). The dirty set and
// the log then hold the patches, and only the row cache holds the row. So a segment has room for many
// more changes, and its write-back writes each row once for all of them.
//
// A chain begins with a key's first change in a segment. It takes the key's later changes until it would
// exceed kMaxChainBytes or half of the row. Then the row is logged whole, and the dirty set holds it. As a
// chain grows, its patches are *folded* into one. So changes of the same few places, such as of an expiry, never end it.
//
// The write-back has to read the base of each chain. For a row below kBaseReadBytes, that pays only if the buffer
// has no room for the row, and if rows change again and again. So such chains begin only while less than one base
// in four is cold (BlockChange::is_base_cold).
//
// Thread safety: one thread at a time. That thread also writes the dirty set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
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
  /// To read a base in the background costs less than to log so many bytes on all members while clients wait.
  static constexpr size_t kBaseReadBytes = size_t{32} << 10;

  /// Before DirtySet::stage(). `active` is the set's active table. Shorter rows that are new to it stay whole
  /// until they have `room_bytes` together. nullopt: no chain begins.
  void chain(std::span<DirtyChange> changes, const DirtySet& set, const DirtyTable& active,
             std::optional<uint64_t> room_bytes);

 private:
  struct Candidate {
    DirtyChange* change = nullptr;
    const DirtyEntry* entry = nullptr;  // in the active table
  };

  bool begins_chain(const BlockChange& change, uint64_t* room_bytes);
  void chain(const Candidate& candidate);
  std::string_view patch_of(const BlockChange& change, PriorValue prior, size_t max_bytes);

  int credit_ = 0;  // above 0: few of the last bases were cold
  // Only their memory is kept.
  std::vector<Candidate> candidates_;
  std::string patch_;
  std::string chain_;
};

}  // namespace syntropy

// CommitEncoder: turns the changes of a batch into a commit of the write-ahead log (log_format.h), and
// estimates what a replay of the segment's commits will cost.
//
// The first change of a key in a segment is logged whole, or as a patch chain. A later change names
// the key by its number in the segment, and is a patch if that is shorter.
//
// Thread safety: one thread at a time. That thread also writes the dirty set.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>

#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/wal/log_format.h"

namespace syntropy {

class CommitEncoder {
 public:
  /// `compresses`: whether commits that change large values are compressed.
  explicit CommitEncoder(bool compresses) : compresses_(compresses) {}

  /// `changes` have passed DirtySet::stage(), and are not applied yet. The result is valid until the
  /// next call of any function that isn't const.
  CommitBuilder& encode(std::span<const DirtyChange> changes);
  /// Encodes the newest values of `entries` as the first commit of a segment. The result is valid as
  /// that of encode().
  CommitBuilder& encode_whole(std::span<const DirtyEntry* const> entries);
  /// Frees the memory that an unusually large commit has taken.
  void shrink() { commit_.shrink(); }

  /// The next commits go to a new segment.
  void begin_segment() { replay_work_ = saved_bytes_ = rewritten_bytes_ = 0; }
  /// 1: a replay of the segment takes about a second.
  double replay_share() const;
  /// By how many bytes compression has shortened the segment.
  uint64_t saved_bytes() const { return saved_bytes_; }
  /// Of the long rows that the segment has whole, though only some of their bytes were changed. Any thread.
  uint64_t rewritten_bytes() const { return rewritten_bytes_.load(std::memory_order_relaxed); }

 private:
  void encode(const DirtyChange& change);
  void encode_chain(const DirtyChange& change);
  void encode_patch(uint32_t number, const RowRef& before, const RowRef& after, PriorValue prior);

  const bool compresses_;
  CommitBuilder commit_;
  uint64_t replay_work_ = 0;  // of the segment, in bytes that could be copied in that time
  uint64_t saved_bytes_ = 0;
  std::atomic<uint64_t> rewritten_bytes_{0};
};

}  // namespace syntropy

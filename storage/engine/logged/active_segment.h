// ActiveSegment: the newest segment that readers see, and how far they see the log. Its table is the active one
// of the dirty set. The store's own commits go there (commit_writer.h), or replayed ones (log_replayer.h).
//
// Invariant: the dirty set has the tables of the checkpointer's segments, and above them this one.
//
// Thread safety: one thread at a time changes it. applied() and sequence() are for any thread.
#pragma once

#include <atomic>
#include <cassert>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "storage/engine/logged/checkpointer.h"
#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

class ActiveSegment {
 public:
  /// The dirty set has one table, which is empty and belongs to no segment. Both outlive this.
  ActiveSegment(DirtySet& dirty, Checkpointer& checkpointer)
      : dirty_(dirty),
        checkpointer_(checkpointer),
        table_(dirty.tables().front()),
        applied_(checkpointer.written_back()) {}

  const std::shared_ptr<DirtyTable>& table() const { return table_; }
  /// As LogState::applied.
  uint64_t applied() const { return applied_; }
  void set_applied(uint64_t offset) { applied_ = offset; }
  /// Numbers the commits for the dirty set. Unlike an offset, it never goes back.
  uint64_t sequence() const { return sequence_; }
  uint64_t next_sequence() { return ++sequence_; }
  /// For the write-back of the segments that end from now on.
  void set_purge(const PurgeGuard* purge) { purge_ = purge; }

  /// The segment ends where the log is applied, and `next` takes its place. The other arguments are as in
  /// Checkpointer::Segment.
  void freeze(std::shared_ptr<DirtyTable> next, uint64_t next_file,
              std::optional<LogCheckpoint> last = {}) {
    std::shared_ptr<DirtyTable> ended = std::exchange(table_, std::move(next));
    const uint64_t begin = ended->segment();
    if (begin == DirtyTable::kNoSegment) {
      assert(ended->entries() == 0);
      return dirty_.rewind(1, table_, next_sequence());
    }
    dirty_.push(table_, next_sequence());
    checkpointer_.push({std::move(ended), begin, applied(), next_file, purge_, std::move(last)});
  }

  /// Takes back all segments from `begin` on. `kept` has the commits from there up to `offset`, with sequence
  /// numbers up to the next one.
  void rewind(uint64_t begin, uint64_t offset, std::shared_ptr<DirtyTable> kept) {
    assert(begin <= offset && offset < applied());
    table_ = std::move(kept);
    dirty_.rewind(checkpointer_.drop_from(begin) + 1, table_, next_sequence());
    applied_ = offset;
  }

 private:
  DirtySet& dirty_;
  Checkpointer& checkpointer_;
  std::shared_ptr<DirtyTable> table_;
  const PurgeGuard* purge_ = nullptr;
  std::atomic<uint64_t> applied_;
  std::atomic<uint64_t> sequence_{0};
};

}  // namespace syntropy

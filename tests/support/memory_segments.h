// MemorySegments: the segments of a write-ahead log in memory, on a disk that fails on demand.
//
// As a kernel may, it reports a failed sync once. Later syncs of that open file succeed, and store nothing.
//
// Thread safety: any thread. It must outlive the files that it has made.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "storage/base/random.h"
#include "storage/engine/wal/segment_files.h"
#include "tests/support/memory_own_file.h"

namespace syntropy::testing {

class MemorySegments final : public SegmentFiles {
 public:
  Result<std::vector<uint64_t>> list() override;
  Result<std::string> read_part(uint64_t segment, uint64_t offset, uint64_t max_bytes) override;
  Result<std::unique_ptr<SegmentFile>> create(uint64_t segment) override;
  Result<std::unique_ptr<SegmentFile>> reopen(uint64_t segment, uint64_t bytes) override;
  void remove(uint64_t segment) override;
  Status copy(uint64_t segment, uint64_t max_bytes, const std::string& dir) override;
  void write_mark(std::string_view bytes, bool is_durable) override;
  std::string read_mark() override;
  void remove_mark() override { write_mark({}, /*is_durable=*/false); }
  std::string path(uint64_t segment) const override { return "segment " + std::to_string(segment); }
  MemoryOwnFile& own_file() override { return own_; }

  // The next such call fails with `status`. An append leaves half of its bytes.
  void fail_next_append(Status status);
  void fail_next_sync(Status status);
  void fail_next_create(Status status);
  /// The file is cut, but the loss of power may bring its end back.
  void fail_next_reopen(Status status);
  /// Every read fails that goes beyond so many bytes of a segment.
  void fail_reads_from(uint64_t offset);
  /// None of them fails any more.
  void mend();
  /// While true, every append and create() fails with kNoSpace, also after mend().
  void set_full(bool is_full) { is_full_ = is_full; }
  bool is_full() const { return is_full_; }

  enum class Call : uint8_t { kAppend, kSync };
  /// Called before each such call of a file, by its thread. To be set while no other thread uses this.
  void watch(std::function<void(Call)> watcher) { watcher_ = std::move(watcher); }
  /// Called before each call that changes the disk, by its thread. To be set in the same way.
  void before_each_change(std::function<void()> act) { before_change_ = std::move(act); }

  /// The loss of power. Of the unsynced bytes of each segment a random part stays, which may have a
  /// hole of zeros. Or the segment is preallocated, and random sectors are written. The synced mark may go back.
  /// No file may be open.
  void lose_unsynced(Random& random);
  /// From now on, lose_unsynced() may bring back a segment that was removed after the last create().
  void let_removed_files_return() { removed_files_return_ = true; }
  /// From now on a sync of a file, or of the mark, says that it is done and stores nothing. reopen() still syncs.
  void let_syncs_lie() { syncs_lie_ = true; }
  /// Makes all bytes of all segments durable, also if syncs lie.
  void sync_all();
  /// The worst loss of power. No file may be open.
  void lose_all_unsynced();
  /// A disk with what is synced, and nothing else.
  std::unique_ptr<MemorySegments> synced_copy() const;
  /// Takes all files and the mark of the other disk, synced or not, in the place of its own. No file may be open.
  void assign(const MemorySegments& other);

  /// The bytes of a segment, to be damaged.
  std::string& bytes(uint64_t segment) { return segments_.at(segment).bytes; }
  /// Drops the segment's bytes from `size` on, synced or not.
  void cut(uint64_t segment, size_t size);
  /// All that was ever appended.
  uint64_t appended_bytes() const { return appended_bytes_; }
  /// Grows whenever synced_copy() changes.
  uint64_t syncs() const { return syncs_; }

 private:
  class File;
  struct Segment {
    std::string bytes = {};
    size_t synced = 0;
    std::optional<std::string> uncut = {};  // the synced bytes before a cut that is not durable
  };

  void announce_change() const;
  Status meet_own_fault(bool is_sync);

  std::function<void(Call)> watcher_;
  std::function<void()> before_change_;
  std::atomic<bool> is_full_{false};
  mutable std::mutex mutex_;  // guards all below
  std::map<uint64_t, Segment> segments_;
  std::map<uint64_t, Segment> removed_;  // since the folder was last synced
  bool removed_files_return_ = false;
  bool syncs_lie_ = false;
  std::string mark_;
  std::string durable_mark_;
  Status next_append_;
  Status next_sync_;
  Status next_create_;
  Status next_reopen_;
  uint64_t unreadable_from_ = UINT64_MAX;
  std::atomic<uint64_t> appended_bytes_{0};
  std::atomic<uint64_t> syncs_{0};
  MemoryOwnFile own_{[this](bool is_sync) { return meet_own_fault(is_sync); }};
};

}  // namespace syntropy::testing

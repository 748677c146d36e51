// ArchiveOrder: decides when the commits that the shards have sent may go into the archive, and how far
// the archive then reaches. In the archive, the last version of a row is its state.
//
// Invariants
//   1. The commits of a shard keep their order.
//   2. A commit waits until the shard's standbys have it. So the archive holds nothing that a promoted
//      standby lacks. It waits no longer than kMaxHoldMs for a standby that is behind.
//   3. The first commits of a slot's new owner come behind the last ones of its former owner.
//   4. The archive reaches no further while a slot has no owner among the shards.
//
// Thread safety: none. No I/O; `now_ms` is any steady time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/log_point.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

/// One reply of BACKUP CHANGES.
struct ArchiveChunk {
  std::string items;
  uint64_t first_ms = 0;     // of its first commit, if it has one
  uint64_t complete_ms = 0;  // the shard has sent all commits up to then; 0: not known
  bool has_more = false;
  LogPoint point = {};  // behind the commits
  SlotRanges slots = {};
};

class ArchiveOrder {
 public:
  static constexpr uint64_t kMaxHoldMs = 5000;
  static constexpr size_t kMaxHeldBytes = size_t{64} << 20;

  struct Released {
    size_t shard = 0;
    std::string items;
  };

  /// The shards are numbered in the order of these calls.
  void add_shard(SlotRanges slots, const LogPoint& point);

  void add(size_t shard, ArchiveChunk chunk, uint64_t now_ms);
  /// The lowest offset of the shard's standbys; nullopt: it has none.
  void set_replicated(size_t shard, std::optional<uint64_t> offset);
  /// The shard's primary is gone. Its commits wait for the standbys without a limit.
  void fail(size_t shard);
  /// A standby goes on from point(). The commits that wait are dropped, because it has them or they
  /// are lost.
  void fail_over(size_t shard);
  /// The next commits for the archive. `is_final`: they wait for no standby.
  std::optional<Released> next(uint64_t now_ms, bool is_final);

  /// Behind the shard's last released commit.
  const LogPoint& point(size_t shard) const { return shards_[shard].point; }
  /// The slots that the shard had there.
  const SlotRanges& slots(size_t shard) const { return shards_[shard].slots; }
  /// The last slots that the shard had there, before it lost all of them.
  const SlotRanges& last_slots(size_t shard) const { return shards_[shard].last_slots; }
  /// Whether the shard has no slots, and nothing of it waits.
  bool is_idle(size_t shard) const;
  bool has_all_slots() const;
  /// All commits up to this Unix time are released; 0: not known.
  uint64_t reach_ms() const { return reach_ms_; }

 private:
  struct Waiting {
    ArchiveChunk chunk;
    uint64_t serial = 0;
    uint64_t added_ms = 0;
  };
  struct Shard {
    SlotRanges slots;
    SlotRanges last_slots;
    LogPoint point;
    uint64_t complete_ms = 0;
    std::deque<Waiting> waiting = {};
    std::optional<uint64_t> replicated = {};
    uint64_t drained_serial = 0;  // of its last chunk that had nothing behind it
    bool has_failed = false;
  };

  bool is_replicated(const Shard& shard, uint64_t now_ms) const;
  bool may_gain(const Shard& shard) const;
  void update_reach();

  std::vector<Shard> shards_;
  uint64_t serial_ = 0;
  size_t held_bytes_ = 0;
  uint64_t reach_ms_ = 0;
};

}  // namespace syntropy

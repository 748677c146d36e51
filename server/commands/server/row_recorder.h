// RowRecorder: turns the rows of commits into backup items (docs/backup-format.md). A long row that has
// changed in a few places becomes a patch, if the archive will have the patch's base.
//
// A primary knows that of two kinds of rows:
//   1. A row that was in the backup, if the node has had its slot ever since.
//   2. A row that this node has recorded since its slots last changed. Such a row has a stamp above the
//      clock's at that change.
// A standby doesn't know where the archive will go on. It makes patches of all long rows, and notes how
// to undo each change. From that, it finds the bases when it is promoted (commit_undo.h).
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/slot_ranges.h"
#include "storage/keyspace/overlay.h"

namespace syntropy {

class RowRecorder {
 public:
  /// A shorter row is always recorded whole.
  static constexpr size_t kMinPatchedBytes = 256;

  // At first it makes no patches. Each of these three says from then on where their bases are.

  /// The backup has the rows of these slots, as they are now.
  void begin_with_backup(SlotRanges slots);
  void begin_as_standby() { role_ = Role::kStandby; }
  /// A standby has been promoted. Does nothing if it makes no patches.
  void resume();

  /// The backup may lack the rows that expire up to this Unix time. Until this call, it may lack all
  /// rows that expire.
  void set_drained_ms(uint64_t drained_ms) { drained_ms_ = drained_ms; }
  /// Outside these slots, rows may have changed without being recorded.
  void keep_slots(const SlotRanges& slots);

  /// Before the rows of each commit. `latest`: no row of the store or of the commit has a greater stamp.
  void begin_commit(HlcStamp latest);
  /// Appends an item for the row to `items`, and on a standby maybe one to `undo`. `flushed`: the flush
  /// stamp of the row's database. The entry's row may be partial.
  void add(const Overlay::Entry& entry, HlcStamp flushed, std::string* items, std::string* undo);

 private:
  enum class Role : uint8_t { kWholeRows, kPrimary, kStandby };

  bool has_base(const RowBlock& base, HlcStamp flushed) const;
  std::string_view make_patch(const RowBlock& base, const RowBlock& row);

  Role role_ = Role::kWholeRows;
  SlotRanges saved_slots_;
  uint64_t drained_ms_ = UINT64_MAX;
  std::optional<HlcStamp> recorded_above_;  // nullopt: the next commit says
  std::string room_;                        // for a patch
};

}  // namespace syntropy

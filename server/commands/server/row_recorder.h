// RowRecorder: turns the rows of commits into backup items (docs/internals/backup-format.md). A long row that has
// changed in a few places becomes a patch (storage/keyspace/commit/row_patcher.h), if the archive will have
// the patch's base.
//
// A primary knows that of two kinds of rows:
//   1. A row that was in the backup, if the node has had its slot ever since.
//   2. A row that this node has recorded since its slots or its role last changed. Such a row has a stamp
//      above the clock's at that change.
// A standby knows only the second kind. The archive has such a row from the standby or from the primary,
// and may pass from one to the other behind any record of the log. So a standby patches a row only in a
// commit of one record, and only if that record has a patch of the row: then the primary had the same base.
//
// A recorder that outlasts one backup knows only the second kind too. A later backup leaves dead rows out,
// so it patches no row that is flushed, or expires soon.
//
// A row with histories is recorded whole, as plain_row() makes it.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/keyspace/commit/row_patcher.h"
#include "storage/keyspace/overlay.h"

namespace syntropy {

class CommitView;
class Keyspace;

/// Appends the item that has the number of each database. `physical`: as Keyspace::database_mapping().
void put_database_numbers(const std::vector<uint16_t>& physical, std::string* out);

class RowRecorder {
 public:
  /// A shorter row is always recorded whole.
  static constexpr size_t kMinPatchedBytes = 256;

  RowRecorder() = default;
  /// The backup has the rows of `saved_slots` as they are now. A standby has no such slots.
  explicit RowRecorder(SlotRanges saved_slots) : saved_slots_(std::move(saved_slots)) {}

  /// The backup may lack the rows that expire up to this Unix time. Until this call, it may lack all
  /// rows that expire.
  void set_drained_ms(uint64_t drained_ms) { drained_ms_ = drained_ms; }
  /// For a recorder that outlasts one backup. Call it before each commit, with the Unix time.
  void span_backups(uint64_t now_ms);
  /// Outside these slots, rows may have changed without being archived.
  void keep_slots(const SlotRanges& slots);

  /// In CommitListener::committing(): appends all items of the commit, with the rows of `slots`. False:
  /// `items` would exceed `max_bytes`, and lacks some.
  bool add_commit(Keyspace& keyspace, const CommitView& commit, const SlotRanges& slots,
                  size_t max_bytes, std::string* items);

  /// Before the rows of each commit. `latest`: no row of the store or of the commit has a greater stamp.
  /// `followed`: the records that the commit takes from its primary's log, which must stay valid for its
  /// rows; nullopt: this node is the writer.
  void begin_commit(HlcStamp latest, std::optional<std::string_view> followed);
  /// Appends an item for the row to `items`. `flushed`: the flush stamp of the row's database. The entry's
  /// row may be partial.
  void add(const Overlay::Entry& entry, HlcStamp flushed, std::string* items);
  /// Whether the row belongs to the stream of a feed, and a backup of a shard with these slots has it. The
  /// streams of several shards can't be told apart, so only that of a sole shard is saved.
  static bool saves_feed_row(std::string_view row_key, const SlotRanges& slots);
  /// A backup holds no part of a site's group, and so no histories. Unset: the row has none.
  static std::optional<std::string> plain_row(std::string_view row);

 private:
  void add_whole(const RowBlock& row, std::string* items);
  bool may_patch(const Overlay::Entry& entry) const;
  bool has_base(const RowBlock& base, HlcStamp flushed) const;
  bool has_recorded(const RowView& row) const;
  bool involves_histories(const RowBlock& base, const RowBlock& row) const;

  SlotRanges saved_slots_;
  uint64_t drained_ms_ = UINT64_MAX;
  std::optional<HlcStamp> recorded_above_;        // nullopt: the next commit says
  bool follows_log_ = false;                      // in the commit at hand
  std::vector<std::string_view> patched_in_log_;  // row keys of that commit, ascending
  RowPatcher patcher_;
  bool expects_histories_ = false;  // the store is linked, or a recorded row had a history
  bool spans_backups_ = false;
};

}  // namespace syntropy

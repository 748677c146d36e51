// LateWrites: what a primary does before it merges rows that another node has written apart from it.
//
// The merge goes by versions alone (storage/row/merge.h). But increments, changes of a long string and
// expiries keep their row's version, so an older write would erase them. The primary prevents that
// with writes of its own. Its replicas get those through the log, and need no rule.
//
//   1. Two counters or HyperLogLogs that have both begun from nothing add up. A counter with a total that
//      the other side has deleted and purged falls under rule 2 instead.
//   2. A value that has grown here after a late SET, DEL or flush is written anew, and stays whole.
//      So is such a counter in a hash.
//   3. An expiry that has passed acts as a deletion at its time. Later writes stay.
//   4. An expiry that was set after the other side's SET applies to the value of that SET.
//   5. A write that loses against one which hasn't seen it is set aside (set_aside.h). That includes
//      a deletion, which may have moved the value elsewhere, and a write that a JSON document hides.
//   6. So is a write that this shard has never seen, and takes for one that it has purged.
//   7. An element that is as old as the purge watermark is treated as a key would be. If it is missing here,
//      it stays out: a client may have deleted it since, without a tombstone. If an older one is here, it
//      replaces that one.
//   8. A deletion that the sender has purged acts as if it still had its tombstone. That matters when
//      this node has come back with an older disk, and has written to the deleted value. It covers neither
//      a HyperLogLog nor a spread collection (docs/internals/consistency.md lists what follows from that).
//
// At a linked site, a value that is written anew would erase what other sites add to it meanwhile. There,
// rule 2 is another one: the increments that have begun after the SET or DEL stay (storage/row/merge.h).
// Rows with histories need only rule 5, and in place of rule 3 a resolved expiry (history_conflicts.h).
//
// Rows of a slot that another shard owns go to that shard later. One that was written anew here would erase
// the owner's later writes. So there, rule 2 sets the grown value aside instead, and a late flush removes the
// value. Rule 8 doesn't apply there: the sender may lack such a row only because the owner has it.
//
// Rules 2 to 6 and 8 need FormatLevel::kTerms. Errors are those of RowMerger::merge_row() and
// write_set_aside().
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/set_aside.h"
#include "storage/row/part.h"
#include "storage/row/sites/history.h"

namespace syntropy {

class LateWrites {
 public:
  /// Another site keeps those writes of this one that lose, so this one keeps only the other's.
  enum class Sender : uint8_t { kOwnSite, kOtherSite };

  /// The tick is the writer's, has begun to write, and outlives this. `parted_at` as in RowSender.
  /// Without it, rule 5 covers only conflicts with a value that has grown. `own_slots`: this shard's.
  LateWrites(Tick& tick, HlcStamp parted_at, Sender sender = Sender::kOwnSite,
             SlotRanges own_slots = SlotRanges::all())
      : tick_(tick), parted_at_(parted_at), sender_(sender), own_slots_(std::move(own_slots)) {}

  /// Passes over an ill-formed row, which the merge reports.
  Status before_row(std::string_view row_key, std::string_view row_value);
  /// Rule 7, between before_row() and RowMerger::merge_unless_purged() of the same row, whose slot
  /// this shard must own. `restarted_at` as in RowSender: what the sender has written since then
  /// may be newer than its stamp says.
  Status before_outdated_row(std::string_view row_key, std::string_view row_value,
                             HlcStamp restarted_at);
  /// Rule 6, after before_row() and RowMerger::merge_unless_purged() of the same row.
  /// `restarted_at` as in RowSender. Errors stay in the tick.
  void after_row(std::string_view row_key, std::string_view row_value, HlcStamp restarted_at);
  /// Rule 8, for a row that the sender lacks although it has purged further, up to `watermark`. Before
  /// RowPurger::purge_row() of any row of that key.
  Status before_purge(std::string_view row_key, HlcStamp watermark);
  /// Reads all first rows of the database, unless the flush is known or nothing here is newer.
  Status before_flush(uint16_t physical_db, HlcStamp stamp);
  /// Writes one entry for all rows that have lost.
  Status set_aside_losers();
  /// In place of that, gives those rows.
  std::vector<EncodedRow> take_losers();
  /// This site's rows that have lost while it loads. The other site will never see them.
  std::vector<EncodedRow> take_own_losers() { return std::exchange(own_losers_, {}); }

 private:
  Status before_value(const RowKeyView& key, std::string_view row_key, const RowView& own,
                      const RowView& late);
  Status before_linked_value(const RowKeyView& key, std::string_view row_key, const RowView& own,
                             const RowView& late);
  Status before_history(std::string_view row_key, HistoryUse use, const RowView& own,
                        const RowView& late);
  Status before_collection(const PartOwner& owner, const RowView& own, const RowView& late);
  Status before_part(const RowKeyView& key, std::string_view row_key, const RowView& late);
  Status before_element(const PartOwner& owner, std::string_view name, const RowView& late);
  Status keep_under_floor(uint16_t db, std::string_view part_key, const RowView& late,
                          Version floor);
  Status renew_counters(const PartOwner& owner, Version deletion);
  Status renew_counter(const PartOwner& owner, std::string_view name, const RowView& counter);
  Status rebase_counters(const PartOwner& owner, Version cleared);
  Status pass_expiry(std::string_view row_key, const RowView& from, RowView to);
  bool owns(std::string_view key) const;
  bool is_apart(Version write, Version other) const;
  void note_conflict(std::string_view row_key, const RowView& own, const RowView& late);
  void note_loser(std::string_view row_key, const RowView& row);
  void note_hidden_writes();
  std::vector<std::string> names_between(const PartOwner& owner, std::string_view from,
                                         std::string_view to);
  bool has_lost(std::string_view row_key) const;

  std::optional<std::pair<RowKeyView, RowView>> decode_late(std::string_view row_key,
                                                            std::string_view row_value);
  std::optional<RowView> stored(uint16_t physical_db, std::string_view row_key);
  std::optional<RowView> stored_element(const PartOwner& owner, std::string_view name);
  Status merge(std::string_view row_key, const RowView& row);
  Status merge_element(std::string_view part_key, std::string_view element);

  Tick& tick_;
  const HlcStamp parted_at_;
  const Sender sender_;
  const SlotRanges own_slots_;
  const bool is_linked_ = tick_.is_linked();
  TickStore& store_ = tick_.store_to_write();
  const uint64_t now_ms_ = store_.shared().clock.wall_ms();
  const bool has_all_rules_ = store_.shared().formats.allows(FormatLevel::kTerms);
  SetAsideEntry losers_;
  std::vector<EncodedRow> own_losers_;
  std::vector<std::string> document_parts_;  // the part keys of new elements of JSON documents
  size_t earlier_losers_ = 0;  // of the rows before the last one given to before_row()
};

}  // namespace syntropy

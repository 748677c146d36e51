// TickStore: rows with their versions, as one tick sees them. It says which are alive and counted
// (by storage/row/life.h), and with which version a row is written. Every write of a row goes through it.
//
// For storage/ alone; all others use Tick.
//
// Thread safety: one thread. Writes and new versions need the keyspace's lock, held exclusively.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/keyspace/cache/row_prefetcher.h"
#include "storage/keyspace/feeds/tick_feeds.h"
#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/tick_databases.h"
#include "storage/keyspace/tick_expiry.h"
#include "storage/keyspace/tick_rows.h"
#include "storage/row/part_records.h"
#include "storage/row/row.h"

namespace syntropy {

class TickStore {
 public:
  /// `shared` must outlive this.
  explicit TickStore(SharedState& shared)
      : shared_(shared),
        rows_(shared.engine, shared.cache),
        databases_(shared.databases),
        feeds_(shared, rows_, databases_),
        expiry_(shared, rows_, feeds_),
        prefetcher_(shared.cache) {}

  SharedState& shared() const { return shared_; }
  TickRows& rows() { return rows_; }
  TickDatabases& databases() { return databases_; }
  TickFeeds& feeds() { return feeds_; }
  TickExpiry& expiry() { return expiry_; }
  RowPrefetcher& prefetcher() { return prefetcher_; }
  KeyChanges& changes() { return changes_; }

  /// The first row of a key in a client's database. Valid as TickRows::locate() says.
  RowPlace& locate(uint16_t db, std::string_view key);
  /// The same for a caller that replaces the row, whatever it is. The place's row may be a ghost, so
  /// the caller must write the place or forget it.
  RowPlace& locate_replaced(uint16_t db, std::string_view key);
  /// Whether locate_replaced() is likely to give a ghost.
  bool has_ghost(uint16_t db, std::string_view key);
  /// Encoded; valid until the next call of this or of locate().
  const std::string& first_row_key(uint16_t physical_db, std::string_view key);
  /// Overlay::find_partial() of a key's first row.
  const RowBlock* find_partial(uint16_t physical_db, std::string_view key) {
    const std::string& row_key = first_row_key(physical_db, key);
    return rows_.overlay().find_partial(row_key_hash_, row_key);
  }
  /// The row at a key that another node names. kCorruption: it is no row key. kInvalidArgument: of a
  /// database above ours. Otherwise errors as TickRows::outcome().
  Result<RowPlace*> locate_given(std::string_view row_key);
  /// locate_given() for a caller that has decoded the row key, and so checked it.
  Result<RowPlace*> locate_given(const RowKeyView& key, std::string_view row_key);

  /// Whether clients see a first row.
  bool live(const RowView& row, uint16_t physical_db, std::string_view row_key);
  /// Whether the row counts as a key when it is written now...
  bool counts(const RowView& row, uint16_t physical_db, std::string_view row_key);
  /// ...and whether a committed one does.
  bool is_counted(const RowView& row, uint16_t physical_db, std::string_view row_key);

  /// As it is stored, flushed or not; all zero if there is none.
  PartSummary part_summary(std::string_view head_row_key, RowKind kind);
  /// A summary without rows erases the record.
  void write_summary(std::string_view head_row_key, RowKind kind, const PartSummary& summary);
  /// Has the commit count the key anew: a spread collection there has its first element, or lost its last.
  void count_anew(uint16_t physical_db, const std::string& head_row_key);

  /// A new stamp above `floor`. If there is none, the command fails.
  HlcStamp stamp_above(HlcStamp floor);
  /// While true, stamps share one reading of the date, until forget_date(). See Tick::SharedDate.
  void share_date(bool shares) {
    shares_date_ = shares;
    forget_date();
  }
  void forget_date() { date_ms_ = 0; }
  /// Keyspace::purged_up_to() of the slot, with what the tick has changed.
  HlcStamp purged_up_to(uint16_t slot) const {
    return shared_.site.is_linked() ? shared_.site.watermark(slot) : databases_.purged_up_to();
  }
  /// What died at the place up to this stamp may have been purged.
  HlcStamp purge_floor(const RowPlace& at) const {
    return std::max(purged_up_to(load_be<uint16_t>(at.row_key.data())), at.removed_up_to);
  }
  /// What is written at the place is stamped above it, whatever the clock says.
  HlcStamp write_floor(const RowPlace& at) const;
  /// A version that wins over what is there.
  Version next_version(const RowPlace& replaced);
  /// next_version() for a caller that has decoded the place's row.
  Version next_version(const RowPlace& at, const RowView& replaced);
  /// The command has put `stamp` into a name or a value of the place's key. Its further versions of that key are
  /// above it. The clock sees to that, except for stamps that are too far ahead for it to follow.
  void note_used_stamp(const RowPlace& at, HlcStamp stamp);
  void forget_used_stamp() { used_.stamp = 0; }
  /// The version of a counter that begins where no live row is.
  Version origin_version(const RowPlace& at) const;
  /// A new value at the place has nothing to do with what is as old as this, though another site
  /// may send it yet: it was flushed or deleted, or has expired.
  Version death_at(const RowPlace& at) const;

  // The place is known, and the row well-formed. Parts are written through Parts.
  void write_row(RowPlace& at, const RowView& row);
  void write_encoded(RowPlace& at, std::string_view row);
  /// write_encoded() without a copy. `block` has the hash and the key of the place.
  void write_block(RowPlace& at, RowRef block);
  /// write_encoded() of the place's row after the splices. A long row is not copied, and the place is
  /// not known afterwards. The new row has no memo, but as much room for one as the old row.
  void splice_row(RowPlace& at, Splices splices);
  /// splice_row() for a caller that knows the new row's memo, or the room that it needs.
  void splice_row(RowPlace& at, Splices splices, const NewMemo& memo);
  /// write_encoded(), where no part lives or dies by the change.
  void write_head(RowPlace& at, std::string_view row);
  /// Leaves no tombstone. Nothing in the row is newer than `up_to`, which isn't 0.
  void remove_row(RowPlace& at, HlcStamp up_to);

  /// The overlay's entry of what is about to be put into the place of a committed row.
  Overlay::Entry entry_over(const RowPlace& replaced);

  /// Who has decided what the tick writes. An edge refuses keys only to its clients.
  enum class RowSource : uint8_t { kClients, kOtherNode, kOtherSite };
  void take_foreign_rows(RowSource source = RowSource::kOtherNode) { source_ = source; }
  RowSource source() const { return source_; }
  /// Whether the commit may log a patch of that committed row. Only a linked site does.
  bool may_log_patch_of(const RowBlock& base, uint16_t physical_db) const;

  /// Tells clients that wait for the key to look at it (KeyChanges::filled).
  void note_filled(std::string_view key);

 private:
  bool may_count(const RowView& row, uint16_t physical_db, std::string_view row_key) const;
  void turn_to_key(uint16_t physical_db, std::string_view key);
  bool uses_ghosts() const;
  void turn_to_summary(std::string_view head_row_key, RowKind kind);
  PartSummary decode_summary(const RowRef& record);
  void note_filled(std::string_view row_key, std::string_view row);

  bool may_stay_partial(const RowPlace& at, const RowBlock& partial) const;
  void set_row(RowPlace& at, RowRef block);

  SharedState& shared_;
  TickRows rows_;
  TickDatabases databases_;
  TickFeeds feeds_;
  TickExpiry expiry_;
  RowPrefetcher prefetcher_;
  KeyChanges changes_;
  RowSource source_ = RowSource::kClients;
  bool shares_date_ = false;
  uint64_t date_ms_ = 0;  // of the last stamp; 0: the next stamp reads the clock
  struct {
    HlcStamp stamp = 0;  // 0: none, or the clock has followed it
    std::string row_key;
  } used_;
  // A command asks for one summary several times.
  struct {
    uint64_t epoch = 0;  // TickRows::epoch() at which `summary` holds; 0: it was not read
    std::string key;
    uint64_t hash = 0;  // of `key`
    PartSummary summary;
  } last_;
  // What first_row_key() has given last.
  std::string row_key_;
  uint64_t row_key_hash_ = 0;
};

}  // namespace syntropy

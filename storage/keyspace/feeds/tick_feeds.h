// TickFeeds: what one tick keeps for feeds. A change takes three steps:
//
//   1. note      Before a watched row is written for the first time in a command, the tick keeps that row.
//   2. record    When the command ends, the FeedRecorder compares those rows with the present ones, and
//                adds entries. A tick without commands does this at its commit.
//   3. append    At the commit, or when a command reads a feed, the entries go to their streams.
//
// Invariants:
//   1. A rollback takes back notes, entries and appends.
//   2. The expiry of a watched key is drained only in a commit that has its entries.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/keyspace/feeds/feed_board.h"
#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/tick_databases.h"
#include "storage/keyspace/tick_rows.h"

namespace syntropy {

class TickStore;

struct FeedNote {
  enum class Kind : uint8_t {
    kWritten,       // the row at `row_key`, which was `before`
    kExpired,       // the first row at `row_key` was drained, with the expiry `expires_at_ms`
    kFieldExpired,  // the field `name` of the hash whose first row is at `row_key`
    kFlushed,       // the database has no keys left
    kReplaced,      // the database has other keys now, which no notes name
  };

  Kind kind = Kind::kWritten;
  uint16_t db = 0;  // physical
  std::string row_key = {};
  RowRef before = {};  // empty: there was none. It may be a ghost
  uint64_t expires_at_ms = 0;
  std::string name = {};
};

/// An entry on its way to a stream.
struct FeedEntry {
  const FeedTable::Entry* feed = nullptr;
  std::string fields;  // as a stream stores them, without `prev`
};

class TickFeeds {
 public:
  /// Why the tick removes keys.
  enum class Removals : uint8_t { kDeleted, kEvicted, kMovedToOtherShard };

  /// All must outlive this.
  TickFeeds(SharedState& shared, TickRows& rows, TickDatabases& databases)
      : shared_(shared), rows_(rows), databases_(databases) {}

  /// False: the store has no feed, and only mark(), rollback_to() and clear() need to be called.
  bool is_active() const { return shared_.feeds.has_feeds(); }
  /// The newest one. Earlier results stay valid until clear().
  const FeedTable& table();
  /// The feed whose stream a client means by this key. Null: it is an ordinary key.
  const FeedTable::Entry* named(uint16_t db, std::string_view key) {
    return is_active() ? table().find(db, key) : nullptr;
  }
  bool watches(uint16_t db, std::string_view key) {
    return is_active() && table().watches(db, key);
  }

  // --- notes; those of rows that no feed watches are dropped ---------------------------------------

  /// Before the row at the place is replaced or removed.
  void note_write(const RowPlace& at);
  /// For a first row that is alive again without a write.
  void note_revived(uint16_t physical_db, const std::string& row_key);
  /// `kind` is kFlushed or kReplaced.
  void note_database(FeedNote::Kind kind, uint16_t physical_db);
  void note_expired_field(uint16_t physical_db, std::string_view key, std::string_view name);
  /// For a record of the expiry index that is due; `stamp` is that of its row. False: it must not be drained
  /// yet (invariant 2).
  bool note_due(const ExpiryWatermark& record, HlcStamp stamp);

  /// Holds until the commit.
  void set_removals(Removals removals) { removals_ = removals; }
  Removals removals() const { return removals_; }

  // --- for the FeedRecorder ------------------------------------------------------------------------

  bool has_notes() const { return !notes_.empty(); }
  /// In their order. If a row has several of kind kWritten, the first one counts.
  std::vector<FeedNote> take_notes();
  void add_entry(FeedEntry entry);
  bool has_entries() const { return appended_ != entries_.size(); }
  /// Those that are not appended yet, which count as appended from now on. Valid until the next change.
  std::span<const FeedEntry> take_entries();
  /// Whether a commit of this node could have entries now.
  bool may_append() const;

  // --- for the tick --------------------------------------------------------------------------------

  struct Mark {
    size_t notes = 0;  // since the tick began
    size_t entries = 0;
    size_t appended = 0;
  };
  Mark mark() const { return {taken_notes_ + notes_.size(), entries_.size(), appended_}; }
  void rollback_to(const Mark& mark);
  /// Of the entries that are not appended yet.
  size_t pending_bytes() const { return pending_bytes_; }
  /// At the end of a commit.
  void clear();

 private:
  bool watches_row(uint16_t physical_db, std::string_view row_key);

  SharedState& shared_;
  TickRows& rows_;
  TickDatabases& databases_;
  std::vector<std::shared_ptr<const FeedTable>> tables_;  // the newest comes last
  uint64_t serial_ = 0;                                   // of the newest

  std::vector<FeedNote> notes_;
  // By the hash of a row key, its likely place in notes_. A script that changes one row very often
  // must not keep all its states.
  std::unordered_map<uint64_t, size_t> places_;
  size_t taken_notes_ = 0;
  std::vector<FeedEntry> entries_;
  size_t appended_ = 0;  // so many of entries_ are in their streams
  size_t pending_bytes_ = 0;
  Removals removals_ = Removals::kDeleted;
};

/// The error for a client that would add to a feed's stream, or replace or delete it.
inline Status feed_is_protected() {
  return Status::invalid_argument(
      "the key is the stream of a feed: only the feed adds entries, and FEED DROP removes it");
}

/// Writes a string, or a tombstone if there is no `payload`, at a key of feed_rows.h. Errors go to the tick.
void write_feed_row(TickStore& store, std::string_view key,
                    std::optional<std::string_view> payload);
/// The string at a key of feed_rows.h, valid until the command ends. Unset: there is none.
std::optional<RowView> read_feed_row(TickRows& rows, std::string_view key);

}  // namespace syntropy

// LaterWrites: what the archives show behind a restored moment. Which keys were lost, by a flush or by a
// mass deletion? And how have clients written some of them anew since?
//
// An archive holds rows, not commands. But a counter's row tells an increment from an assignment, and
// the place of a list's element tells at which end it was pushed. A JSON document's elements tell which of its
// values were set, and to what.
//
// Databases have the numbers that clients use. Times are Unix time in ms.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "server/backup/backup_reader.h"
#include "storage/log/backup_patched_row.h"
#include "storage/row/list_place.h"
#include "storage/row/row.h"

namespace syntropy {

/// The writes to a string, or to a field of a hash, since it was lost.
struct CounterHistory {
  std::optional<Version> first;  // of the first row; nullopt: there was no write
  bool only_increments = false;

  void note_write(const RowView& row);
  void note_removal() { only_increments = false; }
};

/// The newest write that has set or deleted one value of a JSON document.
struct DocumentAssignment {
  HlcStamp stamp = 0;
  std::string
      text;  // the JSON that was set; empty: it was a deletion, or the archive has only a patch
};

/// The writes to the items of one array of a JSON document, and to all within them.
struct ArrayHistory {
  std::vector<HlcStamp> appends;  // one for each item
  std::string last_append;        // the name of its element
  HlcStamp changed = 0;           // the newest write that is no append; 0: there was none

  /// Whether all that has happened to an array that was empty at that stamp is that it has got `size` items.
  bool has_only_grown(HlcStamp since, size_t size) const;
};

/// The writes to one key since it was lost.
struct KeyHistory {
  /// Why the rest can't be relied on.
  enum class Doubt : uint8_t {
    kNone,
    kChangedBeforeDeletion,  // clients may have emptied it themselves
    kMayBeRestored,          // it has changed during an earlier restore, whose ledger is gone
    kUnreadable,             // databases were swapped, or the archive lacks a row
  };

  Doubt doubt = Doubt::kNone;
  bool is_lost = false;
  HlcStamp flushed = 0;                // rows up to this stamp are dead; 0: it was not flushed
  RowKind kind = RowKind::kTombstone;  // of its newest value; kTombstone: there was no write
  CounterHistory counter;
  std::map<std::string, CounterHistory, std::less<>> fields;  // of a hash
  std::optional<ListEnd> first_push;                          // of a list
  /// Of a JSON document, by the path in the names of its elements (storage/json/document_elements.h).
  std::map<std::string, DocumentAssignment, std::less<>> assignments;
  /// Likewise, of the arrays that lie in no other one.
  std::map<std::string, ArrayHistory, std::less<>> arrays;
  bool has_sums = false;  // numbers of the document were incremented
  PatchedRow first_row;   // the newest one of a hash or a document, for its patches
};

class LaterWrites {
 public:
  /// `ledger`: the name of the key in which a restore notes its work (event_undo.h).
  /// `counts_deletions`: a key that was deleted is lost too, and not only one that was flushed.
  LaterWrites(uint64_t after_ms, std::string ledger, bool counts_deletions)
      : after_ms_(after_ms), ledger_(std::move(ledger)), counts_deletions_(counts_deletions) {}

  /// Reads the archives from that of backup `number` on, up to the first gap or damage. It may be called
  /// again. Errors: kIoError, and those of `pulse`.
  Status read(const BackupFolder& folder, uint64_t number, const BackupPulse& pulse);
  /// The next read() gathers the key's history. An earlier read() must have found the earlier restores.
  void follow(uint16_t db, const std::string& key) { histories_[db][key] = {}; }

  /// True in case of doubt.
  bool was_lost(uint16_t db, std::string_view key) const;
  /// Null: the key isn't followed.
  const KeyHistory* history(uint16_t db, std::string_view key) const;
  /// Whether the database has the ledger where the archives end.
  bool has_ledger(uint16_t db) const { return ledgers_.contains(db); }

 private:
  struct Shard {
    SlotRanges slots;
    std::string databases = {};  // as in BackupItem
    uint64_t time_ms = 0;        // of the present commit
  };
  struct Ledger {
    uint64_t begun_ms = 0;
    uint64_t ended_ms = 0;  // 0: it still exists
    bool names_keys = false;
  };

  Status read_archive(const BackupFolder& folder, const Backup& backup, uint64_t until_ms,
                      const BackupPulse& pulse);
  void note(Shard& shard, const BackupItem& item);
  void note_flush(uint16_t db, const SlotRanges& slots, HlcStamp stamp);
  void note_row(uint16_t db, uint64_t time_ms, const RowKeyView& key, const BackupItem& item);
  void note_ledger(uint16_t db, uint64_t time_ms, const BackupItem& item);
  bool was_restoring(uint16_t db, uint64_t time_ms) const;

  const uint64_t after_ms_;
  const std::string ledger_;
  const bool counts_deletions_;
  bool is_damaged_ = false;
  bool has_swap_ = false;
  std::map<uint16_t, SlotRanges> flushed_;
  std::unordered_set<uint64_t> deleted_;  // hashes of database and key
  std::map<uint16_t, Ledger> ledgers_;    // those that exist
  std::map<uint16_t, std::vector<Ledger>> ended_ledgers_;
  std::map<uint16_t, std::map<std::string, KeyHistory, std::less<>>> histories_;
};

}  // namespace syntropy

// TreeJournal: the changes of rows since the trees were saved (tree_file.h), on disk, so that the
// trees of a node that crashed needn't be made anew from its rows.
//
// Appending is one write to the operating system, so it survives the end of the process. A store
// into mapped memory would cost less, and end the process where the disk has no room for the page:
// no call reserves that on every file system. The journal is never synced: what the loss of power
// takes from it is noticed, because records carry the number of the commit (CommitView::number())
// and the store knows the last one.
//
// Files `journal-<first commit, 16 hexadecimal digits>`, each the continuation of the one before:
//
//   journal := record* 0*                          (zeros: room that version 0.1 had reserved)
//   record  := commit:u64 databases:u64 count:u24 (killed + 128):u8 check:u32 change*count
//                                                                              (little-endian)
//   change  := shape:u8 mark mark                               before, after
//   shape   := 1 if there was a row, + 2 if there is one, + 4 if the second element has the upper
//              half of the first; it is a u32 then
//   mark    := element:u64 check:u64 | check:varint             the second: no row, element 0
//              Both elements 0: the checks are by how much the slot's keys change in number, and the slot.
//              Or they are 0, and slot + 2^16 * position + 2^63: a row there goes unhashed
//   check   := the lower 32 bits of XXH3 over the rest of the record
//   databases: of the rows, bit db % 64
//   killed  := 0, 1 or 2: rows died with it that aren't named: none, some, all
//
// Older versions wrote `killed` without 128, and each change as four u64. Such records are still read.
//
// A failure (no room, mostly) ends the journal: it takes nothing more, and the trees are made anew
// after the next crash, unless they are saved before.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "merkle/row_mark.h"
#include "server/system/descriptor.h"
#include "storage/base/status.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// What becomes of a row, or of a slot's number of keys; or that a row's changes are not told from now on.
struct MarkChange {
  static constexpr uint64_t kUnhashed = uint64_t{1} << 63;

  RowMark before;  // element 0: no row
  RowMark after;

  static MarkChange of_keys(const SlotKeys& keys) {
    return {{0, static_cast<uint64_t>(keys.delta)}, {0, keys.slot}};
  }
  /// See unhashed_rows.h. It is_of_keys() too, and adds none.
  static MarkChange of_unhashed(uint64_t position) {
    return {{}, {0, kUnhashed | position << 16 | slot_of_position(position)}};
  }
  /// nullopt: it is another change.
  std::optional<uint64_t> unhashed_position() const {
    if (!is_of_keys() || (after.check & kUnhashed) == 0) return std::nullopt;
    return (after.check & ~kUnhashed) >> 16;
  }
  bool is_of_keys() const { return before.element == 0 && after.element == 0; }
  int64_t keys_delta() const { return static_cast<int64_t>(before.check); }
  /// Of the row; 0 when it is of keys.
  uint64_t position() const {
    return position_of(after.element != 0 ? after.element : before.element);
  }
  uint16_t slot() const {
    if (is_of_keys()) return static_cast<uint16_t>(after.check);
    return slot_of_position(position());
  }
};

/// A record.
struct TreeCommit {
  uint64_t commit = 0;
  KilledRows killed = KilledRows::kNone;
  uint64_t databases = 0;  // of the rows: bit db % 64
  std::span<const MarkChange> changes;
};

class TreeJournal {
 public:
  /// `dir` exists.
  explicit TreeJournal(std::string dir) : dir_(std::move(dir)) {}
  TreeJournal(const TreeJournal&) = delete;
  TreeJournal& operator=(const TreeJournal&) = delete;

  /// Reads the records after `after`, whose numbers ascend by one, up to `last`, and removes those
  /// behind it, of commits that came to nothing. kIncomplete when they don't reach `last`.
  Status replay(uint64_t after, uint64_t last, const std::function<void(const TreeCommit&)>& visit);
  /// Removes all files. The next append() begins a new one.
  void clear();

  void append(const TreeCommit& commit);
  /// Takes back the last append().
  void undo();
  /// The next append() begins a new file.
  void begin_file();
  /// The paths of files whose records are all up to `commit`, which it leaves to the caller to remove:
  /// where the file system is busy that takes a tenth of a second, for which no writer should wait.
  std::vector<std::string> forget(uint64_t commit);

  uint64_t bytes() const;
  /// Why it takes nothing more.
  const Status& status() const { return status_; }

 private:
  struct File {
    uint64_t first;  // the commit in its name
    std::string path;
    uint64_t bytes;  // of records
  };
  std::vector<File> find_files() const;
  void fail(const std::string& what);

  const std::string dir_;
  Descriptor file_;
  std::vector<File> files_;  // that replay() or append() has seen; the last is written to
  bool begin_file_ = true;
  std::string record_;        // being written
  uint64_t last_ = 0;         // where the last one begins
  uint64_t last_commit_ = 0;  // appended by this object
  Status status_;
};

}  // namespace syntropy

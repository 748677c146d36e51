// Ledger: what clients of the simulation wrote, what of it was acknowledged, and what must be there
// in the end.
//
// A store *has* a write when its row has the write's version or a greater one; an increment, when
// its writer's entry in the counter is not older than that after the increment. An acknowledged
// write is *required* until the last store that has it loses it with a disk, or with the power what
// was never synced: then nobody can bring it back; or until it is *gone*: a deletion of its row,
// or of a later version, was purged by the owner of its slot, and nothing up to that version may
// come back. And what a client wrote after another write was acknowledged isn't undone by that one,
// on whichever nodes and by whatever clocks the two were. (Not judged where the later node can't
// know by how much the clock of the earlier one is ahead: it has begun its life, or that clock was
// set, in between, or what it had of that one's log was long on its way, or nothing.)
//
// An element of a collection is judged as a key: one named "hash\nelement". A strict shard removes it
// without a trace. That removal has the version of the key's first row, and a store has the removal when
// the element is absent and the first row is no older.
//
// A deletion of a key that isn't there is one all the same: what was acknowledged before it is gone
// from then on, whoever still has it. It is required only if it has left a row.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/lineage.h"
#include "storage/row/counter.h"
#include "storage/row/row.h"
#include "storage/row/version.h"
#include "tests/support/memory_disk.h"
#include "tests/support/memory_network.h"

namespace syntropy::testing {

/// Between a hash and its element in the name of a key.
inline constexpr char kElementBorder = '\n';

struct Write {
  enum class Kind { kPut, kErase, kIncrement };

  Kind kind = Kind::kPut;
  std::string key;
  std::string row_key;
  std::string row;         // after it, encoded; empty: it has left none
  Version version;         // of that row
  CounterEntry entry;      // of an increment: its writer's in the counter after it
  size_t node = 0;         // that executed it
  TimeMs began = 0;        // when that node's life began
  TimeMs clock_set = 0;    // when its clock was set last; 0: not in this run
  uint64_t skewed_at = 0;  // the offset in its lineage from which stamps show its clock's skew
  bool slow = false;       // what that node said was long on its way
  bool replaced = false;   // its shard had elected another primary, which never saw this clock
  std::vector<Lineage> history;  // of its log
  TimeMs at = 0;
  bool acknowledged = false;
  TimeMs acknowledged_at = 0;
  bool lost = false;  // with the last store that had it
  bool is_unsynced =
      false;          // a disk has lost its last synced copy, so a power cut may take the rest
  bool gone = false;  // purged
  bool rowless =
      false;  // a deletion that left no row: there was nothing to delete, or all was flushed
  bool as_outsider = false;  // by a node that took over while another one had forgotten it
  /// What its shard had purged already, if its node had lost a disk and was cut off; the greatest stamp,
  /// if its node was forgotten. A write up to this stamp may be set aside.
  HlcStamp lost_watermark = 0;
  bool is_beside_older = false;   // a node of its shard lacked FormatLevel::kTerms
  bool may_be_traceless = false;  // it removes an element in a store that doesn't merge
  bool is_traceless = false;      // and has left no tombstone
  bool flushed = false;  // a flush has killed it
};

/// Reads a store as it is, or as it would be after the loss of power.
using ReadRow = std::function<Status(const std::string& row_key, std::string* value)>;

class Ledger {
 public:
  using Number = size_t;

  /// Fills in what the row of `write` in `engine` says. Empty when all is well.
  std::string add(Write write, WriterId writer, Engine& engine, Number* number);
  void acknowledge(Number number, TimeMs now);
  /// A deletion of `write.key` that left no row. `version`: up to which it has killed what was
  /// there; 0: there was nothing.
  Number add_rowless(Write write, Version version);
  const Write& write(Number number) const { return writes_[number]; }
  size_t size() const { return writes_.size(); }

  /// Whether the store has it; `durable`: and would after the loss of power.
  bool has(MemoryDisk& disk, Number number, bool durable) const;

  /// What `engine` has of the required writes; for lose_since().
  std::vector<Number> held(Engine& engine) const;
  /// Something has happened to the store. Those required writes that were on it, aren't any more,
  /// and aren't on any of `others`, are required no longer. Returns how many, without those of
  /// note_unsynced().
  size_t lose_since(const std::vector<Number>& held, Engine& engine,
                    const std::vector<Engine*>& others);

  /// A disk that had `held` was damaged or replaced. `disks` are all that there are now.
  void note_unsynced(const std::vector<Number>& held, const std::vector<MemoryDisk*>& disks);

  /// The node that has `held` is no member any more. Returns how many of these `others` don't have.
  size_t give_up(const std::vector<Number>& held, const std::vector<Engine*>& others);

  /// After everything: `store_of` gives the store of a key's owner, and `set_aside` has the keys of
  /// all rows that are set aside. The first violation in words.
  std::string check(const std::function<Engine*(const std::string& key)>& store_of,
                    const std::set<std::string>& set_aside) const;
  /// Instead of check(), where a strict shard may lack committed writes: the first required write that
  /// neither its owner has, nor is set aside, in words. A node stores its commit point behind its replies
  /// (known_commit.h). So this passes over the writes that a primary has acknowledged last.
  std::string find_destroyed(const std::function<Engine*(const std::string& key)>& store_of,
                             const std::set<std::string>& set_aside) const;
  /// After check(): an acknowledged increment that an older write has erased, and whose key is not among
  /// those that are set aside. The first in words. Beside an older version, versions alone decide.
  std::string find_erased_increment(const std::function<Engine*(const std::string& key)>& store_of,
                                    const std::set<std::string>& set_aside) const;
  /// Looks at the store of a node that lives since `began` for keys that were deleted there in this
  /// life, and are back as they were before. The first in words.
  std::string find_returned(size_t node, TimeMs began, Engine& engine) const;
  /// Looks for deletions that were taken for lost, and were on their way to this store.
  void find_again(Engine& engine);
  /// Looks for deletions that were purged in the store of the node that owns their slots, or of one
  /// of its replicas.
  void note_purges(size_t node, Engine& engine,
                   const std::function<bool(const std::string& key)>& owns);
  /// The node has another store now, or an older one. What the last of those knew was purged that
  /// noticed it, is lost.
  void disk_changed(size_t node, Engine& engine);
  /// The rows of the store may come back though they were purged.
  void brought_back(Engine& engine);
  /// Acknowledged deletions that are gone.
  size_t purged() const;
  /// What the store has of the row, and all writes of it, for a message.
  std::string state_of(const std::string& row_key, Engine& engine) const;

 private:
  // The deletions of one row.
  struct Erasures {
    std::vector<Number> numbers;  // the newest version first
    std::set<size_t> keepers;     // the nodes that know that it was purged
  };

  void lose(Write& write);
  bool superseded(const Write& write, const ReadRow& read) const;
  bool holds(Engine& engine, const Write& write) const;
  std::string check_row(const std::string& row_key, Engine& engine,
                        const std::vector<Number>& numbers, bool is_set_aside) const;
  bool is_shielded(const RowView& row, const std::vector<Number>& numbers) const;
  bool is_restamped(const std::string& row, const std::vector<Number>& numbers) const;
  bool sums_are_right(const RowView& row, const std::vector<Number>& numbers) const;
  std::string check_order(const RowView& row, const std::vector<Number>& numbers) const;
  void note(Number number);

  std::vector<Write> writes_;
  std::map<std::string, Erasures> erased_;                         // by row key
  std::set<Number> lost_erasures_;                                 // those of them that are lost
  std::set<std::pair<std::string, Version>> brought_back_;         // rows that may return
  std::map<std::string, HlcStamp> flushed_;                        // up to where, by key
  std::map<std::pair<std::string, Version>, Number> put_;          // by row key and version
  std::map<std::pair<size_t, std::string>, Number> last_deleted_;  // by node and row key
};

}  // namespace syntropy::testing

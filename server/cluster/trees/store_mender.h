// StoreMender: gets back from other nodes what this node's disk has lost, while the node serves.
//
//   Engine::damaged_files() ──┬─> slots ──> TreeVerifier::verify(): which leaves and indexes are wrong?
//   ColdCheck (cold_check.h) ─┘                     │              │
//   TreeVerifier::mend_leaf(), mend_index.h <── records of a peer  └─ none ──> the file is replaced
//
// It works in the same way on a primary and on a follower, because mended records go to the tables.
//
// The trees know every row that was written, so nothing else gets in, whatever a peer has, and the
// file stays until nothing is missing. A node without peers keeps it: its rows may come back by hand
// (docs/internals/durability.md).
//
// If the peers answer and that doesn't help, the rows have changed since, or the trees have lost track of them.
// The node then asks for a snapshot of another member (Peers::replace_store).
//
// Bounded: one leaf's rows, or one slot's index, at a time.
// Attempts that don't help are made less and less often, until more is damaged or rows come back by hand.
//
// Threads: one of its own, from the first damage or the first step of the cold check on.
//
// Thread safety: tend() and stop() by one thread; note_mended_by_hand() and stats() by any.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "server/cluster/trees/cold_check.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/engine/engine.h"

namespace syntropy {

struct StoreMenderStats {
  ColdCheckStats cold;
  uint64_t wrong_slots = 0;     // that the cold check has found, and that are not mended yet
  uint64_t mended_records = 0;  // rows and index records, since the start
  /// Several attempts in a row have mended nothing, and have left damage.
  bool is_stuck = false;
};

class StoreMender {
 public:
  struct Peers {
    /// host:port of those that hold the same rows: its primary alone, if the node follows one. Any
    /// thread.
    std::function<std::vector<std::string>()> list;
    /// All rows that one of them has in the leaf. Any thread; may take seconds.
    std::function<Result<std::vector<ReconcileRow>>(const std::string& peer, const TreeLeaf& leaf)>
        rows_of;
    /// All index records that one of them has in the slot. Any thread; may take seconds.
    std::function<Result<std::vector<ReconcileRow>>(const std::string& peer, uint16_t slot)>
        index_of;
    /// Cluster::replace_damaged_store(): the peers answer, and can't supply what the trees miss. May be empty.
    std::function<void()> replace_store = {};
  };

  /// `engine` and `trees` outlive this; `trees` null: damage is told, and no more.
  StoreMender(Engine& engine, RowTrees* trees, Peers peers);
  ~StoreMender() { stop(); }

  /// About once a second: takes note of new damage, lets the cold check take a step if one is due, and
  /// returns at once. The arguments are those of ColdPace::begin().
  void tend(uint64_t now_ms, uint64_t cold_interval_ms);
  /// An operator has put rows back, so another attempt may succeed. The first tend() that follows no such
  /// call begins it, because an attempt reads much, and the operator's tool mends one leaf at a time.
  void note_mended_by_hand() { ++mends_by_hand_; }
  void stop();

  // The thread calls these two. Tests call them in its place.

  /// One step of the cold check, which notes the wrong slots for mend(). Returns how many positions it has
  /// checked.
  uint64_t check_cold(uint64_t max_positions);
  /// One attempt to be done with what is damaged. Returns how many records came back, slots were right again
  /// and files were replaced.
  uint64_t mend();

  StoreMenderStats stats() const;

 private:
  struct Count {
    uint64_t mended = 0;  // records that came back
    uint64_t wrong = 0;   // leaves and indexes that are left
  };

  void run();
  void run_cold_step(uint64_t max_positions);
  uint64_t mend(const DamagedFile& file);
  Status mend_slots_of(const DamagedFile& file, Count* count);
  uint64_t mend_wrong_slots();
  Status mend_slots(const SlotRange& range, Count* count);
  void mend_leaf(const TreeLeaf& leaf, Count* count);
  void mend_index(uint16_t slot, Count* count);
  void end_attempt(bool has_failed);
  bool has_local_records(const DamagedFile& file) const;
  void tell(const DamagedFile& file, const std::string& obstacle);

  Engine& engine_;
  RowTrees* const trees_;
  std::optional<TreeVerifier> verifier_;  // nullopt without trees
  std::optional<ColdCheck> cold_;         // nullopt without trees
  const Peers peers_;
  std::set<std::string> known_;                 // files that were told of; of tend()
  std::map<std::string, std::string> hinders_;  // by file: what was told last
  std::map<uint16_t, bool> wrong_slots_;        // of the cold check: whether the slot was told of
  std::optional<std::chrono::steady_clock::time_point> cold_saved_at_;
  bool has_silent_peer_ = false;  // in the attempt under way: a peer has failed to send its records
  uint64_t hopeless_attempts_ = 0;  // in a row: they have failed although all peers have answered

  std::atomic<uint64_t> mends_by_hand_{0};  // since the last tend()
  bool is_mended_by_hand_ = false;          // of tend(): its last call has found such mends
  std::atomic<uint64_t> wrong_slot_count_{0};
  std::atomic<uint64_t> mended_records_{0};
  std::atomic<uint64_t> failed_attempts_{0};  // in a row

  std::atomic<bool> stopping_{false};  // written with the lock
  std::mutex mutex_;                   // guards all down to the thread
  std::condition_variable wake_;
  bool has_news_ = false;  // since the last attempt began: more damage, or rows mended by hand
  ColdPace cold_pace_;
  uint64_t cold_positions_ = 0;  // of the step that is due; 0: none is
  std::thread thread_;
};

}  // namespace syntropy

// StoreMender: gets back from other nodes what this node's disk has lost, while the node serves.
//
//   Engine::damaged_files() ──> their slots ──> TreeVerifier::verify(): which leaves are wrong?
//                                                  │            │
//                 TreeVerifier::mend_leaf() <── rows of a peer  └─ none ──> the file is replaced
//
// The trees know every row that was written, so nothing else gets in, whatever a peer has, and the
// file stays until nothing is missing. A node without peers keeps it: its rows may come back by hand
// (docs/internals/durability.md).
//
// Bounded: one leaf's rows at a time. Attempts that don't help are made less and less often.
//
// Threads: one of its own, from the first damage on.
//
// Thread safety: tend() and stop() by one thread.
#pragma once

#include <atomic>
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

#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/engine/engine.h"

namespace syntropy {

class StoreMender {
 public:
  struct Peers {
    /// host:port of those that hold the same rows: its primary alone, if the node follows one. Any
    /// thread.
    std::function<std::vector<std::string>()> list;
    /// All rows that one of them has in the leaf. Any thread; may take seconds.
    std::function<Result<std::vector<ReconcileRow>>(const std::string& peer, const TreeLeaf& leaf)>
        rows_of;
  };

  /// `engine` and `trees` outlive this; `trees` null: damage is told, and no more.
  StoreMender(Engine& engine, RowTrees* trees, Peers peers);
  ~StoreMender() { stop(); }

  /// About once a second: takes note of new damage, and returns at once.
  void tend();
  void stop();

  /// One attempt to be done with what is damaged. Returns how many rows came back and files were
  /// replaced.
  uint64_t mend();

 private:
  struct Count {
    uint64_t mended = 0;        // rows that came back
    uint64_t wrong_leaves = 0;  // that are left
  };

  void run();
  uint64_t mend(const DamagedFile& file);
  Status mend_rows(const SlotRange& range, Count* count);
  void mend_leaf(const TreeLeaf& leaf, Count* count);
  bool has_local_records(const DamagedFile& file) const;
  void tell(const DamagedFile& file, const std::string& obstacle);

  Engine& engine_;
  RowTrees* const trees_;
  std::optional<TreeVerifier> verifier_;  // nullopt without trees
  const Peers peers_;
  std::set<std::string> known_;                 // files that were told of; of tend()
  std::map<std::string, std::string> hinders_;  // by file: what was told last

  std::atomic<bool> stopping_{false};  // written with the lock
  std::mutex mutex_;                   // guards found_more_
  std::condition_variable wake_;
  bool found_more_ = false;  // since the last attempt began
  std::thread thread_;
};

}  // namespace syntropy

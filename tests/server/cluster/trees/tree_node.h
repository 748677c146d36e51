// TreeNode: a keyspace on a node's own engine in memory, with its trees on disk; restarts and crashes.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "tests/support/logged_memory_engine.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {

/// The trees have the sums, the counts of keys and the index sums that a pass over the store gives.
void expect_sums_of_records(RowTrees& trees);

class TreeNode {
 public:
  /// With a `shrink_interval` the trees have their background thread.
  explicit TreeNode(bool is_site, std::optional<std::chrono::milliseconds> shrink_interval = {});
  ~TreeNode() { close(); }

  Keyspace& keyspace() { return *keyspace_; }
  RowTrees& trees() { return *trees_; }
  LoggedMemoryEngine& engine() { return engine_; }
  ManualClock& clock() { return clock_; }
  std::string dir() const { return dir_ / "trees"; }
  /// Of the next start.
  KeyspaceOptions& options() { return options_; }
  /// Starts the node again with a write buffer of that size. The first one is never full.
  void set_buffer_bytes(uint64_t bytes);

  /// One commit; whether it succeeded.
  bool run(const std::function<void(Tick&)>& body);
  void put(const std::string& key, const std::string& value);
  /// Changes the tables below the log, as a rotten disk does. No value erases the key.
  void rot(const std::vector<TableRecord>& records);

  /// The end of the process, and its next start.
  void close();
  void open();
  /// As after kill -9, the loss of power, a shutdown.
  void crash();
  void lose_power();
  void restart();
  /// The node runs, makes one commit and is shut down, with its trees switched off. If it `is_killed`
  /// instead, that commit is still in the log.
  void run_without_trees(const std::function<void(Tick&)>& body, bool is_killed = false);

  /// Every slot's rows are what the tree says; how many there are.
  uint64_t expect_right();
  Summary root();

 private:
  void open_keyspace();

  const std::optional<std::chrono::milliseconds> shrink_interval_;
  TempDir dir_;
  LoggedMemoryEngine engine_;
  ManualClock clock_;
  KeyspaceOptions options_;
  std::unique_ptr<PurgePolicy> purge_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
};

}  // namespace syntropy::testing

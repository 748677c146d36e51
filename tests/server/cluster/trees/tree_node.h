// TreeNode: a keyspace on an engine in memory, with its trees on disk; restarts and crashes.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"
#include "tests/support/temp_dir.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {

class TreeNode {
 public:
  /// With a `shrink_interval` the trees have their background thread.
  explicit TreeNode(bool replicated, std::optional<std::chrono::milliseconds> shrink_interval = {});
  /// A standalone node on a node's own engine, which changes rows in place. It has no engine(), and
  /// doesn't lose its power.
  struct Logged {};
  explicit TreeNode(Logged);
  ~TreeNode() { close(); }

  Keyspace& keyspace() { return *keyspace_; }
  RowTrees& trees() { return *trees_; }
  MemoryEngine& engine() { return engine_; }
  ManualClock& clock() { return clock_; }
  std::string dir() const { return dir_ / "trees"; }

  /// One commit; whether it succeeded.
  bool run(const std::function<void(Tick&)>& body);
  void put(const std::string& key, const std::string& value);

  void close();
  void open();
  /// As after kill -9, the loss of power, a shutdown.
  void crash();
  void lose_power();
  void restart();
  /// The node runs, and makes one commit, with its trees switched off.
  void run_without_trees(const std::function<void(Tick&)>& body);

  /// Every slot's rows are what the tree says; how many there are.
  uint64_t expect_right();
  Summary root();

 private:
  void open_keyspace();

  const bool replicated_;
  const std::optional<std::chrono::milliseconds> shrink_interval_;
  TempDir dir_;
  MemoryEngine engine_;
  std::optional<MemoryDisk> disk_;  // in the place of engine_
  ManualClock clock_;
  std::unique_ptr<PurgePolicy> purge_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  WriterId next_writer_ = 1;
};

}  // namespace syntropy::testing

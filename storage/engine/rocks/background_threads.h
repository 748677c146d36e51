// RocksDB's threads for flushes and compactions. They belong to the process, and outlive its last store.
// The child of a fork() lacks them, but RocksDB would count on them there, and wait for ever.
//
// Thread safety: one thread at a time, while no store of ours is open.
#pragma once

#include <chrono>
#include <vector>

namespace syntropy {

class BackgroundThreadsPause {
 public:
  /// Ends the threads. False: some may still run after `timeout`, for another user of RocksDB.
  bool begin(std::chrono::milliseconds timeout);
  /// Starts as many threads as there were, for another user of RocksDB. A store that opens starts
  /// those that it needs by itself. Without begin(), it does nothing.
  void end();

 private:
  std::vector<int> sizes_;  // of the pools, by priority; empty: there is no pause
};

}  // namespace syntropy

// What a fork() of the program does to its embedded nodes.
//
// The child has a copy of a node's memory, but none of its threads, and it shares the files with the
// parent. A write of the child would overwrite the parent's log. So if a node is open at a fork:
//
//   1. is_forked_child() is true in the child. Each call asks that first, and no node is destroyed.
//   2. Each descriptor of keep_from_children() becomes a socket without a connection, in the child.
//   3. exit() in the child ends the process before the destructors of RocksDB's globals, which would
//      wait for the parent's threads. So it skips all that was registered before the first open().
//
// If all nodes are closed at a fork, the child is like any process, and may open nodes.
//
// Thread safety: any thread.
#pragma once

#include "storage/base/status.h"

namespace syntropy {

/// Whether this process was forked while a node was open, or descends from such a process.
bool is_forked_child();
/// The error of each call in such a process.
Status forked_child_error();

/// Lives from before a node opens its store until that store is closed.
class ForkGuard {
 public:
  ForkGuard();
  ~ForkGuard();
  ForkGuard(const ForkGuard&) = delete;
  ForkGuard& operator=(const ForkGuard&) = delete;

  /// Call it once the store is open, because RocksDB makes its globals while a store opens.
  static void guard_exit();
};

}  // namespace syntropy

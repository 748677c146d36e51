// MemoryKeeper: keeps the store's caches within `maxmemory`, and within what the machine has left.
// How is in storage/engine/memory_divider.h. The caches get what the write buffers, the replication
// backlog, the trees and the table of key uses leave. Sizes that the configuration names stay as
// they are.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <mutex>

#include "storage/engine/memory_divider.h"

namespace syntropy {

class Engine;
class Keyspace;
struct StorageConfig;

class MemoryKeeper {
 public:
  /// Both must outlive this.
  MemoryKeeper(Engine& engine, Keyspace& keyspace, const StorageConfig& config);

  /// Has changed, by CONFIG SET.
  void configure(const StorageConfig& config);
  /// To be called once a second. `tree_bytes`: the memory of the Merkle trees.
  void tend(uint64_t tree_bytes);

 private:
  void set(const CacheSizes& sizes);

  Engine& engine_;
  Keyspace& keyspace_;
  std::mutex mutex_;  // guards all below
  CacheSizes sizes_;
  bool adapts_ = false;
  MemoryDivider divider_;
};

}  // namespace syntropy

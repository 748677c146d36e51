// StoreUpkeep: the work on a node's store that no client waits for, as jobs of its workers. The server's
// timer (server.h) says when each kind is due.
//
// Each function posts a job and returns at once. Long work goes in steps, so that the jobs of clients come
// in between.
//
// Invariant: at most one job of each kind is queued or running. A call does nothing while there is one.
//
// Thread safety: tend_disk() on the timer's thread; the rest on any thread.
#pragma once

#include <atomic>

#include "server/execution/context.h"
#include "server/network/workers.h"
#include "server/services/upkeep/disk_keeper.h"
#include "storage/upkeep/cache_sweeper.h"
#include "storage/upkeep/cache_warmer.h"
#include "storage/upkeep/part_sweeper.h"

namespace syntropy {

class StoreUpkeep {
 public:
  /// The arguments outlive each call, and this outlives the jobs of `workers`.
  StoreUpkeep(ServerContext& server, Workers& workers, DiskKeeper& disk);

  /// Whether expire() can have work, now or later, without another write.
  bool has_expiring_keys() const;
  /// Deletes the keys and fields whose time has come.
  void expire();
  /// Removes the dead parts of large values, and lists keys for the snapshots of feeds.
  void sweep_and_list();
  /// Goes on with long writes to large values, until none is left.
  void apply_spools();
  /// Frees the memory of dead rows.
  void sweep_cache();
  /// Goes on filling the row cache after a start.
  void warm_cache();
  /// Evicts keys while the store is above its limit.
  void tend_evictor();
  /// Measures the free space, keeps the reserve, and tells the cluster whether the disk is full.
  void tend_disk();
  /// Makes purges final, and compacts if that frees room.
  void settle_purge();

  /// Work that may take long ends soon, and doesn't begin again.
  void stop() { stopping_ = true; }

 private:
  Result<bool> step_sweeper_and_feeds();

  ServerContext& server_;
  Workers& workers_;
  DiskKeeper& disk_;
  PartSweeper sweeper_;
  CacheSweeper cache_sweeper_;
  CacheWarmer warmer_;
  std::atomic<bool> stopping_{false};
  // Whether there is a job of each kind.
  std::atomic<bool> expiring_{false};
  std::atomic<bool> sweeping_{false};
  std::atomic<bool> applying_spools_{false};
  std::atomic<bool> sweeping_cache_{false};
  std::atomic<bool> warming_{false};
  std::atomic<bool> evicting_{false};
  std::atomic<bool> resizing_ballast_{false};
  std::atomic<bool> compacting_{false};
};

}  // namespace syntropy

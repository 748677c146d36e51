// DiskKeeper: drives a DiskReserve (disk_reserve.h) with the volume of the data directory. It measures
// the volume, keeps the file `ballast`, and says when a compaction should free the space of dead rows.
//
// Thread safety: measure() from one thread, and wants_compaction() and compact() from another, at a time.
// The rest from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "server/config/config.h"
#include "server/services/upkeep/disk_reserve.h"
#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

class DiskKeeper {
 public:
  /// Call it before the store is opened. It gives up the ballast if a start needs the space. Returns the
  /// size of a write buffer that suits the options and the volume.
  static uint64_t prepare_start(const StorageConfig& config);

  /// `keyspace` and `reserve` must outlive this.
  DiskKeeper(Keyspace& keyspace, DiskReserve& reserve, std::string dir,
             uint64_t write_buffer_bytes);

  /// Call it several times a second. It writes nothing to the disk. True: call resize_ballast().
  bool measure(const StorageConfig& config);
  /// May wait for the disk. A file system that can't allocate space gets no ballast.
  void resize_ballast();

  /// What the store had done at one moment.
  struct Progress {
    uint64_t keys = 0;
    uint64_t logged_bytes = 0;  // since the start
  };
  /// Read it before Keyspace::settle_purge(), so that a compaction frees all that it covers.
  Progress progress() const;
  /// Call it about once a second. True: the disk is low, and a compaction of all rows may help.
  bool wants_compaction(const Progress& progress);
  /// Compacts all rows, for whatever reason. `cancelled` and the errors are those of Engine::compact().
  Status compact(const Progress& progress, std::atomic<bool>* cancelled);

 private:
  struct Measured {
    DiskUse use;
    DiskReserve::Options options;
  };

  uint64_t now_ms() const;
  Measured last_measured();
  uint64_t wanted_ballast_bytes() const;
  bool is_held_by_snapshots();

  Keyspace& keyspace_;
  DiskReserve& reserve_;
  const std::string dir_;
  const uint64_t write_buffer_bytes_;
  std::atomic<uint64_t> logged_bytes_{0};
  std::atomic<uint64_t> ballast_retry_at_ms_{0};  // monotonic
  std::atomic<bool> lends_ballast_{false};        // to a compaction

  std::mutex mutex_;  // guards last_
  Measured last_;

  // Of measure().
  std::optional<uint64_t> store_read_ms_;  // monotonic
  uint64_t stored_bytes_ = 0;
  bool is_rewriting_ = false;
  bool was_full_ = false;

  // Of wants_compaction() and compact().
  uint64_t last_keys_ = 0;
  uint64_t keys_changed_ms_ = 0;   // monotonic
  Progress compacted_;             // at the last compaction
  uint64_t max_keys_ = 0;          // since then
  uint64_t compacted_ms_ = 0;      // monotonic; when it ended
  uint64_t compaction_ms_ = 0;     // how long it took
  unsigned idle_compactions_ = 0;  // in a row, with no commit between them
  bool has_failed_ = false;        // the last one
  bool has_named_snapshots_ = false;
};

}  // namespace syntropy

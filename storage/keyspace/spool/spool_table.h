// SpoolTable: the spools of a store, and the keys that they lock.
//
//   open      a SpoolWriter fills it. Its command's keys are locked against writers.
//   pending   its header is committed. Its value is locked against all, until the header is erased.
//
// The stream of a feed is locked by the feed's name, which the feed's own appends don't use.
// A lock holds for a key's name in all databases. Spool records of any other id are *garbage*.
//
// Invariant: the pending spools are those whose header is in the store.
//
// Thread safety: any thread. A key becomes locked only under the keyspace's lock.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/keyspace/spool/copy_source.h"
#include "storage/row/spool_records.h"

namespace syntropy {

class SpoolTable {
 public:
  struct Pending {
    SpoolId id = 0;
    SpoolHeader header;
    uint32_t next_chunk = 1;  // the ones before it are applied
  };

  /// Keeps `has_locks` true while any key is locked. It must outlive this.
  explicit SpoolTable(std::atomic<bool>& has_locks) : has_locks_(has_locks) {}

  /// Finds the spools in the store, and forgets all other pending ones and all sources. Errors are the engine's, or
  /// kCorruption.
  Status load(Engine& engine);

  // --- locks ---------------------------------------------------------------------------------------

  bool is_locked(std::string_view key, bool for_writing) const;
  /// The keys of the pending spools, as the store has them.
  std::vector<std::string> pending_keys() const;
  /// The keys of the open and the pending spools. A key may come twice.
  std::vector<std::string> locked_keys() const;
  /// Grows when a lock or a Pause ends.
  uint64_t releases() const { return releases_.load(); }
  /// Returns when releases() is no longer `seen`, or after the timeout.
  void await_release(uint64_t seen, std::chrono::milliseconds timeout) const;

  // --- for SpoolWriter -----------------------------------------------------------------------------

  /// Opens a spool with an id above `floor`. nullopt: one of the keys is locked.
  std::optional<SpoolId> open(std::span<const std::string_view> keys, SpoolId floor);
  void unlock_keys(SpoolId id);
  void close(SpoolId id, bool leaves_garbage);
  /// Whether the open spool may become pending now.
  bool may_pend(SpoolId id) const { return !is_paused() && id > spoiled_up_to_.load(); }

  // --- the sources of copies -------------------------------------------------------------------------

  /// Each source keeps the write buffers of its snapshot in memory.
  static constexpr size_t kMaxSources = 4;
  /// Keeps the source until the open spool has ended, unless it keeps kMaxSources already.
  void keep_source(SpoolId id, CopySource source);
  /// Of the pending spool at the key. Null: there is none, or it has no source.
  std::shared_ptr<const CopySource> source_of(uint16_t physical_db, std::string_view key) const;
  void drop_source(const CopySource& source);

  // --- for TickCommit, under the keyspace's lock -----------------------------------------------------

  /// A header or a chunk is committed. `value` is checked; empty: the record is erased.
  void note_record(std::string_view key, std::string_view value);

  // --- for SpoolApplier ----------------------------------------------------------------------------

  /// One step at a time holds it. It comes before the keyspace's lock.
  std::mutex& step_mutex() { return step_mutex_; }
  size_t pending_count() const;
  /// Each pending spool in turn.
  std::optional<Pending> next_pending();
  void note_applied(SpoolId id, uint32_t chunk);
  /// So many steps may be uncommitted.
  static constexpr size_t kMaxStepsAhead = 8;
  /// A step has ended at that offset of the engine's log.
  void note_step(uint64_t log_offset);
  /// That of the step before the last kMaxStepsAhead; 0 if there was none.
  uint64_t earlier_step() const;
  /// Of the open and the pending spools. An id may come twice.
  std::vector<SpoolId> ids() const;
  /// Whether a pending spool writes rows of that version.
  bool has_pending(Version version) const;
  /// Whether the id is that of an open or a pending spool.
  bool is_in_use(SpoolId id) const;
  bool may_have_garbage() const { return may_have_garbage_.load(); }
  void set_may_have_garbage(bool may) { may_have_garbage_ = may; }
  /// Why the last step failed; ok if it didn't. A command gets this error instead of waiting.
  Status failure() const;
  void set_failure(const Status& failure);

  // --- purging -------------------------------------------------------------------------------------

  /// The greatest stamp, up to `stamp`, at or below which no pending spool will write a row.
  HlcStamp limit_to_pending(HlcStamp stamp) const;

  // --- pauses --------------------------------------------------------------------------------------

  /// While one lives, no spool of this node becomes pending.
  class Pause {
   public:
    explicit Pause(SpoolTable& table) : table_(table) { ++table_.pauses_; }
    ~Pause();
    Pause(const Pause&) = delete;
    Pause& operator=(const Pause&) = delete;

   private:
    SpoolTable& table_;
  };
  bool is_paused() const { return pauses_.load() != 0; }

  // --- for listeners that keep the records of spools -------------------------------------------------

  /// No spool that is open now becomes pending: a new listener may have missed its first chunks, or the next
  /// primary may erase them. Call it under the keyspace's lock.
  void spoil_open();
  /// While one lives, the background commits of spools should wait, because a listener is behind.
  class Brake {
   public:
    explicit Brake(SpoolTable& table) : table_(table) { ++table_.brakes_; }
    ~Brake() { --table_.brakes_; }
    Brake(const Brake&) = delete;
    Brake& operator=(const Brake&) = delete;

   private:
    SpoolTable& table_;
  };
  bool is_braked() const { return brakes_.load() != 0; }

 private:
  // With mutex_ held.
  bool has_spool(SpoolId id) const;
  bool has_lock_on(std::string_view key, bool for_writing) const;
  void add_pending(SpoolId id, SpoolHeader header);
  void note_release();

  std::atomic<bool>& has_locks_;
  std::atomic<uint64_t> releases_{0};
  std::atomic<uint32_t> pauses_{0};
  std::atomic<uint32_t> brakes_{0};
  std::atomic<SpoolId> spoiled_up_to_{0};
  std::atomic<bool> may_have_garbage_{false};
  std::mutex step_mutex_;

  mutable std::mutex mutex_;  // guards all below
  mutable std::condition_variable released_;
  std::map<SpoolId, std::vector<std::string>> open_;  // with the keys that each locks, sorted
  std::deque<Pending> pending_;
  std::map<SpoolId, std::shared_ptr<const CopySource>> sources_;
  std::deque<uint64_t> steps_;  // the last offsets of note_step()
  SpoolId last_id_ = 0;
  Status failure_;
};

}  // namespace syntropy

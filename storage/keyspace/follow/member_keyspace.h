// MemberKeyspace: runs a keyspace over the log of a shard's member (storage/engine/commit_log.h). Whatever
// changes the role of that log, or the records that readers see, must go through this class. Its owner calls
// append(), set_committed(), read() and Engine::sync() on the log itself.
//
// A follower's keyspace never writes. The engine replays, and this class does four things around that:
//   1. It drops the changed rows from the row cache. A cache that nobody has filled costs nothing.
//   2. It loads those parts of the keyspace's state whose records have changed (storage/keyspace/stored_state.h).
//   3. While somebody listens, it tells the CommitListeners which keys have changed (replayed_changes.h).
//   4. While the stored bytes are counted, it tells the SizeLedger what has changed (replayed_sizes.h).
//
// Invariants
//   1. The keyspace is a follower exactly while the log is one.
//   2. Whoever gets the keyspace's lock finds the state of the records, or reads fail.
//   3. No truncation takes back a flush or a drain on which a compaction may have acted.
//
// Thread safety: state() from any thread. All else from one thread at a time, which may wait for the disk and
// does not hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "storage/base/hlc.h"
#include "storage/base/status.h"
#include "storage/engine/commit_log.h"

namespace syntropy {

class Keyspace;
class ReplayWatch;
struct SharedState;

class MemberKeyspace {
 public:
  /// The keyspace must outlive the result. Its engine has a log, which is a follower or alone. This may add a
  /// LogListener, so a listener that the engine awaits must be added first. Errors are those of adding it.
  static Result<std::unique_ptr<MemberKeyspace>> open(Keyspace& keyspace);
  ~MemberKeyspace();
  MemberKeyspace(const MemberKeyspace&) = delete;
  MemberKeyspace& operator=(const MemberKeyspace&) = delete;

  CommitLog& log() const { return log_; }
  /// CommitLog::state(), with a `min_truncation` that also keeps invariant 3. That is never above `committed`.
  LogState state() const;

  /// The end of a start: CommitLog::lead(), then the state is loaded. All later writes are
  /// stamped above the stored ones, and above `known_clock`, which other members' clocks have reached. Nothing
  /// is synced. After an error the store is a follower, or still alone.
  Status lead(const LineageId& id, HlcStamp known_clock = 0);
  /// Waits for the tick that is writing, and refuses all later ones. A long write that has not become
  /// pending fails. Nothing happens to a follower.
  Status follow();

  // These are CommitLog's functions, with its errors. They also return the errors of loading the state; reads
  // then fail until a later call has loaded it.

  /// Readers that need the keyspace's lock wait meanwhile, so `max_bytes` should be some 100 KB.
  Result<CommitLog::Applied> apply(uint64_t max_bytes);
  Status apply_uncommitted();
  /// kInvalidArgument also if `offset` is below state().min_truncation.
  Status truncate(uint64_t offset);
  /// Until finish_install(), also over a restart, a tick that reads a key fails with kUnavailable.
  Status begin_install();
  /// For a snapshot, and to mend a follower.
  Status write_to_tables(std::span<const TableRecord> records);
  Status finish_install(const History& history, uint64_t offset, uint64_t committed = UINT64_MAX);

 private:
  explicit MemberKeyspace(Keyspace& keyspace);

  Status listen(bool listens);
  template <class Replay>
  Status replay(const Replay& call);
  // Under the keyspace's lock.
  Status begin_writing(const LineageId& id, HlcStamp known_clock);
  Status stop_writing();
  Status reload();
  void check_role() const;

  SharedState& shared_;
  CommitLog& log_;
  const std::unique_ptr<ReplayWatch> watch_;
  bool is_listening_ = false;  // watch_ is a listener of the log; only while that is a follower
};

}  // namespace syntropy

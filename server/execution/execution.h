// The one way to run a command, for I/O threads, workers, REPLICAOF, MIGRATE and the embedded API.
//
//   1. admit    follower_refusal(), write_refusal(); in a cluster also server/cluster/redirect.h
//   2. run      run_command(), once for each command of the tick
//   3. commit   commit_tick()
//   4. wait     wait_until_durable(); an I/O thread must not block, so it holds the replies until
//               Commit::point is synced (server/network/reply_sender.h)
//   5. reply    in the caller's own form: RESP, a Status, an offset
//
// run_alone() is steps 2 to 4 for a command that has a tick to itself. REPLICAOF skips step 1,
// because the redis-server has admitted its commands.
//
// Invariants:
//   1. No shared lock outlives run_command(), whoever took it. A transaction is one command.
//   2. A command that missed a row or could not read one is rolled back.
//   3. Nobody holds the keyspace's lock while waiting for a sync or a replica.
//   4. No write is acknowledged before step 4 has succeeded.
//
// A client never waits inside a handler. It parks between steps 2 and 3: its command is rolled
// back, Dispatcher::run() returns a Session::Wait, and the tick goes on with other clients. Later
// the request starts again at step 1. RunOutcome::kMissed works like this. A blocking command
// (BLPOP) parks at the same place, and runs again in the tick that fills its key (server/services/clients/waiters.h).
//
// Thread safety: any thread, each with its own tick.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "server/config/config.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "storage/base/status.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

// --- admit ---------------------------------------------------------------------------------------

/// The error reply of a node that follows a redis-server, to a command that `reads` or `writes`
/// rows. Empty if the command may run.
std::string_view follower_refusal(const ServerContext& server, bool reads, bool writes);

/// Ok if the node takes writes. kUnavailable, with the message kNoReplicas, if it has too few
/// replicas. Any other error is that of the failed disk.
Status write_refusal(const ServerContext& server, const Config& config);

/// The text in which a failed commit or sync is reported; kUnavailable is a commit that was
/// refused.
std::string disk_error(const Status& why);

/// The reply to a command that Tick::error() has failed.
std::string tick_error(const Status& why);

// --- run -----------------------------------------------------------------------------------------

/// How the keyspace is locked before a command starts.
enum class RunLock : uint8_t {
  kNone,
  kShared,     // until the command ends
  kExclusive,  // until the tick is committed
};

/// The lock that a command needs outside a transaction, on any thread.
constexpr RunLock lock_for(const CommandSpec& spec) {
  // MIGRATE waits for another node, so it reads and writes in short ticks of its own.
  if ((spec.flags & kStaysWhereItMoves) != 0) return RunLock::kNone;
  if ((spec.flags & kWrite) != 0) return RunLock::kExclusive;
  return (spec.flags & kManyRows) != 0 ? RunLock::kShared : RunLock::kNone;
}

struct RunTerms {
  uint64_t now_ms = 0;  // wall time by which rows expire; 0: no further row expires
  RunLock lock = RunLock::kNone;
  ReadTier tier = ReadTier::kDisk;  // kMemory if the thread must not wait for the disk
};

enum class RunOutcome : uint8_t {
  kDone,
  kMissed,  // rolled back: fetch Tick::misses() and run it again, with the disk if it is_too_long()
  kFailed,  // rolled back: Tick::error() says why
};

/// Runs `body()` as one command of `tick`. Unless it is kDone, the caller discards its reply.
template <class Body>
[[nodiscard]] RunOutcome run_command(Tick& tick, const RunTerms& terms, const Body& body) {
  tick.begin_command(terms.now_ms, terms.tier);
  if (terms.lock == RunLock::kExclusive) tick.begin_write();
  if (terms.lock == RunLock::kShared) tick.begin_shared();
  body();
  tick.end_shared();
  const bool missed =
      terms.tier == ReadTier::kMemory && (!tick.misses().empty() || tick.is_too_long());
  if (!missed && tick.error().ok()) return RunOutcome::kDone;
  tick.rollback_command();
  return missed ? RunOutcome::kMissed : RunOutcome::kFailed;
}

// --- commit and wait -----------------------------------------------------------------------------

struct [[nodiscard]] Commit {
  Status status;                // an error: replies that depend on the tick's writes must fail
  bool applied = false;         // the tick took effect, even if `status` says it may not be stored
  bool wrote = false;           // it took effect and changed something
  Durability::Point point = 0;  // the sync that its replies wait for; 0: none
};

/// Makes the tick's writes visible and releases its lock. Does not wait for a sync.
Commit commit_tick(Tick& tick, Durability& durability);

/// Blocks until what the tick read and wrote is as durable as `appendfsync` demands, and until
/// `acks` nodes of a cluster hold what it wrote. Fails with the error of the commit or the sync, or
/// with kUnavailable "NOREPLICAS ...". A tick without writes never fails: reads go on when the disk
/// has failed.
Status wait_until_durable(const Commit& commit, const ServerContext& server,
                          WriteAcks acks = WriteAcks::kOne);

/// Runs `body` in a tick of its own, commits and waits. If `body` or one of its reads fails,
/// returns that error and writes nothing. Otherwise as wait_until_durable(). The tier must be
/// kDisk, and the calling thread must not hold the keyspace's lock. A writer that leaves the
/// store over its limit evicts before it returns.
Status run_alone(const ServerContext& server, const RunTerms& terms,
                 const std::function<Status(Tick&)>& body, WriteAcks acks = WriteAcks::kOne);

}  // namespace syntropy

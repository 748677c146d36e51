// The one way to run a command, for I/O threads, workers, REPLICAOF, MIGRATE and the embedded API.
//
//   1. admit    admit() (admission.h), with node_state()
//   2. run      run_command(), once for each command of the tick
//   3. commit   commit_tick()
//   4. wait     a ReplyGate (reply_gate.h). wait_for_gate() blocks; an I/O thread must not block, so
//               it holds the replies instead (server/network/reply_sender.h)
//   5. reply    in the caller's own form: RESP, a Status, an offset
//
// run_alone() is steps 2 to 4 for a command that has a tick to itself. REPLICAOF skips step 1,
// because the redis-server has admitted its commands.
//
// Invariants:
//   1. No shared lock outlives run_command(), whoever took it. A transaction is one command.
//   2. A command that missed a row or could not read one, or exceeded its budget, is rolled back.
//   3. Nobody holds the keyspace's lock while waiting for a sync or a replica.
//   4. No write is acknowledged before its gate has opened.
//
// A client never waits inside a handler. It parks between steps 2 and 3: its command is rolled
// back, its session gets a Session::Wait, and the tick goes on with other clients. Later the request
// starts again at step 1. RunOutcome::kMissed works like this. A blocking command (BLPOP) parks at
// the same place, and runs again in the tick that fills its key (server/services/clients/waiters.h).
//
// Thread safety: any thread, each with its own tick.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "server/config/config.h"
#include "server/execution/admission.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/execution/copies.h"
#include "server/execution/reply_gate.h"
#include "storage/base/request_budget.h"
#include "storage/base/status.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/tick.h"
#include "storage/types/budget_scope.h"

namespace syntropy {

// --- admit ---------------------------------------------------------------------------------------

/// The node's state, as far as admit() needs it for the request, but for the cluster, long scripts
/// and room. `now_ms` is wall time.
NodeState node_state(const ServerContext& server, const Config& config, const Request& request,
                     uint64_t now_ms);
/// Adds the cluster's part, for a request that is_routed(). `routing` must outlive `node`. The tick's
/// commit fails if the node gives up slots or its role before.
void add_routing(const ServerContext& server, const Config& config, const Request& request,
                 const Routing* routing, uint64_t now_ms, Tick& tick, NodeState* node);
/// Whether the node follows a redis-server, and how far it is.
NodeState::Upstream upstream_of(const ServerContext& server);

/// The error reply, without its '-', for a request that admit() has refused or redirected.
/// `user` is the name of the client's user.
std::string admission_error(const Admission& admission, const Request& request,
                            const NodeState& node, std::string_view user = {});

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
  if ((spec.flags & kAsksPeer) != 0) return RunLock::kNone;
  if ((spec.flags & kWrite) != 0) return RunLock::kExclusive;
  return (spec.flags & kManyRows) != 0 ? RunLock::kShared : RunLock::kNone;
}

struct RunTerms {
  uint64_t now_ms = 0;  // wall time by which rows expire; 0: no further row expires
  RunLock lock = RunLock::kNone;
  ReadTier tier = ReadTier::kDisk;  // kMemory if the thread must not wait for the disk
  bool may_spool = false;           // LongCommand::offer_spool()
  RequestBudget* budget = nullptr;  // null: the node's own work, which has no limit
};

/// Of each request of a client: from `request-budget`, and from the memory that the process may use.
RequestBudget::Limits budget_limits(const Config& config);

/// A client has sent these arguments.
inline void add_input(RequestBudget& budget, std::span<const std::string_view> args) {
  uint64_t bytes = RequestBudget::kInputBytesPerItem * args.size();
  for (const std::string_view arg : args) bytes += arg.size();
  budget.add_input(bytes);
}

/// Null for an administrator's command. Such commands work on the whole store, and have effects that no
/// rollback undoes.
constexpr RequestBudget* budget_for(const CommandSpec& spec, RequestBudget* budget) {
  return (spec.flags & kAdmin) != 0 ? nullptr : budget;
}

enum class RunOutcome : uint8_t {
  kDone,
  kMissed,  // rolled back: fetch Tick::misses() and run it again, with the disk if it is_too_long()
  kLocked,  // rolled back: run it again when a spool has released a key. Tick::error() says so too
  kFailed,  // rolled back: Tick::error() says why
};

/// Runs `body()` as one command of `tick`. Unless it is kDone, the caller discards its reply.
template <class Body>
[[nodiscard]] RunOutcome run_command(Tick& tick, const RunTerms& terms, const Body& body) {
  tick.begin_command(terms.now_ms, terms.tier);
  if (terms.lock == RunLock::kExclusive) tick.begin_write();
  if (terms.lock == RunLock::kShared) tick.begin_shared();
  if (terms.may_spool) tick.long_command().offer_spool();
  tick.key_locks().set_enabled(true);
  {
    const BudgetScope scope(tick, terms.budget);
    body();
  }
  if (terms.budget != nullptr && terms.budget->is_exceeded()) tick.fail(terms.budget->status());
  tick.key_locks().set_enabled(false);
  tick.end_shared();
  const bool missed = (terms.tier == ReadTier::kMemory && !tick.misses().empty()) ||
                      tick.long_command().is_too_long();
  if (!missed && tick.error().ok()) tick.end_command();
  if (!missed && tick.error().ok()) return RunOutcome::kDone;
  tick.rollback_command();
  if (tick.key_locks().is_locked_out()) return RunOutcome::kLocked;
  return missed ? RunOutcome::kMissed : RunOutcome::kFailed;
}

// --- commit and wait -----------------------------------------------------------------------------

/// Makes the tick's writes visible and releases its lock. Does not wait for a sync.
/// `applied`, if given, is called once the writes are applied, before this thread stores them.
Commit commit_tick(Tick& tick, Durability& durability, const std::function<void()>& applied = {});

/// What a gate waits for in the server. `replies`: how many clients a sync lets go on.
GateWaits gate_waits(const ServerContext& server, Durability& durability, size_t replies);

/// copies_for() in the server.
Copies copies_for(const Guarantee& guarantee, const ServerContext& server);

/// Blocks until the gate of the commit has opened or failed.
ReplyGate wait_for_gate(const Commit& commit, const ServerContext& server,
                        const Guarantee& guarantee = {});

/// For a caller that may block, before it asks admit(): waits while the quorum for a request with the
/// node's own cluster-write-acks is awaited.
Guarantee await_quorum(const ServerContext& server, const Request& request);

/// Has the keyspace notifications of a node in a cluster wait for the commit point, also those of a
/// write that was answered early. Those of a write that isn't committed in time are dropped.
void hold_notifications(const ServerContext& server);

/// Runs `body` in a tick of its own, commits and waits. If `body` or one of its reads fails,
/// returns that error and writes nothing. Otherwise as ReplyGate::status(). The tier must be
/// kDisk, and the calling thread must not hold the keyspace's lock. A writer that leaves the
/// store over its limit evicts before it returns. If a spool has locked a key, `body` runs again later.
Status run_alone(const ServerContext& server, const RunTerms& terms,
                 const std::function<Status(Tick&)>& body, const Guarantee& guarantee = {});

}  // namespace syntropy

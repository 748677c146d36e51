#include "server/execution/execution.h"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "server/cluster/cluster.h"
#include "server/cluster/good_replicas.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/execution/unknown_command.h"
#include "server/services/clients/key_watch.h"
#include "server/services/follower.h"
#include "server/services/upkeep/evictor.h"
#include "server/system/process_limits.h"
#include "server/system/stop_token.h"
#include "storage/base/clock.h"
#include "storage/base/stop_point.h"
#include "storage/keyspace/spool/spool_applier.h"

namespace syntropy {
namespace {

std::string no_quorum_error(const Quorum& quorum) {
  const bool lacks_zone = quorum.missing.empty() && quorum.majority == Quorum::State::kMet;
  return "NOREPLICAS too few nodes of the shard follow this primary, so nothing was executed "
         "(missing: " +
         (lacks_zone ? "a node in another zone" : quorum.missing) + ")";
}

}  // namespace

NodeState node_state(const ServerContext& server, const Config& config, const Request& request,
                     uint64_t now_ms) {
  NodeState node;
  node.in_cluster = server.cluster != nullptr;
  node.upstream = upstream_of(server);
  // A shard never has all slots of a cluster, so there add_routing() asks for that of the request.
  node.is_joining = server.keyspace.site().is_loading() && !server.has_slots();
  if (request.writes) {
    node.disk = server.engine.health();
    node.lacks_replicas = lacks_replicas(config.replication, server.cluster);
  }
  if (server.pause.holds(now_ms, /*is_write=*/true)) {
    const bool holds_all = server.pause.holds(now_ms, /*is_write=*/false);
    node.pause = holds_all ? NodeState::Pause::kAll : NodeState::Pause::kWrites;
  }
  return node;
}

void add_routing(const ServerContext& server, const Config& config, const Request& request,
                 const Routing* routing, uint64_t now_ms, Tick& tick, NodeState* node) {
  if (routing != nullptr) tick.set_routing_generation(routing->generation);
  node->routing = routing;
  if (server.has_slots() && !request.keys.empty())
    node->is_joining = server.keyspace.site().is_loading(request.keys.slot());
  node->write_acks = config.cluster.write_acks;
  const uint64_t lease_ms = server.clock.lease_ms();
  node->may_serve = server.cluster->gate().may_serve(lease_ms, now_ms);
  if (routing != nullptr && !routing->primary) {
    node->has_lease = server.cluster->gate().has_lease(lease_ms, now_ms);
    tick.note_expired_keys();
  }
  node->reads_when_down = (request.flags & kPubSub) != 0
                              ? config.cluster.allow_pubsubshard_when_down
                              : config.cluster.allow_reads_when_down;
}

NodeState::Upstream upstream_of(const ServerContext& server) {
  switch (server.follower != nullptr ? server.follower->mode() : Follower::Mode::kNone) {
    case Follower::Mode::kNone:
      break;
    case Follower::Mode::kCopying:
      return NodeState::Upstream::kCopying;
    case Follower::Mode::kFollowing:
      return NodeState::Upstream::kFollowing;
  }
  return NodeState::Upstream::kNone;
}

std::string admission_error(const Admission& admission, const Request& request,
                            const NodeState& node, std::string_view user) {
  const std::string name(request.spec != nullptr ? full_name(*request.spec) : "");
  switch (admission.refusal) {
    case RefusalCode::kNone:
      break;
    case RefusalCode::kUnknownCommand:
      return unknown_command(request.args);
    case RefusalCode::kUnknownSubcommand:
      return unknown_subcommand(name, request.args[1]);
    case RefusalCode::kWrongArity:
      return "ERR wrong number of arguments for '" + name + "' command";
    case RefusalCode::kNotAuthenticated:
      return "NOAUTH Authentication required.";
    case RefusalCode::kNoPermission:
      return denial_error(request.denial.reason, user, name, AccessPath::kRequest);
    case RefusalCode::kTooManyClients:
      return "ERR max number of clients reached";
    case RefusalCode::kOnlyListens:
      return "ERR Can't execute '" + name +
             "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
             "context";
    case RefusalCode::kNotInTransaction:
      return "ERR Command not allowed inside a transaction";
    case RefusalCode::kBusyScript:
      return std::string(node.busy_error);
    case RefusalCode::kReadOnly:
      return std::string(kReadOnlyReplica);
    case RefusalCode::kLoading:
      return "LOADING Redis is loading the dataset in memory";
    case RefusalCode::kMonitor:
      return "ERR Replica can't interact with the keyspace";
    case RefusalCode::kDiskFailed:
      return disk_error(node.disk);
    case RefusalCode::kNoReplicas:
      return std::string(kNoReplicasError);
    case RefusalCode::kNoQuorum:
      return no_quorum_error(node.routing->quorum);
    case RefusalCode::kStoreFull:
      return std::string(kStoreIsFull);
    case RefusalCode::kDiskFull:
      return "OOM command not allowed when the disk is nearly full. Delete keys, or give the "
             "volume of 'dir' more space. 'disk-reserve' sets how much stays free.";
    case RefusalCode::kFeedOfOneShard:
      return "ERR each shard has its own stream of this feed, so the proxy can't serve it: read it "
             "at each primary, or use 'syntropy feed tail'";
    case RefusalCode::kReplicaDisksFull:
      return "OOM command not allowed when the disk is nearly full at replicas that must hold the "
             "write. Delete keys, or give their volumes more space.";
  }
  return admission.redirect.text(admission.uses_tls);
}

RequestBudget::Limits budget_limits(const Config& config) {
  // The caches take half of the memory, and a reply or a commit is copied on its way.
  constexpr uint64_t kMemoryShares = 4;
  constexpr uint64_t kDefault = RequestBudget::kDefaultBaseBytes;
  uint64_t max_bytes = process_limits().memory_bytes / kMemoryShares;
  // The nodes of a machine seldom run large requests at one moment, so each may have the default.
  if (const uint64_t nodes = config.storage.memory_shares; nodes > 1)
    max_bytes = std::clamp(kDefault, max_bytes / nodes, max_bytes);
  const uint64_t base_bytes = std::min(config.clients.request_budget, RequestBudget::kUnlimited);
  return {base_bytes, base_bytes > kDefault ? std::max(max_bytes, base_bytes) : max_bytes};
}

std::string tick_error(const Status& why) {
  // Not the disk: a spool has locked a key, or the request has exceeded its budget.
  if (why.is(StatusCode::kInvalidArgument)) return "ERR " + std::string(why.message());
  return "ERR reading from disk failed: " + std::string(why.message());
}

Commit commit_tick(Tick& tick, Durability& durability, const std::function<void()>& applied) {
  const bool saw_expiry = tick.bury_expired_keys();
  const bool has_writes = tick.has_writes();
  const Durability::Committing committing(durability, has_writes);
  Commit commit{.status = tick.commit(), .saw_expiry = saw_expiry};
  assert(!tick.holds_lock());
  pass_stop_point(StopPoint::kTickCommitted);
  if (!commit.status.ok()) return commit;
  commit.applied = true;
  commit.wrote = has_writes;
  if (applied) applied();
  const Result<Durability::Point> point = durability.end_tick(has_writes);
  if (point.ok()) {
    commit.point = *point;
  } else {
    commit.status = point.status();
  }
  return commit;
}

GateWaits gate_waits(const ServerContext& server, Durability& durability, size_t replies) {
  return {.copies =
              [&server](const Copies& copies, GateWaits::Done done) {
                const uint64_t timeout_ms = server.config.current()->cluster.write_acks_timeout_ms;
                server.cluster->await(copies, timeout_ms, std::move(done));
              },
          .sync = [&durability, replies](
                      Durability::Point point,
                      GateWaits::Done done) { durability.await(point, replies, std::move(done)); }};
}

Copies copies_for(const Guarantee& guarantee, const ServerContext& server) {
  if (guarantee.term == 0) return {};
  return copies_for(guarantee, server.cluster->slot_offsets(), server.cluster->gate());
}

Guarantee await_quorum(const ServerContext& server, const Request& request) {
  constexpr std::chrono::milliseconds kPollInterval{2};
  while (server.cluster != nullptr && !call_stop_token().stop_requested()) {
    const WriteAcks acks = server.config.current()->cluster.write_acks;
    const std::shared_ptr<const Routing> routing = server.cluster->gate().routing();
    if (routing == nullptr || !needs_quorum(request, *routing)) break;
    const bool has_lease =
        server.cluster->gate().has_lease(server.clock.lease_ms(), server.clock.wall_ms());
    if (routing->quorum.state_for(acks, request.may_write, has_lease) != Quorum::State::kAwaited) {
      return guarantee_of(request, acks, *routing);
    }
    std::this_thread::sleep_for(kPollInterval);
  }
  return {};
}

void hold_notifications(const ServerContext& server) {
  const auto applies = [&server] { return !server.keyspace.is_follower(); };
  const auto run = [&server](std::function<void()> publish) {
    const Copies copies{WriteAcks::kMajority, server.cluster->gate().routing()->quorum.term,
                        server.cluster->slot_offsets().end()};
    server.cluster->await(copies, server.config.current()->cluster.write_acks_timeout_ms,
                          [publish = std::move(publish)](const Status& committed) {
                            if (committed.ok()) publish();
                          });
  };
  server.watch->set_delay({applies, run});
}

ReplyGate wait_for_gate(const Commit& commit, const ServerContext& server,
                        const Guarantee& guarantee) {
  ReplyGate gate(commit, copies_for(guarantee, server));
  if (!gate.is_waiting()) return gate;
  const auto ended = std::make_shared<std::promise<ReplyGate>>();
  await_gate(gate, gate_waits(server, server.durability, 1),
             [ended](const ReplyGate& result) { ended->set_value(result); });
  std::future<ReplyGate> passed = ended->get_future();
  // Only other nodes can keep the caller waiting for long.
  if (gate.state() != ReplyGate::State::kAwaitsCopies || await_unless_stopped(passed))
    return passed.get();
  gate.copied(interrupted_error());
  return gate;
}

Status run_alone(const ServerContext& server, const RunTerms& terms,
                 const std::function<Status(Tick&)>& body, const Guarantee& guarantee) {
  assert(terms.tier == ReadTier::kDisk);
  const SpoolTable& spools = server.keyspace.spools();
  std::optional<Tick> tick;
  Status ran;
  for (RunTerms now = terms;; now.now_ms = terms.now_ms == 0 ? 0 : server.clock.wall_ms()) {
    const uint64_t releases = spools.releases();
    tick.emplace(server.keyspace).set_touching(true);
    const RunOutcome outcome = run_command(*tick, now, [&] { ran = body(*tick); });
    if (outcome != RunOutcome::kDone) ran = tick->error();
    if (outcome != RunOutcome::kLocked) break;
    tick.reset();
    ran = SpoolApplier(server.keyspace).await([&] { return spools.releases() != releases; });
    if (!ran.ok()) return ran;
  }
  // An error drops the writes. It still waits, because it may reveal what was read.
  if (!ran.ok()) tick.emplace(server.keyspace);
  if (ran.ok() && guarantee.is_early_write) tick->note_early_reply();
  const bool was_refused = ran.is(StatusCode::kUnavailable);
  const ReplyGate gate = wait_for_gate(commit_tick(*tick, server.durability), server,
                                       was_refused ? Guarantee() : guarantee);
  if (terms.lock == RunLock::kExclusive && server.evictor->is_over_limit())
    server.evictor->run_round(eviction_admission(server));
  return ran.ok() || gate.state() == ReplyGate::State::kNotCopied ? gate.status() : ran;
}

}  // namespace syntropy

#include "server/execution/execution.h"

#include <cassert>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "server/cluster/cluster.h"
#include "server/cluster/replication/good_replicas.h"
#include "server/config/config_store.h"
#include "server/services/follower.h"
#include "server/services/upkeep/evictor.h"
#include "storage/base/stop_point.h"

namespace syntropy {
namespace {

/// Calls `start(done)` and blocks until some thread has called `done(status)`.
template <class Start>
Status block_on(const Start& start) {
  const auto promise = std::make_shared<std::promise<Status>>();
  std::future<Status> result = promise->get_future();
  start([promise](const Status& status) { promise->set_value(status); });
  return result.get();
}

Status wait_for_copies(const ServerContext& server, WriteAcks acks) {
  if (server.cluster == nullptr || acks == WriteAcks::kOne) return {};
  const uint64_t timeout_ms = server.config.current()->cluster.write_acks_timeout_ms;
  const Status held =
      block_on([&](const auto& done) { server.cluster->await(acks, timeout_ms, done); });
  return held.ok() ? held : Status::unavailable("NOREPLICAS " + std::string(held.message()));
}

}  // namespace

std::string_view follower_refusal(const ServerContext& server, bool reads, bool writes) {
  if (server.follower == nullptr) return {};
  const Follower::Mode mode = server.follower->mode();
  if (mode == Follower::Mode::kNone) return {};
  if (writes) return "READONLY You can't write against a read only replica.";
  if (reads && mode == Follower::Mode::kCopying) {
    return "LOADING Redis is loading the dataset in memory";
  }
  return {};
}

Status write_refusal(const ServerContext& server, const Config& config) {
  Status refusal = server.engine.health();
  if (refusal.ok() && lacks_replicas(config.replication, server.cluster)) {
    refusal = Status::unavailable(std::string(kNoReplicas));
  }
  return refusal;
}

std::string disk_error(const Status& why) {
  // Not the disk: another node has taken this one's place meanwhile, or the node is ending.
  if (why.is(StatusCode::kUnavailable)) return "CLUSTERDOWN " + std::string(why.message());
  return "MISCONF Errors writing to disk: " + std::string(why.message()) +
         ". Writes are refused until the disk recovers; reads continue.";
}

std::string tick_error(const Status& why) {
  // Not the disk: the command wants to write what the FormatGate doesn't allow.
  if (why.is(StatusCode::kInvalidArgument)) return "ERR " + std::string(why.message());
  return "ERR reading from disk failed: " + std::string(why.message());
}

Commit commit_tick(Tick& tick, Durability& durability) {
  const bool has_writes = tick.has_writes();
  const Durability::Committing committing(durability, has_writes);
  Commit commit{.status = tick.commit()};
  assert(!tick.holds_lock());
  pass_stop_point(StopPoint::kTickCommitted);
  if (!commit.status.ok()) return commit;
  commit.applied = true;
  commit.wrote = has_writes;
  const Result<Durability::Point> point = durability.end_tick(has_writes);
  if (point.ok()) {
    commit.point = *point;
  } else {
    commit.status = point.status();
  }
  return commit;
}

Status wait_until_durable(const Commit& commit, const ServerContext& server, WriteAcks acks) {
  Status durable = commit.status;
  if (commit.point != 0) {
    durable = block_on([&](const auto& done) { server.durability.await(commit.point, 1, done); });
  }
  if (commit.applied && !commit.wrote) return {};
  return durable.ok() ? wait_for_copies(server, acks) : durable;
}

Status run_alone(const ServerContext& server, const RunTerms& terms,
                 const std::function<Status(Tick&)>& body, WriteAcks acks) {
  assert(terms.tier == ReadTier::kDisk);
  std::optional<Tick> tick(std::in_place, server.keyspace);
  tick->set_touching(true);
  Status ran;
  if (run_command(*tick, terms, [&] { ran = body(*tick); }) != RunOutcome::kDone) {
    ran = tick->error();
  }
  // An error drops the writes. It still waits, because it may reveal what was read.
  if (!ran.ok()) tick.emplace(server.keyspace);
  const Status durable = wait_until_durable(commit_tick(*tick, server.durability), server, acks);
  if (terms.lock == RunLock::kExclusive && server.evictor->is_over_limit())
    server.evictor->run_round(eviction_admission(server));
  return ran.ok() ? durable : ran;
}

}  // namespace syntropy

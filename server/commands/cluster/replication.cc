// ROLE, WAIT, REPLICAOF, and what INFO says of replication.
//
// These run on I/O threads and so ask only what the cluster answers to any thread.
#include "server/commands/cluster/replication.h"

#include <algorithm>
#include <string>

#include "server/cluster/cluster.h"
#include "server/cluster/good_replicas.h"
#include "server/cluster/standing.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/server/health_facts.h"
#include "server/commands/server/info.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/services/follower.h"
#include "server/services/replica_feed.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using Link = ReplicationStatus::Link;
using Replica = ReplicationStatus::Replica;

/// Whether this node follows another one of its cluster.
bool is_replica(const Call& call) {
  if (call.server.cluster == nullptr) return false;
  const std::shared_ptr<const Routing> routing = call.server.cluster->gate().routing();
  // A member that has yet to join must not pass a balancer's check for the primary.
  return routing != nullptr && (routing->forwards_requests ? !routing->leads_set() : bool{routing->primary});
}

ReplicaFeed::View feed_view(const Call& call) {
  return call.server.feed == nullptr ? ReplicaFeed::View{} : call.server.feed->view();
}

/// Whether the node is alone and has replicas by PSYNC. Offsets are then those of their stream.
bool is_redis_primary(const Call& call) {
  return call.server.cluster == nullptr && !feed_view(call).position.id.empty();
}

std::vector<Replica> redis_replicas(const ReplicaFeed::View& feed) {
  std::vector<Replica> replicas;
  for (const ReplicaFeed::ReplicaView& r : feed.replicas) {
    replicas.push_back({{},
                        r.host,
                        r.port,
                        r.is_online ? Replica::State::kOnline : Replica::State::kSyncing,
                        r.offset,
                        r.lag_ms});
  }
  return replicas;
}

/// Null on a node that is in no cluster or set. Nobody follows its log.
const CommitLog* shard_log(const Call& call) {
  return call.server.cluster != nullptr ? call.server.keyspace.engine().log() : nullptr;
}

/// How far this node has the log, for its readers.
uint64_t log_offset(const Call& call) {
  if (is_redis_primary(call)) return feed_view(call).position.offset;
  if (call.server.cluster != nullptr && call.server.config.current()->cluster.is_witness) {
    // A witness has no log, only a mark of how far the log has come.
    const auto standing = call.server.cluster->standing();
    return standing != nullptr && standing->log ? standing->log->offset : 0;
  }
  const CommitLog* const log = shard_log(call);
  if (log == nullptr) return 0;
  // WAIT counts what a replica has synced, and a read there waits for its replay. A writer shows more than it
  // has synced.
  const LogState state = log->state();
  return std::max(state.applied, state.synced);
}

std::string_view link_state(Link::State state) {
  switch (state) {
    case Link::State::kConnect:
      return "connect";
    case Link::State::kConnecting:
      return "connecting";
    case Link::State::kSyncing:
      return "sync";
    case Link::State::kConnected:
      break;
  }
  return "connected";
}

std::string_view replica_state(Replica::State state) {
  switch (state) {
    case Replica::State::kWaiting:
      return "wait_bgsave";
    case Replica::State::kSyncing:
      return "send_bulk";
    case Replica::State::kOnline:
      break;
  }
  return "online";
}

// --- commands ------------------------------------------------------------------------------------

/// Null unless this node follows a redis-server.
const Follower* redis_follower(const Call& call) {
  const Follower* const follower = call.server.follower;
  return follower == nullptr || follower->mode() == Follower::Mode::kNone ? nullptr : follower;
}

std::string_view link_state(Follower::Link link) {
  switch (link) {
    case Follower::Link::kConnecting:
      return "connecting";
    case Follower::Link::kHandshake:
      return "handshake";
    case Follower::Link::kWaiting:
    case Follower::Link::kCopying:
      return "sync";
    case Follower::Link::kFollowing:
      return "connected";
    case Follower::Link::kFailed:
      break;
  }
  return "none";
}

/// What the node is doing, for people.
std::string_view activity(Follower::Link link) {
  switch (link) {
    case Follower::Link::kConnecting:
      return "connecting";
    case Follower::Link::kHandshake:
      return "handshake";
    case Follower::Link::kWaiting:
      return "waiting_for_dump";
    case Follower::Link::kCopying:
      return "copying";
    case Follower::Link::kFollowing:
      return "following";
    case Follower::Link::kFailed:
      break;
  }
  return "stopped";
}

/// `offset` is -1 unless the link is up.
void reply_replica_role(Call& call, std::string_view host, uint16_t port, std::string_view link,
                        int64_t offset) {
  call.reply.array(5);
  call.reply.bulk("slave");
  call.reply.bulk(host);
  call.reply.integer(port);
  call.reply.bulk(link);
  call.reply.integer(offset);
}

void role_command(Call& call) {
  if (const Follower* const follower = redis_follower(call); follower != nullptr) {
    const Follower::View view = follower->view();
    const bool up = view.link == Follower::Link::kFollowing;
    return reply_replica_role(call, view.host, view.port, link_state(view.link),
                              up ? static_cast<int64_t>(view.offset) : -1);
  }
  ReplicationStatus status = replication_status(call);
  if (is_replica(call)) {
    const Link& link = status.primary;
    const bool up = link.state == Link::State::kConnected;
    return reply_replica_role(call, link.host, link.port, link_state(link.state),
                              up ? static_cast<int64_t>(log_offset(call)) : -1);
  }
  // As in Redis, those alone who have all that went before.
  std::erase_if(status.replicas,
                [](const Replica& r) { return r.state != Replica::State::kOnline; });
  call.reply.array(3);
  call.reply.bulk("master");
  call.reply.integer(static_cast<int64_t>(log_offset(call)));
  call.reply.array(status.replicas.size());
  for (const Replica& replica : status.replicas) {
    call.reply.array(3);
    call.reply.bulk(replica.host);
    call.reply.bulk(std::to_string(replica.port));
    call.reply.bulk(std::to_string(replica.offset));
  }
}

/// How many replicas hold all that was written up to now. Those of a shard have synced it.
uint64_t complete_replicas(const Call& call) {
  // What the tick has written gets its offset with the commit: until then nobody else has it.
  if (call.tick.has_writes()) return 0;
  const uint64_t offset = log_offset(call);
  const std::vector<Replica> replicas = replication_status(call).replicas;
  return static_cast<uint64_t>(std::count_if(
      replicas.begin(), replicas.end(),
      [&](const Replica& r) { return r.state == Replica::State::kOnline && r.offset >= offset; }));
}

void wait_command(Call& call) {
  if (follows_another(call)) {
    return call.reply.error(
        "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if "
        "a replica is configured to be writable (which is not the default) writes to replicas are "
        "just local and are not propagated.");
  }
  const std::optional<int64_t> replicas = int64_argument(call, 1);
  if (!replicas) return;
  const std::optional<uint64_t> timeout = wait_timeout(call, 2);
  if (!timeout) return;
  // A transaction doesn't wait: nobody could read or write meanwhile.
  if (call.client.in_transaction || *replicas <= 0) {
    return call.reply.integer(static_cast<int64_t>(complete_replicas(call)));
  }
  call.client.replica_wait = {static_cast<uint64_t>(*replicas), *timeout};
}

void waitaof_command(Call& call) {
  const std::optional<int64_t> local = int64_argument(call, 1);
  if (!local) return;
  if (*local < 0 || *local > 1) {
    return call.reply.error("ERR value is out of range, value must between 0 and 1");
  }
  const std::optional<int64_t> replicas = parse_int64(call.args[2]);
  if (!replicas || *replicas < 0)
    return call.reply.error("ERR value is out of range, must be positive");
  const std::optional<uint64_t> timeout = wait_timeout(call, 3);
  if (!timeout) return;
  if (follows_another(call)) {
    return call.reply.error(
        "ERR WAITAOF cannot be used with replica instances. Please also note that writes to "
        "replicas are just local and are not propagated.");
  }
  if (!call.client.in_transaction && (*local != 0 || *replicas != 0)) {
    call.client.replica_wait = {static_cast<uint64_t>(*replicas), *timeout, true, *local != 0};
    return;
  }
  const bool in_cluster = call.server.cluster != nullptr;
  call.reply.array(2);
  call.reply.integer(call.tick.has_writes() || call.server.durability.has_unsynced() ? 0 : 1);
  call.reply.integer(in_cluster ? static_cast<int64_t>(complete_replicas(call))
                                : 0);
}

void follow_nobody(Call& call, Follower& follower) {
  const Result<bool> whole = follower.stop();
  if (!whole.ok()) return call.reply.error(error_text(whole.status()));
  if (*whole) return call.reply.ok();
  uint64_t keys = 0;
  for (uint32_t db = 0; db < call.server.keyspace.databases(); ++db) {
    keys += call.server.keyspace.key_count(static_cast<uint16_t>(db));
  }
  call.reply.simple_string(
      fmt::format("OK The copy wasn't complete: this node has {} keys of it", keys));
}

void replicaof_command(Call& call) {
  if (call.server.forwards_requests && is_replica(call)) {
    return call.reply.error(
        "ERR send REPLICAOF to the primary of the replica set, or use FAILOVER");
  }
  if (call.server.has_slots()) {
    return call.reply.error("ERR REPLICAOF not allowed in cluster mode.");
  }
  Follower* const follower = call.server.follower;
  if (follower == nullptr) return call.reply.error("ERR this node is starting or shutting down");
  const bool to_nobody =
      equals_ignoring_case(call.args[1], "no") && equals_ignoring_case(call.args[2], "one");
  if (to_nobody) return follow_nobody(call, *follower);
  if (call.server.keyspace.site().is_linked())
    return call.reply.error("ERR a site can't follow a redis-server: use 'syntropy follow'");
  const std::optional<int64_t> port = int64_argument(call, 2);
  if (!port) return;
  if (*port < 0 || *port > UINT16_MAX) return call.reply.error("ERR Invalid master port");
  // It becomes a line of INFO.
  if (std::any_of(call.args[1].begin(), call.args[1].end(),
                  [](unsigned char c) { return c <= ' ' || c == 0x7F; })) {
    return call.reply.error("ERR Invalid master host");
  }
  const Status followed = follower->follow(std::string(call.args[1]), static_cast<uint16_t>(*port));
  if (followed.is(StatusCode::kAlreadyExists)) {
    return call.reply.simple_string("OK " + std::string(followed.message()));
  }
  reply_ok_or_error(call, error_text(followed));
}

// --- INFO ----------------------------------------------------------------------------------------

/// `copies_rows`: the primary is a node of the cluster, whose copy is counted in rows.
void info_link(const Link& link, uint64_t offset, bool copies_rows, int64_t priority,
               InfoSection& out) {
  const bool up = link.state == Link::State::kConnected;
  const bool syncing = link.state == Link::State::kSyncing;
  out.field("master_host", link.host);
  out.field("master_port", link.port);
  out.field("master_link_status", up ? "up" : "down");
  out.field("master_last_io_seconds_ago", up ? static_cast<int64_t>(link.idle_ms / 1000) : -1);
  out.flag("master_sync_in_progress", syncing);
  out.field("slave_read_repl_offset", offset);
  out.field("slave_repl_offset", offset);
  if (syncing && copies_rows) out.field("master_sync_rows", link.synced_rows);
  if (!up) out.field("master_link_down_since_seconds", link.down_ms / 1000);
  if (!up && !link.refusal.empty()) out.field("master_link_error", link.refusal);
  out.field("slave_priority", priority);
  out.flag("slave_read_only", true);
  out.flag("replica_announced", true);
}

void info_follower(const Follower::View& view, int64_t priority, InfoSection& out) {
  Link link{.host = view.host, .port = view.port, .idle_ms = view.idle_ms, .down_ms = view.down_ms};
  if (view.link == Follower::Link::kWaiting || view.link == Follower::Link::kCopying) {
    link.state = Link::State::kSyncing;
  }
  if (view.link == Follower::Link::kFollowing) link.state = Link::State::kConnected;
  // Sentinel must not promote this node: a Syntropy primary would keep its keys, and not follow.
  if (view.history_id.starts_with(ReplicaFeed::kIdPrefix)) priority = 0;
  info_link(link, view.offset, /*copies_rows=*/false, priority, out);
  out.field("redis_link", activity(view.link));
  out.field("redis_copied_keys", view.copied_keys);
  out.field("redis_failed_commands", view.failed_commands);
  out.field("redis_failed_copies", view.failed_copies);
  if (view.retry_in_ms != 0) out.field("redis_retry_in_seconds", (view.retry_in_ms + 999) / 1000);
  for (const auto& [name, count] : view.left_out) {
    out.field(fmt::format("redis_left_out_{}", name), count);
  }
  if (!view.error.empty()) out.field("redis_error", view.error);
}

void list_replicas(std::string_view name, const std::vector<Replica>& replicas, InfoSection& out) {
  for (size_t i = 0; i < replicas.size(); ++i) {
    const Replica& replica = replicas[i];
    out.field(fmt::format("{}{}", name, i),
              fmt::format("ip={},port={},state={},offset={},lag={}", replica.host, replica.port,
                          replica_state(replica.state), replica.offset, replica.lag_ms / 1000));
  }
}

void info_replicas(const Call& call, const std::vector<Replica>& replicas, InfoSection& out) {
  out.field("connected_slaves", replicas.size());
  const ReplicationConfig& wanted = call.server.config.current()->replication;
  if (wants_replicas(wanted)) {
    out.field("min_slaves_good_slaves", good_replicas(wanted, call.server.cluster));
  }
  list_replicas("slave", replicas, out);
}

/// Redis counts bytes from 1: an offset is the number of the last byte.
void info_log(const Call& call, const CommitLog& log, InfoSection& out) {
  const LogPosition position = log.position();
  const History& history = position.history;
  const bool has_ancestor = history.size() > 1;
  out.field("master_replid", position.lineage().hex());
  out.field("master_replid2", (has_ancestor ? history[history.size() - 2].id : LineageId()).hex());
  out.field("master_repl_offset", log_offset(call));
  out.field("second_repl_offset",
            has_ancestor ? static_cast<int64_t>(history.back().start) + 1 : int64_t{-1});
  const uint64_t begin = log.state().begin;
  out.flag("repl_backlog_active", true);
  out.field("repl_backlog_size", call.server.config.current()->kept_log_bytes(free_disk_bytes(call.server)));
  out.field("repl_backlog_first_byte_offset", begin + 1);
  out.field("repl_backlog_histlen", position.offset - std::min(begin, position.offset));
}

/// Without a log or a stream for Redis' replicas, a node is told apart by its run_id.
void info_feed(const Call& call, const ReplicaFeed::View& feed, InfoSection& out) {
  const bool active = !feed.position.id.empty();
  const uint64_t offset = feed.position.offset;
  // A node that follows a redis-server stands in that one's stream, unless it has a stream of its own.
  const Follower* const follower = redis_follower(call);
  const Follower::View followed = follower == nullptr ? Follower::View{} : follower->view();
  const std::string& other_id =
      followed.history_id.empty() ? call.server.run_id : followed.history_id;
  out.field("master_replid", active ? feed.position.id : other_id);
  out.field("master_replid2", std::string(40, '0'));
  out.field("master_repl_offset", active ? offset : followed.offset);
  out.field("second_repl_offset", -1);
  out.flag("repl_backlog_active", active);
  out.field("repl_backlog_size",
            active ? call.server.config.current()->backlog_bytes() : 0);
  out.field("repl_backlog_first_byte_offset", active ? offset - feed.backlog_bytes + 1 : 0);
  out.field("repl_backlog_histlen", feed.backlog_bytes);
}

constexpr CommandSpec kReplicaOf = {
    .name = "replicaof",
    .arity = 3,
    .flags = kAdmin | kNoScript | kStale | kNoAsyncLoading | kNoRows | kWorker,
    .handler = replicaof_command,
    .placement = kRunsAtMember,
    .since = "5.0.0",
    .summary = "Starts or stops following a redis-server; in a cluster use CLUSTER REPLICATE.",
    .complexity = "O(1)",
    .syntax = "<host port|NO ONE>"};

constexpr CommandSpec slaveof_spec() {
  CommandSpec spec = kReplicaOf;
  spec.name = "slaveof";
  spec.since = "1.0.0";
  return deprecated(spec, "5.0.0", "`REPLICAOF`");
}

constexpr CommandSpec kReplicationSpecs[] = {
    {.name = "failover",
     .arity = -1,
     .flags = kAdmin | kNoScript | kStale | kNoRows | kWorker | kAsksLoop,
     .handler = failover_command,
     .placement = kRunsAtMember,
     .since = "6.2.0",
     .summary = "Makes the primary of a replica set hand over to a replica.",
     .complexity = "O(1)",
     .syntax = "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]"},
    kReplicaOf,
    {.name = "role",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kFast | kNoRows,
     .handler = role_command,
     .placement = kDescribesMember,
     .since = "2.8.12",
     .summary = "Returns the node's replication role.",
     .complexity = "O(1)",
     .categories = "@admin @fast @dangerous"},
    slaveof_spec(),
    {.name = "wait",
     .arity = 3,
     .flags = kNoRows,
     .handler = wait_command,
     .group = "generic",
     .since = "3.0.0",
     .summary = "Waits for replicas to acknowledge earlier writes, and counts them.",
     .complexity = "O(1)",
     .syntax = "numreplicas timeout",
     .categories = "@slow @connection",
     .tips = "request_policy:all_shards response_policy:agg_min"},
    {.name = "waitaof",
     .arity = 4,
     .flags = kNoRows,
     .handler = waitaof_command,
     .group = "generic",
     .since = "7.2.0",
     .summary = "Has this node and its replicas sync earlier writes to disk, and counts them.",
     .complexity = "O(1)",
     .syntax = "numlocal numreplicas timeout",
     .categories = "@slow @connection",
     .tips = "request_policy:all_shards response_policy:agg_min"},
};

// What server/services/health/lost_majority.h reads.
void info_standing(const ShardStanding& standing, InfoSection& out) {
  const auto ids = [](const std::vector<NodeId>& nodes) {
    std::string text;
    for (const NodeId& node : nodes) text += (text.empty() ? "" : " ") + node.hex();
    return text;
  };
  const ShardConfig& config = standing.config;
  out.field("shard_id", standing.shard.hex());
  out.field("shard_node_id", standing.self.hex());
  out.field("shard_config_term", config.stamp.term);
  out.field("shard_config_version", config.stamp.version);
  out.field("shard_voters", ids(config.members));
  if (config.is_joint()) out.field("shard_former_voters", ids(config.former));
  if (!standing.hosted_voters.empty()) out.field("shard_hosted_voters", ids(standing.hosted_voters));
  for (size_t i = 0; i < standing.witnesses.size(); ++i) {
    const WitnessVoter& witness = standing.witnesses[i];
    out.field(fmt::format("hosted_witness{}", i),
              fmt::format("id={},recovering={:d},log_term={},log_offset={}", witness.id.hex(),
                          witness.recovering, witness.mark.term, witness.mark.offset));
  }
  out.flag("shard_recovering", standing.is_recovering);
  if (!standing.log) return;
  out.field("shard_log_term", standing.log->term);
  out.field("shard_log_offset", standing.log->offset);
  out.flag("shard_log_whole", standing.log->is_whole);
}

}  // namespace

ReplicationStatus replication_status(const Call& call) {
  if (call.server.cluster != nullptr) return call.server.cluster->replication();
  const ReplicaFeed::View feed = feed_view(call);
  ReplicationStatus status;
  status.replicas = redis_replicas(feed);
  status.full_syncs = feed.full_syncs;
  status.partial_syncs = feed.partial_syncs;
  return status;
}

void info_replication(const Call& call, InfoSection& out) {
  ReplicationStatus status = replication_status(call);
  const Follower* const follower = redis_follower(call);
  out.field("role", follows_another(call) ? "slave" : "master");
  const ClusterConfig config = call.server.config.current()->cluster;
  const int64_t priority = config.is_witness ? 0 : config.replica_priority;
  if (is_replica(call)) {
    info_link(status.primary, log_offset(call), /*copies_rows=*/true, priority, out);
  } else if (follower != nullptr) {
    info_follower(follower->view(), priority, out);
  }
  info_replicas(call, status.replicas, out);
  out.field("master_failover_state", status.failing_over ? "failover-in-progress" : "no-failover");
  const auto routing = call.server.cluster ? call.server.cluster->gate().routing() : nullptr;
  if (routing != nullptr) {
    // A tool that finds this field looks for the members, which replica-set-port hides.
    if (config.is_set() && !call.client.uses_set_port) out.field("replica_set", config.replica_set);
    if (config.is_witness) out.flag("replica_set_witness", true);
    out.field("shard_consistency", "strict");
  }
  if (call.server.cluster != nullptr || call.server.keyspace.site().is_linked()) {
    const SetAsideTotals& set_aside = call.server.keyspace.set_aside();
    out.field("set_aside_entries", set_aside.entries.load());
    out.field("set_aside_transactions", set_aside.transactions.load());
    out.field("set_aside_bytes", set_aside.bytes.load());
  }
  if (status.term != 0) out.field("shard_term", status.term);
  if (routing != nullptr && routing->members.count != 0) {
    out.field("shard_members", routing->members.count);
    out.field("shard_commit_offset", status.committed);
  }
  if (routing != nullptr && !routing->members.witness.empty())
    out.field("shard_witness", routing->members.witness);
  if (const auto standing = call.server.cluster ? call.server.cluster->standing() : nullptr)
    info_standing(*standing, out);
  const CommitLog* const log = shard_log(call);
  const ReplicaFeed::View feed = feed_view(call);
  for (size_t i = 0; i < feed.failing.size(); ++i) {
    const ReplicaFeed::FailingReplica& failing = feed.failing[i];
    out.field(fmt::format("redis_failing_replica{}", i),
              fmt::format("ip={},port={},failed_copies={},retry_in_seconds={}", failing.host,
                          failing.port, failing.dumps, (failing.retry_in_ms + 999) / 1000));
  }
  if (log == nullptr || is_redis_primary(call) || follower != nullptr)
    return info_feed(call, feed, out);
  info_log(call, *log, out);
  if (feed.position.id.empty()) return;
  out.field("redis_replid", feed.position.id);
  out.field("redis_repl_offset", feed.position.offset);
  list_replicas("redis_slave", redis_replicas(feed), out);
}

void info_cluster(const Call& call, InfoSection& out) {
  out.flag("cluster_enabled", call.server.has_slots());
  if (const MachineConfig machine = call.server.config.current()->machine; machine.is_part())
    out.field("machine_role", machine.is_front ? "front" : "node");
}

std::optional<uint64_t> wait_timeout(Call& call, size_t index) {
  const auto timeout = int64_argument(call, index, "ERR timeout is not an integer or out of range");
  if (!timeout) return std::nullopt;
  if (*timeout < 0) return refuse(call, "ERR timeout is negative");
  if (static_cast<uint64_t>(*timeout) > INT64_MAX - call.now_ms)
    return refuse(call, "ERR timeout is out of range");
  return *timeout;
}

bool follows_another(const Call& call) {
  return is_replica(call) || redis_follower(call) != nullptr;
}

std::string followed_address(const Call& call) {
  if (const Follower* const follower = redis_follower(call); follower != nullptr) {
    const Follower::View view = follower->view();
    return fmt::format("{} {}", view.host, view.port);
  }
  if (!is_replica(call)) return {};
  const Link primary = call.server.cluster->replication().primary;
  return fmt::format("{} {}", primary.host, primary.port);
}

std::span<const CommandSpec> replication_commands() { return kReplicationSpecs; }

}  // namespace syntropy

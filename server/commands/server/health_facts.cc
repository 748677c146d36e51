#include "server/commands/server/health_facts.h"

#include <sys/statvfs.h>

#include <algorithm>

#include "server/cluster/cluster.h"
#include "server/cluster/good_replicas.h"
#include "server/cluster/standing.h"
#include "server/cluster/trees/store_mender.h"
#include "server/config/config_store.h"
#include "server/config/load.h"
#include "server/services/clients/client.h"
#include "server/services/follower.h"
#include "server/services/health/health_board.h"
#include "server/services/health/machine_problems.h"
#include "server/services/health/site_problems.h"
#include "server/services/settings/settings_keeper.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"
#include "server/services/upkeep/snapshots.h"
#include "server/sites/sites.h"
#include "storage/base/clock.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/durability.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/set_aside.h"

namespace syntropy {
namespace {

void add_archive_facts(const ServerContext& server, HealthFacts* facts) {
  // A new backup may follow a loss at once. The problem stays until it has become an event.
  constexpr uint64_t kMinLossReportMs = 10'000;
  ArchiveBoard::State archive = server.health->archive().state();
  const uint64_t now_ms = server.clock.monotonic_us() / 1000;
  if (archive.role == ArchiveBoard::Role::kArchiving) {
    facts->archive_stall_s = (now_ms - archive.progress_ms) / 1000;
    facts->archive_error = std::move(archive.error);
  }
  if (archive.is_newest_lost ||
      (archive.losses != 0 && now_ms < archive.loss_ms + kMinLossReportMs))
    facts->backup_loss = std::move(archive.why_lost);
  facts->unshared_archive = std::move(archive.why_unshared);
}

void add_store_facts(const ServerContext& server, HealthFacts* facts) {
  facts->disk_error = server.engine.health().message();
  facts->disk_full = server.disk->is_full();
  facts->has_lost_deletions = server.has_lost_deletions;
  facts->sync_failed = !server.durability.last_sync_ok();
  facts->snapshot_failed = !server.snapshots.info().last_ok;
  facts->store_full = server.evictor->is_full();
  facts->eviction_refusal = server.evictor->refusal();
  facts->is_bus_confined = server.settings->is_bus_confined();
  facts->free_bytes = free_disk_bytes(server);
  const EngineStats engine = server.engine.stats();
  facts->has_damaged_log = engine.has_damaged_log;
  facts->disk_wait_ms = server.engine.disk_activity().waiting_ms;
  facts->write_stalled = engine.write_stalled;
  facts->store_bytes = engine.disk_bytes;
  const InfoFields more(engine.more.begin(), engine.more.end());
  facts->disk_recoveries = static_cast<uint64_t>(field_number(more, "rocksdb_recoveries"));
  facts->tail_dropped = field_number(more, "rocksdb_unsynced_tail_dropped_at_start") != 0;
  const KeyspaceStats keyspace = server.keyspace.stats();
  if (keyspace.clock_refusals != 0) facts->refused_drift_ms = keyspace.clock_worst_drift_ms;
}

void add_set_aside_facts(const ServerContext& server, HealthFacts* facts) {
  const SetAsideTotals& set_aside = server.keyspace.set_aside();
  facts->set_aside_entries = set_aside.entries;
  facts->set_aside_transactions = set_aside.transactions;
  facts->set_aside_percent = 100 * set_aside.bytes / kMaxSetAsideBytes;
}

void add_site_facts(const ServerContext& server, const Sites& sites, HealthFacts* facts) {
  const std::shared_ptr<const SiteReport> report = sites.report();
  facts->of_sites = site_problems(*report, facts->proof_interval_s);
  facts->is_joining = report->is_loading;
  if (server.cluster == nullptr && !report->name.empty()) add_set_aside_facts(server, facts);
}

HealthProblem seed_problem(const FormationProblem& problem, bool has_place) {
  using Kind = FormationProblem::Kind;
  const auto as = [&](ProblemName kind, const char* advice) {
    return HealthProblem::of(has_place ? Severity::kWarning : Severity::kCritical, kind, {},
                             "T" + problem.text.substr(1), advice);
  };
  switch (problem.kind) {
    case Kind::kSilentSeed:
      return as("seed-unreachable",
                "Start all seeds. If the seed runs, check its name, its bus port and its secret.");
    case Kind::kMismatch:
      return as("seed-mismatch", "Give all nodes the same options.");
    case Kind::kForeignData:
      return as("foreign-data",
                "Give the node with those keys an empty 'dir'. No keys are merged or dropped.");
    case Kind::kOtherGroup:
      return as("two-groups", "Correct 'seeds'. No keys are merged or dropped.");
    case Kind::kForming:
      return HealthProblem::of(Severity::kCritical, "not-formed", {}, "T" + problem.text.substr(1),
                               "Wait for the members to join. Start any member that is down.");
    case Kind::kRemoved:
      break;
  }
  return as("removed", "Stop this node, or start it with an empty 'dir' to add it again.");
}

void add_seed_facts(const ServerContext& server, const Routing& routing, HealthFacts* facts) {
  const auto config = server.config.current();
  facts->forwards_requests = routing.forwards_requests;
  facts->is_on_machine = config->machine.is_part();
  const bool forms_by_itself = config->cluster.shards != 0 || facts->is_on_machine;
  facts->has_place = routing.forwards_requests ? routing.primary || routing.leads_set()
                                               : !forms_by_itself || routing.owner_of(0) != nullptr;
  for (const FormationProblem& problem : server.cluster->seed_problems()) {
    facts->of_seeds.push_back(seed_problem(problem, facts->has_place));
    facts->is_forming |= problem.kind == FormationProblem::Kind::kForming;
  }
  // A member that reaches its primary serves its clients.
  if (routing.forwards_requests && routing.primary) facts->cut_off = false;
}

std::string reason_not_to_count(ShardStanding::VoteState vote) {
  switch (vote) {
    case ShardStanding::VoteState::kRecovering:
      return "may have lost writes, and has not caught up";
    case ShardStanding::VoteState::kJoining:
      return "is still joining its shard";
    case ShardStanding::VoteState::kBehind:
      return "has not caught up with its primary";
    case ShardStanding::VoteState::kOldIdCounts:
    case ShardStanding::VoteState::kCounts:
      break;
  }
  return {};
}

// Machines start nodes and fill them all the time. That is no problem if the node's shard has no slots, or
// has three other complete members.
bool is_dispensable(const Routing& routing, const Routing::Node& node) {
  const NodeId& primary = node.primary ? node.primary : node.id;
  const auto leader = std::ranges::find(routing.nodes, primary, &Routing::Node::id);
  if (leader == routing.nodes.end()) return false;
  if (std::ranges::count(routing.owner, leader - routing.nodes.begin()) == 0) return true;
  const auto is_other_copy = [&](const Routing::Node& other) {
    return (other.id == primary || other.primary == primary) && other.id != node.id &&
           other.is_complete && !other.failed;
  };
  return node.primary &&
         std::ranges::count_if(routing.nodes, is_other_copy) >= int64_t{kMachineCopies};
}

void add_quorum_facts(const ServerContext& server, const Routing& routing,
                      const ShardStanding& standing, HealthFacts* facts) {
  const auto config = server.config.current();
  const WriteAcks acks = config->cluster.write_acks;
  const Quorum::State state = routing.quorum.state_for(acks, /*writes=*/true);
  const bool is_lacking = !standing.has_majority;
  const bool refuses = routing.primary ? is_lacking
                                       : state == Quorum::State::kMissing ||
                                             (state == Quorum::State::kAwaited && is_lacking);
  facts->replica_disks_full = !routing.primary && !routing.quorum.has_room_for(acks);
  if (refuses && facts->has_place) {
    facts->missing_quorum = routing.primary ? standing.missing : routing.quorum.missing;
    if (facts->missing_quorum.empty()) facts->missing_quorum = "members that have caught up";
  }
}

// A node that doesn't count leaves the others without a margin.
void add_member_facts(const Routing& routing, const ShardStanding& standing,
                      const std::string& primary, HealthFacts* facts) {
  if (!facts->has_place) return;
  if (!standing.reaches_primary && routing.primary) facts->unreached_primary = primary;
  // Of a primary, the quorum says it.
  if (routing.primary) facts->uncounted = reason_not_to_count(standing.vote);
  if (standing.vote == ShardStanding::VoteState::kOldIdCounts)
    facts->old_id = standing.old_id.hex();
  if (routing.primary || standing.has_margin || !standing.has_majority) return;
  // A lone node is a spare, or has the problem `no-replica`.
  if (standing.config.members.size() == 1 && standing.missing.empty()) return;
  facts->no_margin = {standing.config.members.size(), standing.missing};
}

void add_shard_facts(const ServerContext& server, const Routing& routing,
                     const ReplicationStatus& replication, HealthFacts* facts) {
  std::string primary = known_address(replication.primary);
  if (primary.empty()) primary = routing.primary.hex();
  if (const std::shared_ptr<const ShardStanding> standing = server.cluster->standing()) {
    add_quorum_facts(server, routing, *standing, facts);
    add_member_facts(routing, *standing, primary, facts);
  } else if (routing.forwards_requests) {
    facts->cut_off = true;  // it is starting
  }
  if (!routing.primary) return add_set_aside_facts(server, facts);
  facts->lacks_replicas = false;
  const auto leader = std::ranges::find(routing.nodes, routing.primary, &Routing::Node::id);
  facts->primary_has_room = leader != routing.nodes.end() && !leader->is_disk_full;
  if (replication.primary.state == ReplicationStatus::Link::State::kConnected) return;
  facts->lost_primary = primary;
  facts->primary_refusal = replication.primary.refusal;
  // A new replica has no history until its first copy, and any copy may have broken off.
  const CommitLog* const log = server.keyspace.engine().log();
  facts->copying =
      replication.primary.state == ReplicationStatus::Link::State::kSyncing ||
      (log != nullptr && (log->state().is_installing || log->position().history.empty()));
}

// A node with an emptied disk has a new id, and joins its shard only when that shard has a primary again. If the node
// were ready before, the next member would be emptied too.
bool may_belong_to_lost_shard(const Routing& routing) {
  bool is_owner_down = false;
  for (const uint16_t owner : routing.owner) {
    if (owner >= routing.nodes.size()) continue;
    if (routing.nodes[owner].id == routing.self) return false;
    is_owner_down = is_owner_down || routing.nodes[owner].failed;
  }
  return is_owner_down && !routing.primary;
}

void add_cluster_facts(const ServerContext& server, const Routing& routing, HealthFacts* facts) {
  // While the node starts, its routing has no nodes.
  facts->cut_off = routing.nodes.empty() || !server.cluster->gate().may_serve(
                                                server.clock.lease_ms(), server.clock.wall_ms());
  facts->covered = routing.covered;
  add_seed_facts(server, routing, facts);
  const ReplicationStatus replication = server.cluster->replication();
  for (const Routing::Node& node : routing.nodes) {
    const std::string address = known_address(node);
    if (node.id == routing.self) facts->address = address;
    const auto has_caught_up = [&](const ReplicationStatus::Replica& replica) {
      return replica.id == node.id && replica.caught_up;
    };
    facts->members.push_back(
        {.address = address.empty() ? node.id.hex() : address,
         .shard = server.health->shard_of(node.id).hex(),
         .failed = node.failed,
         .is_behind = node.primary == routing.self && !node.place.is_witness &&
                      std::ranges::none_of(replication.replicas, has_caught_up) &&
                      !(facts->is_on_machine && is_dispensable(routing, node)),
         .is_witness = node.place.is_witness,
         .zone = node.place.zone,
         .has_stepped_aside = !node.primary && !node.is_complete});
  }
  for (const uint16_t owner : routing.owner) {
    if (owner < facts->members.size()) ++facts->members[owner].slots;
  }
  facts->rollbacks = server.keyspace.set_aside().rollbacks;
  facts->repaired_rows = repaired_rows(server, replication);
  for (const ReplicationStatus::Replica& replica : replication.replicas) {
    if (replica.equal_ms != UINT64_MAX)
      facts->replicas.push_back({known_address(replica), replica.equal_ms / 1000});
  }
  if (const auto report = server.health->machines().report(); report && facts->has_place)
    facts->of_machines = machine_problems(*report);
  const auto self = std::ranges::find(routing.nodes, routing.self, &Routing::Node::id);
  if (facts->is_on_machine && self != routing.nodes.end() && is_dispensable(routing, *self)) {
    facts->lacks_replicas = false;
    facts->cut_off = facts->cut_off && server.config.current()->machine.is_front;
    return;
  }
  add_shard_facts(server, routing, replication, facts);
  if (!facts->is_on_machine && may_belong_to_lost_shard(routing))
    facts->uncounted = "has no shard, and may be the emptied member of one that is down";
}

}  // namespace

std::optional<uint64_t> free_disk_bytes(const ServerContext& server) {
  struct statvfs disk {};
  if (::statvfs(server.config.current()->storage.dir.c_str(), &disk) != 0) return std::nullopt;
  return uint64_t{disk.f_bavail} * disk.f_frsize;
}

uint64_t repaired_rows(const ServerContext& server, const ReplicationStatus& replication) {
  return replication.failed_checks +
         (server.mender != nullptr ? server.mender->stats().mended_records : 0);
}

HealthFacts health_facts(const ServerContext& server) {
  const auto config = server.config.current();
  HealthFacts facts;
  add_store_facts(server, &facts);
  facts.backup_age_s = server.health->backup_age_s(server.clock.wall_ms()).value_or(0);
  facts.max_backup_age_s = config->monitor.backup_max_age_s;
  add_archive_facts(server, &facts);
  facts.clients = server.clients.size();
  facts.max_clients = config->clients.max_clients;
  facts.proof_interval_s = static_cast<uint64_t>(config->replication.anti_entropy_interval_s);
  if (server.follower != nullptr && server.follower->mode() != Follower::Mode::kNone) {
    facts.loading = server.follower->mode() == Follower::Mode::kCopying;
    const Follower::View view = server.follower->view();
    if (view.link != Follower::Link::kFollowing) facts.lost_primary = known_address(view);
  } else {
    facts.lacks_replicas =
        facts.disk_error.empty() && lacks_replicas(config->replication, server.cluster);
  }
  if (const int64_t at_s = server.certificates_expire_s; at_s != 0)
    facts.certificate_life_s = at_s - static_cast<int64_t>(server.clock.wall_ms() / 1000);
  if (const Sites* const sites = server.sites) add_site_facts(server, *sites, &facts);
  if (server.cluster == nullptr) return facts;
  for (const std::string& key : server.settings->differing_keys())
    facts.differing_settings.push_back(shown(key));
  if (const auto routing = server.cluster->gate().routing())
    add_cluster_facts(server, *routing, &facts);
  return facts;
}

void sample_slot_rates(const ServerContext& server) {
  server.health->slot_rates().sample(server.clock.monotonic_us() / 1000, [&server] {
    std::vector<SlotRates::Counter> counters;
    const auto routing = server.cluster->gate().routing();
    if (!routing || !server.config.current()->cluster.slot_stats) return counters;
    const std::vector<SlotTotals> totals = server.stats.slots();
    counters.resize(kSlotCount);
    for (size_t slot = 0; slot < counters.size(); ++slot) {
      const Routing::Node* const owner = routing->owner_of(static_cast<uint16_t>(slot));
      counters[slot].served = owner != nullptr && owner->id == routing->self;
      if (!totals.empty()) counters[slot].bytes = totals[slot].bytes_in + totals[slot].bytes_out;
    }
    return counters;
  });
}

}  // namespace syntropy

#include "server/node/health_watch.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/commands/cluster/cluster_view.h"
#include "server/commands/server/health_facts.h"
#include "server/commands/server/last_backup.h"
#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/services/health/health_board.h"
#include "server/services/stats/latency_report.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/evictor.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/moment.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

HealthBoard::Places places_of(const ClusterView& view) {
  HealthBoard::Places places;
  for (const ClusterView::Member& member : view.members) {
    if (!member.contact)
      places[member.id] = {known_address(member.address), view.leader_of(member),
                           member.slots.count()};
  }
  return places;
}

uint32_t own_slot_count(const ServerContext& server) {
  if (upstream_of(server) == NodeState::Upstream::kCopying) return 0;
  if (server.cluster == nullptr) return kSlotCount;
  const std::shared_ptr<const Routing> routing = server.cluster->gate().routing();
  uint32_t count = 0;
  for (uint16_t slot = 0; routing != nullptr && slot < kSlotCount; ++slot) {
    const Routing::Node* const owner = routing->owner_of(slot);
    count += owner != nullptr && owner->id == routing->self ? 1 : 0;
  }
  return count;
}

DeletionWatch::Sample key_sample(const ServerContext& server, uint64_t wall_ms) {
  DeletionWatch::Sample sample{.wall_ms = wall_ms, .slots = own_slot_count(server)};
  for (uint32_t db = 0; db < server.keyspace.databases(); ++db)
    sample.keys += server.keyspace.key_count(static_cast<uint16_t>(db));
  sample.lapsed = server.keyspace.stats().expired_keys + server.evictor->evicted_keys();
  return sample;
}

}  // namespace

HealthWatch::HealthWatch(const ServerContext& server) : server_(server) {
  load_last_backup(server_);
  server_.keyspace.listeners().add(this);
}

HealthWatch::~HealthWatch() { server_.keyspace.listeners().remove(this); }

void HealthWatch::report(std::string sentence) const {
  logger().warn("{}", sentence);
  server_.health->note_event({server_.clock.wall_ms(), Severity::kNotice, std::move(sentence)});
}

void HealthWatch::committing(const CommitView& commit) {
  commit_began_ms_ = server_.clock.wall_ms();
  const std::vector<HlcStamp>& stamps = commit.databases().changes().flush_stamp;
  if (stamps.empty()) return;
  std::vector<uint16_t> flushed;
  Version newest;
  for (uint32_t db = 0; db < stamps.size(); ++db) {
    const HlcStamp stamp = stamps[commit.databases().physical(static_cast<uint16_t>(db))];
    if (stamp != 0) flushed.push_back(static_cast<uint16_t>(db));
    newest.stamp = std::max(newest.stamp, stamp);
  }
  if (flushed.empty()) return;
  // A replica may apply a flush late, and a restarted node's stamps are ahead of the date.
  const uint64_t time_ms = std::min(newest.wall_ms(), server_.clock.wall_ms());
  flush_ = fmt::format("The {} was at {}", flush_name(flushed), moment_text(time_ms));
  server_.health->deletions().excuse();
}

void HealthWatch::committed(const CommitView& commit, bool written) {
  if (!commit.has_writes()) return;
  commit_began_ms_ = kNoCommit;
  if (flush_.empty()) return;
  server_.health->deletions().excuse();
  std::string sentence = std::exchange(flush_, {});
  if (written) report(std::move(sentence));
}

// An archive dates a commit before the counts show it. So the counts may lack a commit that is under way,
// or one that comes later in this millisecond. The sample's time lies before both.
void HealthWatch::watch_deletions(uint64_t wall_ms) {
  const uint64_t counted_ms = std::min(wall_ms, commit_began_ms_.load()) - 1;
  if (const auto deletion = server_.health->deletions().note(key_sample(server_, counted_ms))) {
    report(fmt::format("A mass deletion has removed {} keys since {}", deletion->keys,
                       moment_text(deletion->before_ms)));
  }
}

void HealthWatch::sample_latencies(uint64_t monotonic_ms) {
  constexpr size_t kSamplesOfMinute = 60'000 / HealthBoard::kSampleMs;
  if (!latencies_.empty() && monotonic_ms < latencies_.back().at_ms + HealthBoard::kSampleMs)
    return;
  Latencies now{monotonic_ms, {}, server_.latency.write_waits()};
  for (size_t i = 0; i < server_.stats.command_count(); ++i)
    now.commands.add(server_.stats.latency(i));
  const Latencies then = latencies_.empty() ? Latencies() : latencies_.front();
  const auto p99_us = [](const LatencyCounts& calls) {
    return (calls.percentile_ns(99) + 999) / 1000;
  };
  server_.health->note_latencies(p99_us(now.commands.since(then.commands)),
                                 p99_us(now.write_waits.since(then.write_waits)));
  latencies_.push_back(std::move(now));
  if (latencies_.size() > kSamplesOfMinute) latencies_.pop_front();
}

void HealthWatch::tend() {
  const ServerContext& server = server_;
  const uint64_t wall_ms = server.clock.wall_ms();
  server.health->note_commands(server.stats.totals()[kCommandsProcessed],
                               server.clock.monotonic_us() / 1000);
  if (Cluster* const cluster = server.cluster; cluster != nullptr) {
    sample_slot_rates(server);
    cluster->post([cluster, board = server.health, wall_ms] {
      board->note_places(places_of(view_cluster(cluster->membership(), cluster->now())), wall_ms);
    });
  }
  sample_latencies(server.clock.monotonic_us() / 1000);
  watch_deletions(wall_ms);
  for (const auto& [event, millis] : server.latency.take_stalls())
    logger().warn("{}", stall_text(event, millis));
  const HealthFacts facts = health_facts(server);
  for (const HealthEvent& event : server.health->note_problems(find_problems(facts), wall_ms)) {
    logger().log(event.level >= Severity::kNotice ? spdlog::level::info : spdlog::level::warn,
                 "health ({}): {}", severity_name(event.level), event.text);
  }
}

}  // namespace syntropy

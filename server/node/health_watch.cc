#include "server/node/health_watch.h"

#include <spdlog/spdlog.h>

#include "server/cluster/cluster.h"
#include "server/commands/cluster/cluster_view.h"
#include "server/commands/server/health_facts.h"
#include "server/config/config_store.h"
#include "server/services/health/health_board.h"
#include "server/services/stats/stats.h"
#include "storage/base/clock.h"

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

}  // namespace

void watch_health(const ServerContext& server) {
  const uint64_t wall_ms = server.clock.wall_ms();
  server.health->note_commands(server.stats.totals()[kCommandsProcessed],
                               server.clock.monotonic_us() / 1000);
  if (Cluster* const cluster = server.cluster; cluster != nullptr) {
    sample_slot_rates(server);
    cluster->post([cluster, board = server.health, wall_ms] {
      board->note_places(places_of(view_cluster(cluster->membership(), cluster->now())), wall_ms);
    });
  }
  const HealthFacts facts = health_facts(server);
  for (const HealthEvent& event : server.health->note_problems(find_problems(facts), wall_ms)) {
    spdlog::log(event.level >= Severity::kNotice ? spdlog::level::info : spdlog::level::warn,
                "health ({}): {}", severity_name(event.level), event.text);
  }
}

}  // namespace syntropy

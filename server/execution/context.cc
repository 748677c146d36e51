#include "server/execution/context.h"

#include <algorithm>

#include "server/cluster/cluster.h"
#include "server/config/config_store.h"
#include "server/services/access/access_control.h"
#include "server/services/clients/key_watch.h"
#include "server/services/follower.h"
#include "server/services/health/health_board.h"
#include "server/services/scripts/scripting.h"
#include "server/services/settings/settings_keeper.h"
#include "server/services/stats/traffic.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"
#include "server/services/upkeep/store_rewriter.h"
#include "storage/base/clock.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/keyspace.h"
#include "storage/upkeep/eviction.h"

namespace syntropy {
namespace {

// Narrows the terms to the slots in which this node may delete. False: it may not write at all.
bool admit_eviction(const ServerContext& server, EvictionTerms* terms) {
  if (server.follower != nullptr && server.follower->mode() != Follower::Mode::kNone) return false;
  if (server.pause.holds(terms->now_ms, true) || !server.engine.health().ok()) return false;
  if (server.keyspace.site().is_edge()) return false;  // it would delete the key at all sites
  if (server.cluster == nullptr) return true;
  const ClusterGate& gate = server.cluster->gate();
  const std::shared_ptr<const Routing> routing = gate.routing();
  if (routing == nullptr || routing->primary) return false;
  terms->routing_generation = routing->generation;
  const bool moves = !routing->given.empty() || !routing->held.empty();
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    const Routing::Node* const owner = routing->owner_of(slot);
    const bool leaves = moves && (routing->given.contains(slot) || routing->held.contains(slot));
    terms->slots[slot] = owner != nullptr && owner->id == routing->self && !leaves;
  }
  return gate.may_serve(server.clock.lease_ms(), terms->now_ms);
}

}  // namespace

std::function<bool(EvictionTerms*)> eviction_admission(const ServerContext& server) {
  return [&server](EvictionTerms* terms) { return admit_eviction(server, terms); };
}

std::shared_ptr<Evictor> make_evictor(Keyspace& keyspace, ConfigStore& config, Clock& clock,
                                      Durability& durability, LatencyMonitor& latency) {
  return std::make_shared<Evictor>(keyspace, config, clock, durability, latency);
}

std::shared_ptr<KeyWatch> make_key_watch(Keyspace& keyspace, PubSub& pubsub,
                                         ClientRegistry& clients) {
  return std::make_shared<KeyWatch>(keyspace, pubsub, clients);
}

std::shared_ptr<Scripting> make_scripting() { return std::make_shared<Scripting>(); }

std::shared_ptr<AccessControl> make_access_control(ConfigStore& config) {
  return std::make_shared<AccessControl>(config);
}

std::shared_ptr<SettingsKeeper> make_settings_keeper(ConfigStore& config, AccessControl& access,
                                                     ClientRegistry& clients, Clock& clock) {
  return std::make_shared<SettingsKeeper>(config, access, clients, clock);
}

std::shared_ptr<StoreRewriter> make_store_rewriter(Engine& engine, Clock& clock) {
  return std::make_shared<StoreRewriter>(engine, clock);
}

std::shared_ptr<DiskReserve> make_disk_reserve() { return std::make_shared<DiskReserve>(); }

std::shared_ptr<Traffic> make_traffic() { return std::make_shared<Traffic>(); }

std::shared_ptr<HealthBoard> make_health_board() { return std::make_shared<HealthBoard>(); }

void PauseState::pause(uint64_t now_ms, uint64_t until_ms, Mode mode) {
  std::lock_guard lock(mutex_);
  const bool in_force = until_ms_.load(std::memory_order_relaxed) > now_ms;
  const bool all = mode == Mode::kAll || (in_force && all_.load(std::memory_order_relaxed));
  // Strictness first: a reader between the two stores may wait too long, never too short.
  all_.store(all, std::memory_order_release);
  const uint64_t until =
      in_force ? std::max(until_ms, until_ms_.load(std::memory_order_relaxed)) : until_ms;
  until_ms_.store(until, std::memory_order_release);
}

void PauseState::unpause() {
  std::lock_guard lock(mutex_);
  until_ms_.store(0, std::memory_order_release);
  all_.store(false, std::memory_order_release);
}

bool PauseState::holds(uint64_t now_ms, bool is_write) const {
  if (is_write && failover_until_ms_.load(std::memory_order_acquire) > now_ms) return true;
  if (until_ms_.load(std::memory_order_acquire) <= now_ms) return false;
  return is_write || all_.load(std::memory_order_acquire);
}

uint32_t ServerContext::databases() const {
  return has_slots() ? static_cast<uint32_t>(config.current()->cluster.databases)
                     : keyspace.databases();
}

}  // namespace syntropy

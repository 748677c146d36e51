#include "server/node/store_upkeep.h"

#include "server/cluster/announce_disk.h"
#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/migration/redis_follower.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/background_pace.h"
#include "server/services/upkeep/evictor.h"
#include "server/system/logger.h"
#include "storage/engine/durability.h"
#include "storage/feed/feed_listing.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/upkeep/active_expiry.h"

namespace syntropy {
namespace {

constexpr uint64_t kExpireStep = 1000;      // keys per commit: the writers' lock is held that long
constexpr uint64_t kExpireSpanUs = 50'000;  // in one round of the timer

}  // namespace

StoreUpkeep::StoreUpkeep(ServerContext& server, Workers& workers, DiskKeeper& disk)
    : server_(server),
      workers_(workers),
      disk_(disk),
      sweeper_(server.keyspace),
      cache_sweeper_(server.keyspace),
      warmer_(server.keyspace) {}

bool StoreUpkeep::has_expiring_keys() const {
  for (uint32_t db = 0; db < server_.keyspace.databases(); ++db) {
    const auto number = static_cast<uint16_t>(db);
    if (server_.keyspace.expiring_count(number) != 0 ||
        server_.keyspace.fields().hashes(number).expiring != 0)
      return true;
  }
  return server_.keyspace.overrun_ms() != 0;
}

// One step after the other, so that other writers get the lock in between.
void StoreUpkeep::expire() {
  if (!server_.expires_actively) return;
  // A node that follows a redis-server deletes what that server deletes.
  if (const Follower* const follower = server_.follower;
      follower != nullptr && follower->mode() != Follower::Mode::kNone)
    return;
  // As in Redis, no key leaves the counts while clients are paused.
  if (server_.pause.holds(server_.clock.wall_ms(), /*is_write=*/true)) return;
  if (!server_.engine.health().ok() || expiring_.exchange(true)) return;
  workers_.post([this](ThreadStats& stats) {
    const uint64_t started_us = server_.clock.monotonic_us();
    uint64_t now_us = started_us;
    while (now_us - started_us < kExpireSpanUs) {
      Result<uint64_t> drained = expire_due(server_.keyspace, server_.clock.wall_ms(), kExpireStep);
      now_us = server_.clock.monotonic_us();
      if (drained.ok() && *drained > 0) server_.durability.note_write();
      if (!drained.ok() || *drained < kExpireStep) break;
      if (now_us - started_us >= kExpireSpanUs) stats.add(kExpiryCutShort);
    }
    stats.add(kExpiryMicros, now_us - started_us);
    server_.latency.record(kLatencyExpireCycle, now_us - started_us,
                           server_.clock.wall_ms() / 1000);
    expiring_.store(false);
  });
}

// One step of the sweep of dead parts, and one of the feeds' snapshots. True: either has more.
Result<bool> StoreUpkeep::step_sweeper_and_feeds() {
  // A pending spool may overwrite the dead parts.
  const bool sweeps = server_.keyspace.spools().pending_count() == 0 && sweeper_.has_work();
  const Result<bool> swept = sweeps ? sweeper_.step() : false;
  const bool lists = !server_.pause.holds(server_.clock.wall_ms(), /*is_write=*/true);
  const Result<bool> listed =
      lists ? list_feed_keys(server_.keyspace, server_.clock.wall_ms()) : false;
  const bool has_listed = listed.ok() && *listed;
  if (sweeps || has_listed) server_.durability.note_write();
  return has_listed ? true : swept;
}

// It takes a part of each round of the timer, or all of it while clients ask for little.
void StoreUpkeep::sweep_and_list() {
  constexpr uint64_t kFewOpsPerSecond = 1000;
  if (server_.keyspace.is_follower()) return;
  if (!sweeper_.has_work() && !server_.keyspace.feeds().has_feeds()) return;
  if (stopping_ || !server_.engine.health().ok() || sweeping_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    const uint64_t until_us = server_.clock.monotonic_us() + kExpireSpanUs;
    Result<bool> more = true;
    while (more.ok() && *more && server_.clock.monotonic_us() < until_us &&
           !server_.engine.is_behind())
      more = step_sweeper_and_feeds();
    sweeping_.store(false);
    const bool goes_on = more.ok() && *more && !server_.engine.is_behind();
    if (goes_on && server_.stats.rates().ops < kFewOpsPerSecond) sweep_and_list();
  });
}

// Each step is a job of its own, so that those of clients come in between.
void StoreUpkeep::apply_spools() {
  if (stopping_ || !SpoolApplier(server_.keyspace).has_work()) return;
  // A pending spool is tried even on a failed disk, so that the clients of its key get the error.
  if (!server_.engine.health().ok() && server_.keyspace.spools().pending_count() == 0) return;
  if (applying_spools_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    pace_spool_step(server_.keyspace);
    const bool had_failed = !server_.keyspace.spools().failure().ok();
    const Result<bool> more = SpoolApplier(server_.keyspace).step();
    if (!more.ok() && !had_failed)
      logger().error("a long write to a large value can't go on: {}", more.status().message());
    server_.durability.note_write();
    applying_spools_.store(false);
    if (more.ok()) apply_spools();
  });
}

void StoreUpkeep::sweep_cache() {
  if (stopping_ || sweeping_cache_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    (void)cache_sweeper_.sweep();  // a failed write-back degrades the engine, which is logged
    sweeping_cache_.store(false);
  });
}

// As apply_spools(), one step in each job.
void StoreUpkeep::warm_cache() {
  if (stopping_ || warming_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    const bool more = warmer_.step();
    warming_.store(false);
    if (more) warm_cache();
  });
}

// As apply_spools(), one step in each job.
void StoreUpkeep::tend_evictor() {
  if (stopping_ || evicting_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    const bool more = server_.evictor->tend(eviction_admission(server_));
    evicting_.store(false);
    if (more) tend_evictor();
  });
}

void StoreUpkeep::tend_disk() {
  if (disk_.measure(server_.config.current()->storage) && !resizing_ballast_.exchange(true)) {
    workers_.post([this](ThreadStats&) {
      disk_.resize_ballast();
      resizing_ballast_.store(false);
    });
  }
  if (Cluster* const cluster = server_.cluster) announce_disk(*cluster, server_.disk->is_full());
}

void StoreUpkeep::settle_purge() {
  if (!server_.engine.health().ok() || compacting_.exchange(true)) return;
  workers_.post([this](ThreadStats&) {
    const DiskKeeper::Progress progress = disk_.progress();
    Result<bool> flushed = server_.keyspace.settle_purge();
    if (!flushed.ok()) {
      logger().warn("purge: {}", flushed.status().message());
    } else if (*flushed || disk_.wants_compaction(progress)) {
      const Status compacted = disk_.compact(progress, &stopping_);
      if (!compacted.ok() && !stopping_) logger().warn("compaction: {}", compacted.message());
    }
    compacting_.store(false);
  });
}

}  // namespace syntropy

// TestServices: all that a ServerContext refers to, over an engine in memory and a clock that
// stands still.
//
// Thread safety: made and destroyed by one thread; otherwise that of the parts.
#pragma once

#include <cstddef>
#include <memory>

#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/services/clients/client.h"
#include "server/services/clients/pubsub.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/slowlog.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/snapshots.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/purge.h"
#include "tests/support/logged_memory_engine.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {

struct TestServices {
  static constexpr size_t kRowCacheBytes = size_t{1} << 20;
  static constexpr size_t kStatsSlots = 4;

  explicit TestServices(size_t row_cache_bytes = kRowCacheBytes);
  ~TestServices();
  TestServices(const TestServices&) = delete;
  TestServices& operator=(const TestServices&) = delete;

  LoggedMemoryEngine engine;
  ManualClock clock;
  PurgePolicy purge{PurgePolicy::Mode::kNever};
  std::unique_ptr<Keyspace> keyspace;
  ConfigStore config{Config()};
  ClientRegistry clients;
  PubSub pubsub;
  ServerStats stats;
  SlowLog slowlog;
  LatencyMonitor latency;
  PauseState pause;
  TempDir snapshots_dir;
  Snapshots snapshots;
  // Its background thread would heal the engine under test at a time of its own.
  MemoryEngine idle_engine;
  Durability durability;
  ServerContext context;
};

}  // namespace syntropy::testing

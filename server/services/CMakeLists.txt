# What commands and the dispatcher share beyond the rows.
syntropy_library(
  syntropy_services
  SOURCES
    client.cc
    context.cc
    descriptors.cc
    evictor.cc
    health_facts.cc
    interpreter_pool.cc
    key_watch.cc
    latency.cc
    latency_report.cc
    library_set.cc
    memory_keeper.cc
    memory_report.cc
    monitor.cc
    pubsub.cc
    redaction.cc
    replica_feed.cc
    script_attempt.cc
    script_cache.cc
    script_gate.cc
    slowlog.cc
    snapshots.cc
    stats.cc
    store_rewriter.cc
    tracking.cc
    version.cc
    waiters.cc
  LINK syntropy_system syntropy_keyspace syntropy_resp syntropy_lua syntropy_access fmt::fmt
       spdlog::spdlog syntropy_health
  PRECOMPILED precompiled_logging)
set_property(
  SOURCE version.cc
  APPEND
  PROPERTY COMPILE_DEFINITIONS SYNTROPY_VERSION="${PROJECT_VERSION}")
syntropy_lump(syntropy_services 8)

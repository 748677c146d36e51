# What commands and the dispatcher share beyond the rows.
syntropy_library(
  syntropy_services
  SOURCES
    clients/client.cc
    upkeep/background_pace.cc
    upkeep/descriptors.cc
    upkeep/evictor.cc
    scripts/interpreter_pool.cc
    clients/key_watch.cc
    stats/hot_keys.cc
    stats/latency.cc
    stats/latency_report.cc
    scripts/library_set.cc
    upkeep/memory_keeper.cc
    monitor.cc
    clients/pubsub.cc
    stats/redaction.cc
    replica_feed.cc
    scripts/script_attempt.cc
    scripts/script_cache.cc
    scripts/script_gate.cc
    settings/setting_rules.cc
    settings/settings_file.cc
    settings/settings_keeper.cc
    stats/slowlog.cc
    upkeep/snapshots.cc
    stats/stats.cc
    upkeep/store_rewriter.cc
    clients/tracking.cc
    version.cc
    clients/waiters.cc
    clients/transaction.cc
    clients/watch_list.cc
    upkeep/disk_keeper.cc
    upkeep/disk_reserve.cc
    upkeep/eviction_limit.cc
    settings/settings_upgrade.cc
    settings/start_settings.cc
  LINK syntropy_system syntropy_upkeep syntropy_protocol syntropy_lua syntropy_access fmt::fmt
       spdlog::spdlog syntropy_health syntropy_settings syntropy_types
  PRECOMPILED precompiled_logging)
set_property(
  SOURCE version.cc
  APPEND
  PROPERTY COMPILE_DEFINITIONS SYNTROPY_VERSION="${PROJECT_VERSION}")
syntropy_lump(syntropy_services 16)

syntropy_test(
  services_tests
  SOURCES
    settings_test.cc
    client_test.cc
    context_test.cc
    descriptors_test.cc
    latency_test.cc
    monitor_test.cc
    process_limits_test.cc
    process_stats_test.cc
    slowlog_test.cc
    snapshots_test.cc
    stats_test.cc
  LINK memory_engine syntropy_execution syntropy::jemalloc)

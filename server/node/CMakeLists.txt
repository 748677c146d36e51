# The node, put together.
syntropy_library(
  syntropy_node
  SOURCES
    certificates.cc
    cluster_secret.cc
          cluster_service.cc
    embedded/change_notifier.cc
    embedded/forwarded_calls.cc
    embedded/log_listener.cc
    embedded/peer_calls.cc
    embedded/session_pool.cc
    embedded/site_calls.cc
    embedded_node.cc embedded_streams.cc
    health_watch.cc
    log.cc
    peer_rows.cc
    server.cc
          server_access.cc
    site_bus.cc
    site_service.cc
    store_options.cc
    store_threads.cc
  LINK syntropy_sites syntropy_network syntropy_cluster syntropy_migration syntropy_trees
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_node 20)

# Public headers include each other as an installation has them: "syntropy/status.h".
target_include_directories(syntropy_node PUBLIC ${PROJECT_SOURCE_DIR}/server/public)

syntropy_executable(
  syntropyd
  SOURCES daemon.cc main.cc start_check.cc
  LINK syntropy_dashboard syntropy_node syntropy::jemalloc
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropyd 8)

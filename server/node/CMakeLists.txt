# The node, put together.
syntropy_library(
  syntropy_node
  SOURCES
    bus_guard.cc
    certificates.cc
    cluster_secret.cc
          cluster_service.cc
    embedded/change_notifier.cc
    embedded/fork_guard.cc
    embedded/forwarded_calls.cc
    embedded/log_listener.cc
    embedded/peer_calls.cc
    embedded/running_calls.cc
    embedded/session_pool.cc
    embedded/site_calls.cc
    embedded_node.cc embedded_streams.cc
    health_watch.cc
    log.cc
    peer_rows.cc
    server.cc
          server_access.cc
    settings_check.cc
    site_bus.cc
    site_service.cc
    store_options.cc
    store_threads.cc
    store_upkeep.cc
  LINK syntropy_sites syntropy_network syntropy_cluster syntropy_migration syntropy_trees
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_node 20)

# Public headers include each other as an installation has them: "syntropy/status.h".
target_include_directories(syntropy_node PUBLIC ${PROJECT_SOURCE_DIR}/server/public)

set(commit_source ${CMAKE_CURRENT_BINARY_DIR}/build_commit.cc)
add_custom_target(
  syntropy_find_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUTPUT=${commit_source} -P
          ${PROJECT_SOURCE_DIR}/tools/cmake/write_build_commit.cmake
  BYPRODUCTS ${commit_source}
  VERBATIM)
add_library(syntropy_build_commit STATIC ${commit_source})
add_dependencies(syntropy_build_commit syntropy_find_commit)

syntropy_executable(
  syntropyd
  SOURCES daemon.cc log_format.cc main.cc start_check.cc
  LINK syntropy_build_commit syntropy_machine syntropy_node_archiver syntropy_node syntropy::jemalloc
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropyd 8)

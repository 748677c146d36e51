# Clusters of whole nodes in virtual time.
syntropy_library(
  simulation
  SOURCES bank_clients.cc
          clients.cc
          clock_trouble.cc
          early_clients.cc
          excuses.cc
          expiring_keys.cc
          disk_trouble.cc
          faulty_transport.cc
          health_watch.cc
          inherited_values.cc
          ledger.cc
          liveness.cc
          long_writes.cc
          document_changes.cc
          document_clients.cc
          feed_clients.cc
          mix.cc
          network_trouble.cc
          observer.cc
          operator.cc
          process_trouble.cc
          recorded_writes.cc
          replica_reads.cc
          request_path.cc
          reshaping_clients.cc
          shard_watch.cc
          sim_node.cc
          stream_clients.cc
          troubles.cc
          virtual_work.cc
          world.cc
  LINK feed_copy syntropy_admission memory_engine memory_network syntropy_cluster syntropy_health syntropy_trees syntropy::xxhash)
syntropy_lump(simulation 16)

# A whole run links the server's commands, which the other users of `simulation` don't need.
add_subdirectory(machines)
add_subdirectory(relay)
syntropy_library(cluster_simulation SOURCES simulation.cc LINK simulation_relay machine_simulation)

syntropy_executable(simulate_cluster SOURCES simulate_cluster.cc LINK cluster_simulation syntropy::jemalloc)

syntropy_test(simulation_tests SOURCES simulation_test.cc
    ledger_test.cc LINK cluster_simulation syntropy::jemalloc TIMEOUT 600)
target_compile_definitions(simulation_tests PRIVATE SYNTROPY_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

# Nothing is wrong but the links.
syntropy_test(upkeep_tests SOURCES upkeep_test.cc LINK simulation)

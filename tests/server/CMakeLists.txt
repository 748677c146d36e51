syntropy_test(
  server_tests
  SOURCES
    execution/admission_test.cc
    dispatch/changes_test.cc
    dispatch/cluster_routing_test.cc
    dispatch/cold_read_test.cc
    node/embedded_node_test.cc
    node/embedded_commands_test.cc
    execution/execution_test.cc
    dispatch/failed_commit_test.cc
    cluster/health_log_test.cc
    dispatch/interleaving_test.cc
    network/io_balance_test.cc
    network/standstill_test.cc
    network/io_pool_test.cc
    network/io_thread_test.cc
    network/listener_test.cc
    dispatch/login_test.cc
    dispatch/long_request_test.cc
    services/login_throttle_test.cc
    dispatch/pubsub_test.cc
    dispatch/relay_test.cc
    dispatch/resumption_test.cc
    network/replica_wait_test.cc
    network/reply_sender_test.cc
    dispatch/sequential_model.cc
    dispatch/series_test.cc
    dispatch/session_test.cc
    dispatch/spool_model_test.cc
    dispatch/far_ahead_test.cc
    dispatch/spool_test.cc
    dispatch/stream_row_test.cc
    test_node.cc
    dispatch/transaction_test.cc
    network/turn_order_test.cc
    dispatch/waiting_clients_test.cc
    ../support/fake_cluster.cc
    ../support/test_services.cc
    commands/backup_session_test.cc
    execution/admit_test.cc
    execution/reply_gate_test.cc
    dispatch/locked_keys_test.cc
    commands/archive_model_test.cc
    commands/sorted_parts_model_test.cc
    dispatch/watched_write_test.cc
    node/health_watch_test.cc
    services/replica_feed_test.cc
  LINK memory_engine syntropy_backup syntropy_node syntropy::jemalloc)

syntropy_test(
  budget_tests SOURCES dispatch/budget_test.cc test_node.cc ../support/test_services.cc
  LINK memory_engine syntropy_dispatch)

syntropy_test(
  archive_tests SOURCES backup/node_source_test.cc ../support/test_services.cc
  LINK memory_engine syntropy_node_archiver syntropy_node syntropy::jemalloc)

syntropy_test(
  store_tests SOURCES node/disk_reserve_test.cc node/open_store_test.cc
  LINK memory_engine syntropy_node syntropy::jemalloc)

# They fork, so no thread of another test may run.
syntropy_test(fork_tests SOURCES node/embedded_fork_test.cc LINK syntropy_node)

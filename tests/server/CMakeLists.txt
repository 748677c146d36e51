syntropy_test(
  server_tests
  SOURCES
    admission_test.cc
    changes_test.cc
    cluster_routing_test.cc
    cold_read_test.cc
    embedded_node_test.cc
    execution_test.cc
    failed_commit_test.cc
    health_log_test.cc
    interleaving_test.cc
    io_balance_test.cc
    io_pool_test.cc
    io_thread_test.cc
    listener_test.cc
    login_test.cc
    login_throttle_test.cc
    pubsub_test.cc
    replica_wait_test.cc
    reply_sender_test.cc
    sequential_model.cc
    series_test.cc
    session_test.cc
    test_node.cc
    transaction_test.cc
    turn_order_test.cc
    waiting_clients_test.cc
    ../support/fake_cluster.cc
    ../support/test_services.cc
    backup_session_test.cc
  LINK syntropy_node syntropy::jemalloc)

# GCC has no macro that tells.
if(SYNTROPY_SANITIZE STREQUAL "undefined")
  target_compile_definitions(server_tests PRIVATE SYNTROPY_SANITIZE_UNDEFINED)
endif()

syntropy_test(
  cli_tests
  SOURCES
    cluster_plan_test.cc
    compare_options_test.cc
    comparison_test.cc
    endpoint_test.cc
    feed_order_test.cc
    key_repair_test.cc
    node_status_test.cc
    progress_test.cc
    row_comparison_test.cc
    side_options_test.cc
    store_check_test.cc
    tree_problems_test.cc
    ${PROJECT_SOURCE_DIR}/tests/server/cluster/trees/tree_node.cc
    backup_catalog_test.cc
    backup_formats_test.cc
    archive_copy_test.cc
    archive_order_test.cc
    change_tracker_test.cc
    repair_node.cc
    store_home_test.cc
    value_repair_test.cc
    value_repair_property_test.cc
    archived_rows_test.cc
    backup_replay_test.cc
  LINK memory_engine syntropy_follow syntropy::jemalloc)
syntropy_lump_apart(endpoint_test.cc)

# The binary itself, against nodes of its own.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
add_test(NAME cli_binary COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/cli_test.py)
set_tests_properties(
  cli_binary
  PROPERTIES
    LABELS e2e
    TIMEOUT ${SYNTROPY_TEST_TIMEOUT}
    ENVIRONMENT
    "SYNTROPY_E2E_SERVER=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/syntropyd;\
SYNTROPY_CLI=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/syntropy;PYTHONDONTWRITEBYTECODE=1")

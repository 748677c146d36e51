syntropy_test(
  commands_tests
  SOURCES
    command_fixture.cc
    acl_test.cc
    bitfield_test.cc
    bitmaps_test.cc
    bits_test.cc
    client_test.cc
    cluster_test.cc
    cluster_view_test.cc
    command_info_test.cc
    dump_test.cc
    expiry_test.cc
    feed_test.cc
    field_expiry_test.cc
    hashes_test.cc
    info_test.cc
    json_test.cc
    key_moves_test.cc
    keys_test.cc
    latency_test.cc
    lcs_test.cc
    lex_range_test.cc
    limits_test.cc
    ordered_values_test.cc
    replication_test.cc
    scan_test.cc
    sentinel_test.cc
    server_test.cc
    sets_test.cc
    slowlog_test.cc
    streams_test.cc
    strings_numeric_test.cc
    strings_partial_test.cc
    strings_test.cc
    syntax_test.cc
    table_test.cc
    unknown_command_test.cc
    ../../support/fake_cluster.cc
    ../../support/test_services.cc
  LINK feed_copy memory_engine syntropy_commands syntropy_services)
syntropy_lump_apart(client_test.cc cluster_view_test.cc)
syntropy_lump_apart(server_test.cc)

# The same tests under the other conditions of command_fixture.h, but for those that the arguments name.
function(syntropy_command_condition name)
  list(JOIN ARGN ":" left_out)
  add_test(NAME commands_tests.${name} COMMAND commands_tests --gtest_brief=1 --gtest_filter=-${left_out})
  set_tests_properties(commands_tests.${name} PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT}
                                                         ENVIRONMENT SYNTROPY_TEST_CONDITION=${name})
endfunction()

syntropy_command_condition(cold)
# With a listener, reads count as uses here, and SET fails if it can't tell whether its key is new.
syntropy_command_condition(listener KeysTest.ObjectIdletime* StringsNumericTest.DamagedCounter*)
# This one looks at the events of each command's own commit.
syntropy_command_condition(pipelined */FieldExpiry.AWriteBeforeTheTimer*)
# These name the databases 0 and 1 themselves, or run in a cluster, which has only database 0.
syntropy_command_condition(
  swapped
  ClusterTest.*
  InfoTest.KeyspaceLists*
  KeysTest.CopyChecks*
  KeysTest.ExpiredKeysAreGone*
  KeysTest.FlushdbEmpties*
  KeysTest.MoveChecks*
  KeysTest.MoveLeaves*
  KeysTest.Swapdb*
  ScanTest.DbsizeIsExact)

syntropy_test(
  snapshot_tests
  SOURCES cold_check_test.cc
          file_snapshot_test.cc
          false_snapshot_test.cc
          snapshot_member.cc
          snapshot_test.cc
  LINK memory_engine syntropy_cli syntropy_cluster syntropy_snapshot syntropy_types)

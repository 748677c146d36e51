syntropy_test(
  replication_tests
  SOURCES ack_tracker_test.cc
          comparison_test.cc
          follow_plan_test.cc
          foreign_rows_test.cc
          patch_test.cc
          proof_test.cc
          session_test.cc
          shard_checks.cc
          shard_simulation.cc
          shard_simulation_test.cc
          stream_test.cc
          tail_test.cc
    equal_rows_test.cc
  LINK memory_engine syntropy_feed syntropy_replication syntropy_types)
syntropy_lump_apart(follow_plan_test.cc)
syntropy_lump_apart(proof_test.cc session_test.cc shard_checks.cc)

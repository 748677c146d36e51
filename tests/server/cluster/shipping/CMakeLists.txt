syntropy_test(
  shipping_tests
  SOURCES cores_test.cc
          engine_store.cc
          follow_plan_test.cc
          message_test.cc
          rounds_test.cc
          scene_test.cc
          sim_member.cc
          sim_shard.cc
          simulation_test.cc
          whole_store_test.cc
          ../snapshot/snapshot_member.cc
  LINK memory_engine memory_network syntropy_cli syntropy_shipping syntropy_snapshot syntropy_types)

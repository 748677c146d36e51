syntropy_test(
  shipping_tests
  SOURCES cores_test.cc
          engine_store.cc
          follow_plan_test.cc
          message_test.cc
          scene_test.cc
          sim_member.cc
          sim_shard.cc
          simulation_test.cc
  LINK memory_engine memory_network syntropy_shipping)

syntropy_test(
  cluster_tests
  SOURCES
    clock_watch_test.cc
    redirect_test.cc
  LINK syntropy_routing)

syntropy_test(
  cluster_node_tests
  SOURCES
    own_address_test.cc
    state_store_test.cc
    write_fence_test.cc
  LINK memory_engine syntropy_cluster)

# Scenes of one node among a few others, in virtual time.
syntropy_test(
  cluster_scene_tests
  SOURCES
    cluster_node_test.cc
    faulty_disk_test.cc
    late_feed_test.cc
    long_write_test.cc
    catch_up_test.cc
    long_write_in_a_set_test.cc
    element_removal_test.cc
    majority_test.cc
    old_shard_test.cc
    promotion_clock_test.cc
    shard_roles_test.cc
    set_aside_test.cc
    slot_mover_test.cc
    replica_set_test.cc
    leader_test.cc
    small_shard_test.cc
    stalled_shard_test.cc
    given_slots_clock_test.cc
    forgotten_node_test.cc
    moved_node_test.cc
    forming_test.cc
  LINK simulation syntropy_services)

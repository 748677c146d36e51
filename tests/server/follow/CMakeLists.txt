syntropy_test(
  follow_tests SOURCES member_keyspace_test.cc member_model_test.cc member_node.cc ../dispatch/member_watch_test.cc ../test_node.cc
                       ../../support/test_services.cc ../cluster/shipping/keyspace_store_test.cc
  LINK memory_engine syntropy_cli syntropy_dispatch syntropy_shipping)

syntropy_test(
  script_tests
  SOURCES attempt_test.cc interpreter_test.cc pattern_cost_test.cc script_services_test.cc
          ../../test_node.cc ../../../support/test_services.cc
  LINK memory_engine syntropy_dispatch)

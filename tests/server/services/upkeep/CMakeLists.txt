syntropy_test(
  eviction_tests
  SOURCES evictor_test.cc key_uses_test.cc size_ledger_test.cc ../../test_node.cc
          ../../../support/test_services.cc
  LINK memory_engine syntropy_dispatch syntropy::jemalloc)

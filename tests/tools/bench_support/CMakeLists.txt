# The benchmarks' flags, workloads, statistics and tables. Measures nothing, and starts no server.
if(SYNTROPY_E2E_PYTHON) # some benchmarks import python3-redis
  add_test(NAME bench_support COMMAND ${SYNTROPY_E2E_PYTHON} -B
                                      ${CMAKE_CURRENT_SOURCE_DIR}/bench_support_test.py)
  set_tests_properties(bench_support PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT})
endif()

# The benchmarks' flags, workloads, statistics and tables. Measures nothing, and starts no server.
if(SYNTROPY_E2E_PYTHON) # some benchmarks import python3-redis
  add_test(NAME bench_support COMMAND ${SYNTROPY_E2E_PYTHON} -B
                                      ${CMAKE_CURRENT_SOURCE_DIR}/bench_support_test.py)
  set_tests_properties(bench_support PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT})
endif()

# The load generator, and the rows of tools/bench at a tiny scale. The runs wait until a server
# takes almost no processor time, which an instrumented one never does.
if(SYNTROPY_E2E_PYTHON AND TARGET syntropy_bench_load AND NOT SYNTROPY_SANITIZE
   AND NOT SYNTROPY_COVERAGE)
  add_test(NAME bench_modes COMMAND ${SYNTROPY_E2E_PYTHON} -B
                                    ${CMAKE_CURRENT_SOURCE_DIR}/modes_test.py)
  set_tests_properties(
    bench_modes PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT} PROCESSORS 2 LABELS heavy
                           ENVIRONMENT SYNTROPY_E2E_TOOLS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
endif()

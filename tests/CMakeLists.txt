# The tests, one folder per module. Each folder lists its programs with
#
#   syntropy_test(<name> SOURCES ... [LINK ...] [LABELS ...] [TIMEOUT <seconds>])
#   syntropy_fuzzer(<name>_fuzz SOURCES ... [LINK ...])
#
# The first is a GoogleTest program of which every case is a test of ctest. Its files are compiled in
# lumps; syntropy_lump_apart() is for those whose names clash with others. The second is a libFuzzer
# program with its seeds in tests/fuzz/corpus/<name>, built by the `fuzz` preset alone.

add_subdirectory(support)

if(SYNTROPY_BUILD_FUZZERS)
  add_custom_target(fuzzers)
  function(syntropy_fuzzer name)
    syntropy_executable(${name} ${ARGN})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
  endfunction()
  add_subdirectory(fuzz)
  return()
endif()

find_package(GTest 1.12 REQUIRED)
include(GoogleTest)

# Instrumented code runs several times slower; a test that hangs is still ended.
set(SYNTROPY_TEST_SLOWDOWN 1)
if(SYNTROPY_SANITIZE OR SYNTROPY_COVERAGE)
  set(SYNTROPY_TEST_SLOWDOWN 5)
endif()
math(EXPR SYNTROPY_TEST_TIMEOUT "120 * ${SYNTROPY_TEST_SLOWDOWN}")

# Tests spend their time in our libraries; their own code is optimized less and compiled sooner.
# There GCC's warnings that follow from its optimizer are often wrong.
add_library(syntropy_test_flags INTERFACE)
target_compile_options(syntropy_test_flags INTERFACE $<$<NOT:$<CONFIG:Debug>>:-Og>
                                                     $<$<BOOL:${SYNTROPY_COVERAGE}>:-O0>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  target_compile_options(
    syntropy_test_flags INTERFACE -Wno-array-bounds -Wno-maybe-uninitialized -Wno-restrict
                                  -Wno-stringop-overflow -Wno-stringop-overread)
endif()
# Most test programs hold all of RocksDB. Gold links one in half the time of the default linker.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=gold SYNTROPY_HAS_GOLD)
if(SYNTROPY_HAS_GOLD AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld")
  target_link_options(syntropy_test_flags INTERFACE $<$<CONFIG:Release>:-fuse-ld=gold>)
endif()
syntropy_precompiled(
  precompiled_tests
  HEADERS <gmock/gmock.h> <gtest/gtest.h>
  LINK GTest::gmock syntropy_test_flags)

function(syntropy_test name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "TIMEOUT" "SOURCES;LINK;LABELS")
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT ${SYNTROPY_TEST_TIMEOUT})
  endif()
  syntropy_executable(
    ${name}
    SOURCES ${ARG_SOURCES}
    LINK ${ARG_LINK} GTest::gmock GTest::gtest_main syntropy_test_flags
    PRECOMPILED precompiled_tests)
  syntropy_lump(${name} 24)
  gtest_discover_tests(
    ${name}
    TEST_PREFIX ${name}.
    NO_PRETTY_VALUES
    DISCOVERY_MODE PRE_TEST
    DISCOVERY_TIMEOUT 60
    PROPERTIES TIMEOUT "${ARG_TIMEOUT}" LABELS "${ARG_LABELS}")
endfunction()

# Sanitizer options for all tests, however ctest was started.
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES
                                       ${CMAKE_CURRENT_BINARY_DIR}/environment.cmake)
configure_file(environment.cmake.in environment.cmake @ONLY)

foreach(
  folder
  storage
  storage/base
  merkle
  membership
  rpc
  server
  server/protocol
  server/config
  server/cluster
  server/follow
  server/cluster/moves
  server/cluster/replication
  server/cluster/shipping
  server/cluster/snapshot
  server/cluster/trees
  server/services
  server/services/health
  server/services/scripts
  server/services/upkeep
  server/commands
  server/proxy
  server/migration
  server/admin
  tools/cli
  tools/simulate
  simulation
  sites
  model
  races
  e2e
  tools/bench_support
  fuzz
  lint
  planted
  package
  release)
  add_subdirectory(${folder})
endforeach()

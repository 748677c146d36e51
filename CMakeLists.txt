cmake_minimum_required(VERSION 4.4)
project(
  syntropy
  VERSION 2.0.0
  DESCRIPTION "A durable key-value store that speaks the Redis protocol"
  LANGUAGES CXX)

# In another project's build (FetchContent, add_subdirectory) there is the library and no more.
option(SYNTROPY_BUILD_PROGRAMS "Build the server and the tools" ${PROJECT_IS_TOP_LEVEL})
option(SYNTROPY_BUILD_TESTS "Build the tests (needs GoogleTest)" ${PROJECT_IS_TOP_LEVEL})
if(SYNTROPY_BUILD_TESTS AND NOT SYNTROPY_BUILD_PROGRAMS)
  message(FATAL_ERROR "The tests run the programs: SYNTROPY_BUILD_TESTS needs SYNTROPY_BUILD_PROGRAMS")
endif()
option(SYNTROPY_BUILD_C_LIBRARY "Build the shared library with the C API" ${PROJECT_IS_TOP_LEVEL})
option(SYNTROPY_INSTALL "Have 'cmake --install' install Syntropy" ${PROJECT_IS_TOP_LEVEL})
option(SYNTROPY_BUILD_FUZZERS "Build the libFuzzer targets instead of the tests (needs clang)" OFF)
option(SYNTROPY_COVERAGE "Count which lines and branches run (needs GCC)" OFF)
option(SYNTROPY_SHARED_ROCKSDB "Link RocksDB's shared library though there is an archive" OFF)
set(SYNTROPY_SANITIZE
    ""
    CACHE STRING "Sanitizer: address (with undefined behaviour) or thread; empty for none")

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/tools/cmake)
include(SyntropyTargets)
include(SyntropyDependencies)
include(SyntropyPrecompiled)

# One target per folder; each folder lists its sources itself.
foreach(
  folder
  storage/base
  storage/json
  storage/row
  storage/engine
  storage/log
  storage/migrate
  storage/keyspace
  storage/merge
  storage/upkeep
  storage/types
  storage/feed
  merkle
  membership
  rpc
  server/system
  server/protocol
  server/services/lua
  server/config
  server/services/access
  server/cluster/trees
  server/cluster/snapshot
  server/cluster/replication
  server/cluster/shipping
  server/cluster/moves
  server/cluster
  server/services/health
  server/services
  server/sites
  server/execution
  server/commands
  server/proxy
  server/migration
  server/dispatch
  server/network
  server/node)
  add_subdirectory(${folder})
endforeach()

include(SyntropyLibrary)
if(SYNTROPY_BUILD_C_LIBRARY AND NOT SYNTROPY_BUILD_FUZZERS)
  include(SyntropyCLibrary)
endif()
if(SYNTROPY_BUILD_PROGRAMS)
  foreach(folder server/admin server/admin/dashboard server/backup server/machine tools/simulate
                 tools/cli tools/bench_support)
    add_subdirectory(${folder})
  endforeach()
endif()
if(SYNTROPY_INSTALL)
  include(SyntropyInstall)
endif()
if(NOT PROJECT_IS_TOP_LEVEL)
  # What the other project doesn't link isn't built.
  set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

if(SYNTROPY_BUILD_TESTS OR SYNTROPY_BUILD_FUZZERS)
  enable_testing()
  add_subdirectory(tests)
endif()

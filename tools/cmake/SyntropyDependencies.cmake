# Finds what the project is built from. Minimum versions only, no paths: Debian 12 and newer, Ubuntu
# 24.04, Fedora. What an installed libsyntropy.a needs is found again by its users, so it stands in
# syntropy-config.cmake.in too.
#
# Targets for those whose packages differ between systems:
#   syntropy::rocksdb   RocksDB, shared where there is one
#   syntropy::xxhash    <xxhash.h>
#   syntropy::protobuf  the run time of the messages between nodes; their compiler is SYNTROPY_PROTOC
#   syntropy::lz4       <lz4.h>
#   syntropy::lzf       <lzf.h>
#   syntropy::zstd      <zstd.h>
#   syntropy::json_libraries   simdjson, RE2 and libcbor
#   syntropy::lua       Lua 5.1, with the modules CJSON and BitOp
#   syntropy::jemalloc  the allocator of our programs; empty under a sanitizer, which brings its own,
#                       and without the programs

# The targets of another project that link the library see what it is linked with.
if(NOT PROJECT_IS_TOP_LEVEL)
  set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)
  set(SYNTROPY_IMPORTED_SCOPE GLOBAL)
endif()

# find_dependency() takes from the package in search whether to insist.
set(CMAKE_FIND_PACKAGE_NAME syntropy)
set(syntropy_FIND_REQUIRED TRUE)
include(${CMAKE_CURRENT_LIST_DIR}/SyntropyFindParts.cmake)
unset(CMAKE_FIND_PACKAGE_NAME)
find_package(Boost 1.81 REQUIRED CONFIG)
find_program(SYNTROPY_PROTOC protoc REQUIRED)
if(SYNTROPY_BUILD_PROGRAMS)
  find_package(CLI11 REQUIRED)
  find_package(nlohmann_json REQUIRED)
  find_package(CURL 7.86 REQUIRED)
endif()

add_library(syntropy_jemalloc INTERFACE)
add_library(syntropy::jemalloc ALIAS syntropy_jemalloc)
if(SYNTROPY_BUILD_PROGRAMS AND NOT SYNTROPY_SANITIZE AND NOT SYNTROPY_BUILD_FUZZERS)
  pkg_check_modules(SYNTROPY_JEMALLOC REQUIRED IMPORTED_TARGET jemalloc>=5)
  target_link_libraries(syntropy_jemalloc INTERFACE PkgConfig::SYNTROPY_JEMALLOC)
endif()

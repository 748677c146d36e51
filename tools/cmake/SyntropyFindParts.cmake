# Finds the parts that libsyntropy.a is linked with. Used by our own build and, installed next to
# syntropy-config.cmake, by the build of every program that embeds a node.

include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(PkgConfig)
find_dependency(fmt 9)
find_dependency(spdlog 1.10)
find_dependency(OpenSSL 3)

# RocksDB calls only versions of one major number compatible, we ask for 7.8 or anything newer.
find_dependency(RocksDB)
if(RocksDB_VERSION VERSION_LESS 7.8)
  message(FATAL_ERROR "Syntropy needs RocksDB 7.8 or newer, found ${RocksDB_VERSION}")
endif()
if(NOT TARGET syntropy::rocksdb)
  add_library(syntropy::rocksdb INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  # The archive where there is one: its thread-local counters, touched by every comparison of keys,
  # cost a call each in the shared library (8% of a SET).
  if(TARGET RocksDB::rocksdb AND NOT SYNTROPY_SHARED_ROCKSDB)
    target_link_libraries(syntropy::rocksdb INTERFACE RocksDB::rocksdb)
  else()
    target_link_libraries(syntropy::rocksdb INTERFACE RocksDB::rocksdb-shared)
  endif()
endif()

pkg_check_modules(SYNTROPY_XXHASH REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE} libxxhash>=0.8)
if(NOT TARGET syntropy::xxhash)
  add_library(syntropy::xxhash INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  target_link_libraries(syntropy::xxhash INTERFACE PkgConfig::SYNTROPY_XXHASH)
endif()

# CMake's own module knows nothing of what newer versions are linked with. They bring a package of their
# own, and pkgconf 1.8 takes minutes to follow their dependencies. Debian's has only pkg-config's file.
if(NOT TARGET syntropy::protobuf)
  add_library(syntropy::protobuf INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  if(NOT TARGET protobuf::libprotobuf-lite)
    find_package(protobuf CONFIG QUIET)
  endif()
  if(protobuf_FOUND AND protobuf_VERSION VERSION_GREATER_EQUAL 3.21)
    target_link_libraries(syntropy::protobuf INTERFACE protobuf::libprotobuf-lite)
  else()
    pkg_check_modules(SYNTROPY_PROTOBUF REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE}
                      protobuf-lite>=3.21)
    target_link_libraries(syntropy::protobuf INTERFACE PkgConfig::SYNTROPY_PROTOBUF)
  endif()
endif()

pkg_check_modules(SYNTROPY_LUA REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE} lua5.1-cjson
                  lua5.1-bitop lua5.1)
if(NOT TARGET syntropy::lua)
  add_library(syntropy::lua INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  # server/services/lua/string_table.h needs the static libraries. Debian's can't be part of a shared library.
  set(syntropy_lua_archives "")
  foreach(name lua5.1-cjson lua5.1-bitop lua5.1)
    find_library(SYNTROPY_ARCHIVE_${name} lib${name}.a HINTS ${SYNTROPY_LUA_LIBRARY_DIRS})
    mark_as_advanced(SYNTROPY_ARCHIVE_${name})
    list(APPEND syntropy_lua_archives ${SYNTROPY_ARCHIVE_${name}})
  endforeach()
  if(syntropy_lua_archives MATCHES "NOTFOUND" OR CMAKE_POSITION_INDEPENDENT_CODE)
    message(WARNING "Syntropy uses the shared Lua library: scripts that hold thousands of long, "
                    "similar strings will be slow. See docs/internals/scripts.md.")
    target_link_libraries(syntropy::lua INTERFACE PkgConfig::SYNTROPY_LUA)
  else()
    target_include_directories(syntropy::lua INTERFACE ${SYNTROPY_LUA_INCLUDE_DIRS})
    target_link_libraries(syntropy::lua INTERFACE ${syntropy_lua_archives} m)
    target_link_options(syntropy::lua INTERFACE LINKER:--wrap=luaS_newlstr)
  endif()
endif()

# Zstandard's CMake package differs between systems.
find_path(SYNTROPY_ZSTD_INCLUDE_DIR zstd.h REQUIRED)
find_library(SYNTROPY_ZSTD_LIBRARY zstd REQUIRED)
mark_as_advanced(SYNTROPY_ZSTD_INCLUDE_DIR SYNTROPY_ZSTD_LIBRARY)
if(NOT TARGET syntropy::zstd)
  add_library(syntropy::zstd INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  target_include_directories(syntropy::zstd INTERFACE ${SYNTROPY_ZSTD_INCLUDE_DIR})
  target_link_libraries(syntropy::zstd INTERFACE ${SYNTROPY_ZSTD_LIBRARY})
endif()

pkg_check_modules(SYNTROPY_LZ4 REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE} liblz4>=1.9)
if(NOT TARGET syntropy::lz4)
  add_library(syntropy::lz4 INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  target_link_libraries(syntropy::lz4 INTERFACE PkgConfig::SYNTROPY_LZ4)
endif()

# Newer versions of RE2 bring a package of their own, for the reason given at protobuf.
if(NOT TARGET syntropy::json_libraries)
  add_library(syntropy::json_libraries INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  pkg_check_modules(SYNTROPY_JSON REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE} simdjson>=3
                    libcbor>=0.8)
  find_package(re2 CONFIG QUIET)
  set(syntropy_re2 re2::re2)
  if(NOT TARGET re2::re2)
    pkg_check_modules(SYNTROPY_RE2 REQUIRED IMPORTED_TARGET ${SYNTROPY_IMPORTED_SCOPE} re2)
    set(syntropy_re2 PkgConfig::SYNTROPY_RE2)
    # Its -pthread defines a macro, with which no precompiled header fits.
    set_property(TARGET PkgConfig::SYNTROPY_RE2 PROPERTY INTERFACE_COMPILE_OPTIONS "")
  endif()
  target_link_libraries(syntropy::json_libraries INTERFACE PkgConfig::SYNTROPY_JSON ${syntropy_re2})
endif()

# LibLZF has a pkg-config file on some systems only, and its header is not always in a folder.
find_path(SYNTROPY_LZF_INCLUDE_DIR lzf.h PATH_SUFFIXES liblzf REQUIRED)
find_library(SYNTROPY_LZF_LIBRARY lzf REQUIRED)
mark_as_advanced(SYNTROPY_LZF_INCLUDE_DIR SYNTROPY_LZF_LIBRARY)
if(NOT TARGET syntropy::lzf)
  add_library(syntropy::lzf INTERFACE IMPORTED ${SYNTROPY_IMPORTED_SCOPE})
  target_include_directories(syntropy::lzf INTERFACE ${SYNTROPY_LZF_INCLUDE_DIR})
  target_link_libraries(syntropy::lzf INTERFACE ${SYNTROPY_LZF_LIBRARY})
endif()

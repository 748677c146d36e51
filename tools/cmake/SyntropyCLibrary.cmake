# libsyntropy-c.so, which exports the C API (server/public/syntropy/c.h) and nothing else, and the target
# `wheel`, which packs it with the Python module into <build>/wheel.

add_library(syntropy-c SHARED ${PROJECT_SOURCE_DIR}/server/node/embedded/c_api.cc)
add_library(syntropy::c ALIAS syntropy-c)
set(syntropy_c_exports ${CMAKE_CURRENT_LIST_DIR}/syntropy-c.map)
set_target_properties(
  syntropy-c
  PROPERTIES SOVERSION 1
             LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib
             LINK_DEPENDS "${syntropy_c_exports};$<TARGET_FILE:libsyntropy>")
add_dependencies(syntropy-c libsyntropy)
target_include_directories(syntropy-c PRIVATE ${PROJECT_SOURCE_DIR}/server/public
                           INTERFACE $<BUILD_INTERFACE:${syntropy_headers}>)
# The archive is named as a file, because its target brings the archives of RocksDB and Lua. Those can't
# be a part of a shared library.
target_link_libraries(
  syntropy-c
  PRIVATE syntropy_flags $<TARGET_FILE:libsyntropy> Threads::Threads fmt::fmt spdlog::spdlog
          RocksDB::rocksdb-shared PkgConfig::SYNTROPY_LUA syntropy::xxhash syntropy::lzf syntropy::lz4
          syntropy::zstd syntropy::json_libraries syntropy::protobuf OpenSSL::SSL OpenSSL::Crypto)
# A process has one shared libstdc++, which may be older than our compiler. So the library has a copy that
# it doesn't export. RocksDB and the other shared libraries use the system's, for which they were built.
# libgcc stays shared, so that one unwinder carries exceptions between them and us. A sanitizer needs
# the shared libstdc++.
# The library is never unloaded, because it leaves a handler for exit() (server/node/embedded/fork_guard.h).
target_link_options(
  syntropy-c PRIVATE LINKER:--version-script=${syntropy_c_exports} LINKER:-z,nodelete
  "$<$<NOT:$<BOOL:${SYNTROPY_SANITIZE}>>:-static-libstdc++;LINKER:--no-undefined>")

set(syntropy_python ${PROJECT_SOURCE_DIR}/server/public/python)
set(syntropy_wheel ${PROJECT_BINARY_DIR}/wheel)
set(syntropy_wheel_info ${syntropy_wheel}/tree/syntropy-${PROJECT_VERSION}.dist-info)
if(NOT EXISTS ${syntropy_wheel_info})
  file(REMOVE_RECURSE ${syntropy_wheel}) # that of another version
endif()
configure_file(${syntropy_python}/METADATA.in ${syntropy_wheel_info}/METADATA @ONLY)
configure_file(${syntropy_python}/WHEEL.in ${syntropy_wheel_info}/WHEEL @ONLY)
find_program(SYNTROPY_PYTHON python3 HINTS /usr/bin)
add_custom_target(
  wheel
  COMMAND ${CMAKE_COMMAND} -E make_directory tree/syntropy
  COMMAND ${CMAKE_COMMAND} -E touch tree/syntropy/py.typed
  COMMAND ${CMAKE_COMMAND} -E copy ${syntropy_python}/syntropy/__init__.py
          ${syntropy_python}/syntropy/_interruptible.py ${syntropy_python}/syntropy/_library.py
          tree/syntropy
  COMMAND ${CMAKE_COMMAND} -E copy ${PROJECT_SOURCE_DIR}/LICENSE ${syntropy_wheel_info}
  COMMAND ${CMAKE_STRIP} -o tree/syntropy/libsyntropy-c.so $<TARGET_FILE:syntropy-c>
  COMMAND ${SYNTROPY_PYTHON} -m wheel pack tree
  WORKING_DIRECTORY ${syntropy_wheel}
  DEPENDS syntropy-c
  VERBATIM)

# Headers that are parsed once for all. They save time and nothing else: a file includes what it
# uses, and the debug preset, which builds without them (CMAKE_DISABLE_PRECOMPILE_HEADERS), notices
# when one doesn't. None is ours, or every file would depend on it.
#
#   syntropy_precompiled(<name> [HEADERS ...] [LINK ...])
#
# declares a set: the standard headers and HEADERS. The targets that use it need the options and
# definitions that LINK brings; GCC checks the definitions alone, and crashes at another -O.

function(syntropy_precompiled name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "" "HEADERS;LINK")
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE syntropy_flags ${ARG_LINK})
  target_precompile_headers(
    ${name}
    PRIVATE
    <algorithm>
    <array>
    <atomic>
    <cassert>
    <charconv>
    <chrono>
    <cmath>
    <condition_variable>
    <cstdint>
    <cstring>
    <deque>
    <functional>
    <map>
    <memory>
    <mutex>
    <optional>
    <set>
    <span>
    <string>
    <string_view>
    <thread>
    <unordered_map>
    <utility>
    <variant>
    <vector>
    ${ARG_HEADERS})
endfunction()

# Makes <target> use the set <name>, by default the common one.
function(syntropy_use_precompiled target name)
  if(NOT name)
    set(name precompiled_common)
  endif()
  target_precompile_headers(${target} REUSE_FROM ${name})
  if(name STREQUAL "precompiled_hot")
    target_link_libraries(${target} PRIVATE syntropy_hot_flags)
  endif()
endfunction()

# Compiles the sources of <target> in lumps of at most <size> files, in their order. A third of a compiler's
# time goes into the headers and their templates, and a lump pays for these once. A lump of 5,000 lines
# takes about 1 GiB. The debug preset compiles each file by itself, like an editor.
function(syntropy_lump target size)
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  set(index 0)
  foreach(source IN LISTS sources)
    math(EXPR lump "${index} / ${size}")
    math(EXPR index "${index} + 1")
    set_property(SOURCE ${source} PROPERTY UNITY_GROUP ${lump})
  endforeach()
endfunction()

# After syntropy_lump(): takes the files out of their lumps, and makes one more lump of them. It is for
# files that have names which others have as well. A single file is compiled by itself.
function(syntropy_lump_apart first)
  set(lump "")
  if(ARGN)
    string(MAKE_C_IDENTIFIER ${first} lump)
  endif()
  set_property(SOURCE ${first} ${ARGN} PROPERTY UNITY_GROUP ${lump})
endfunction()

syntropy_precompiled(precompiled_common)
# For the folders that every command runs through. Their time goes into many small functions, which
# -O2 leaves as calls. At -O3 GCC takes members of aggregates for uninitialized that aren't.
add_library(syntropy_hot_flags INTERFACE)
target_compile_options(syntropy_hot_flags INTERFACE $<$<CONFIG:Release>:-O3>
                                                    $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
syntropy_precompiled(precompiled_hot LINK syntropy_hot_flags)
syntropy_precompiled(
  precompiled_logging
  HEADERS ${CMAKE_CURRENT_LIST_DIR}/precompiled_logging.h
  LINK fmt::fmt spdlog::spdlog)
if(SYNTROPY_BUILD_PROGRAMS)
  # Only for targets that use CLI11: each file pays seconds for its templates, even an empty one.
  syntropy_precompiled(
    precompiled_cli
    HEADERS <CLI/CLI.hpp>
    LINK CLI11::CLI11)
endif()

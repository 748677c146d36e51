# Fuzz targets. A build with SYNTROPY_BUILD_FUZZERS makes <name>_fuzz of each with libFuzzer; any
# other makes <name>_smoke, which runs the seeds and fixed mutations of them as a test of ctest.
# Seeds: corpus/<name>.

if(SYNTROPY_BUILD_FUZZERS)
  # With a precompiled header, clang 14 leaves out a template of fmt 9 that spdlog calls.
  set_target_properties(syntropy_access syntropy_sites PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
else()
  syntropy_library(fuzz_smoke_main SOURCES smoke_main.cc)
endif()

function(syntropy_fuzz_target name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "" "LINK")
  if(SYNTROPY_BUILD_FUZZERS)
    syntropy_fuzzer(${name}_fuzz SOURCES ${name}_fuzz.cc LINK ${ARG_LINK})
    return()
  endif()
  syntropy_executable(${name}_smoke SOURCES ${name}_fuzz.cc LINK fuzz_smoke_main ${ARG_LINK})
  add_test(NAME fuzz_smoke.${name} COMMAND ${name}_smoke
                                           ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(fuzz_smoke.${name} PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS fuzz)
endfunction()

syntropy_fuzz_target(resp_parser LINK syntropy_protocol)
syntropy_fuzz_target(split_inline LINK syntropy_protocol)
syntropy_fuzz_target(dump LINK syntropy_protocol)
syntropy_fuzz_target(rdb LINK syntropy_protocol)
syntropy_fuzz_target(function_dump LINK syntropy_lua)
syntropy_fuzz_target(lua_data LINK syntropy_lua)
syntropy_fuzz_target(lua_script LINK syntropy_lua)
syntropy_fuzz_target(row LINK syntropy_merge)
syntropy_fuzz_target(ordered LINK syntropy_keyspace)
syntropy_fuzz_target(stream_element LINK syntropy_row)
syntropy_fuzz_target(log_record LINK syntropy_keyspace)
syntropy_fuzz_target(log_segment LINK memory_engine)
syntropy_fuzz_target(backup_item LINK syntropy_log)
syntropy_fuzz_target(bundle LINK syntropy_merge)
syntropy_fuzz_target(facts LINK syntropy_membership)
syntropy_fuzz_target(config LINK syntropy_config)
syntropy_fuzz_target(acl LINK syntropy_access)
syntropy_fuzz_target(frame LINK syntropy_rpc)
syntropy_fuzz_target(link LINK syntropy_sites)
syntropy_fuzz_target(message LINK syntropy_rpc)
syntropy_fuzz_target(reconcile LINK syntropy_merkle)

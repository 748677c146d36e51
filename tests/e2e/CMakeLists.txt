# End-to-end tests: real processes, real clients. Each *_test.py is one test of ctest with the label
# e2e; it runs against SYNTROPY_E2E_SERVER. Exit code 77 means skipped (what it needs is not here).

function(syntropy_python_has_redis result candidate)
  execute_process(COMMAND ${candidate} -c "import redis" RESULT_VARIABLE code
                  OUTPUT_QUIET ERROR_QUIET)
  if(NOT code EQUAL 0)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

find_program(
  SYNTROPY_E2E_PYTHON python3
  DOC "A python3 that has the redis module (Debian: python3-redis)"
  VALIDATOR syntropy_python_has_redis
  HINTS /usr/bin)

set(SYNTROPY_E2E_SERVER ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/syntropyd
    CACHE FILEPATH "The server that the end-to-end tests start")

enable_language(C)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
add_executable(syntropy_hiredis_client hiredis_client.c)
target_link_libraries(syntropy_hiredis_client PRIVATE PkgConfig::HIREDIS)
target_compile_options(syntropy_hiredis_client PRIVATE -Wall -Wextra -Werror)
set_target_properties(syntropy_hiredis_client PROPERTIES C_STANDARD 23 C_EXTENSIONS ON)

add_executable(syntropy_crash_load crash_load.cc)
target_link_libraries(syntropy_crash_load PRIVATE syntropy_flags PkgConfig::HIREDIS Threads::Threads)

# Preloaded into servers: whose clock is to be wrong, whose power is to fail.
foreach(preloaded shifted_clock power_cut)
  add_library(syntropy_${preloaded} MODULE ${preloaded}.c)
  target_compile_options(syntropy_${preloaded} PRIVATE -Wall -Wextra -Werror)
  set_target_properties(
    syntropy_${preloaded}
    PROPERTIES C_STANDARD 23 C_EXTENSIONS ON PREFIX ""
               LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
endforeach()

if(NOT SYNTROPY_E2E_PYTHON)
  message(WARNING "no python3 with the redis module (python3-redis): no end-to-end tests")
  return()
endif()

# syntropy_e2e_test(<name> [TIMEOUT <seconds>] [LABELS ...]): runs <name>_test.py. Those that may take
# the longest start first, so that none is left over when the many short tests are done.
function(syntropy_e2e_test name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "TIMEOUT" "LABELS")
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * ${SYNTROPY_TEST_SLOWDOWN}")
  add_test(NAME e2e_${name} COMMAND ${SYNTROPY_E2E_PYTHON}
                                    ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(
    e2e_${name}
    PROPERTIES LABELS "e2e;${ARG_LABELS}"
               TIMEOUT ${ARG_TIMEOUT}
               COST ${ARG_TIMEOUT}
               SKIP_RETURN_CODE 77
               ENVIRONMENT
               "SYNTROPY_E2E_SERVER=${SYNTROPY_E2E_SERVER};\
SYNTROPY_E2E_TOOLS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};\
SYNTROPY_E2E_NODE=${CMAKE_CURRENT_BINARY_DIR}/node;\
SYNTROPY_E2E_SHIFTED_CLOCK=$<TARGET_FILE:syntropy_shifted_clock>;\
SYNTROPY_E2E_POWER_CUT=$<TARGET_FILE:syntropy_power_cut>;\
SYNTROPY_E2E_SANITIZER=${SYNTROPY_SANITIZE};\
PYTHONDONTWRITEBYTECODE=1")
endfunction()

syntropy_e2e_test(acl)
syntropy_e2e_test(acl_databases LABELS peers)
syntropy_e2e_test(secret_change)
syntropy_e2e_test(anomalies TIMEOUT 300)
syntropy_e2e_test(archive_cost)
syntropy_e2e_test(archive_failover TIMEOUT 300)
syntropy_e2e_test(backup TIMEOUT 300)
syntropy_e2e_test(backup_bucket TIMEOUT 300 LABELS peers)
syntropy_e2e_test(backup_formats)
syntropy_e2e_test(backup_health TIMEOUT 400)
syntropy_e2e_test(backup_replay TIMEOUT 300)
syntropy_e2e_test(backup_to TIMEOUT 400)
syntropy_e2e_test(budget TIMEOUT 400)
syntropy_e2e_test(user_text)
syntropy_e2e_test(certificates)
syntropy_e2e_test(backup_writers TIMEOUT 300)
syntropy_e2e_test(explain)
syntropy_e2e_test(faults TIMEOUT 400)
syntropy_e2e_test(first_member)
syntropy_e2e_test(json TIMEOUT 300)
syntropy_e2e_test(feed TIMEOUT 600)
syntropy_e2e_test(machines TIMEOUT 1500)
syntropy_e2e_test(forming TIMEOUT 300)
syntropy_e2e_test(follow TIMEOUT 400 LABELS peers)
syntropy_e2e_test(current LABELS peers)
syntropy_e2e_test(dashboard)
syntropy_e2e_test(life_cycle TIMEOUT 400)
syntropy_e2e_test(lone_member)
syntropy_e2e_test(names)
syntropy_e2e_test(readiness)
syntropy_e2e_test(recover TIMEOUT 300)
syntropy_e2e_test(replica_set TIMEOUT 400)
syntropy_e2e_test(replies TIMEOUT 300 LABELS peers)
syntropy_e2e_test(set_settings TIMEOUT 400)
syntropy_e2e_test(resumption TIMEOUT 400 LABELS soak)
syntropy_e2e_test(seeds TIMEOUT 300)
syntropy_e2e_test(set_clients TIMEOUT 400)
syntropy_e2e_test(set_port TIMEOUT 400)
syntropy_e2e_test(set_aside TIMEOUT 300)
syntropy_e2e_test(site_applications TIMEOUT 600)
syntropy_e2e_test(site_conflicts TIMEOUT 300)
syntropy_e2e_test(site_group TIMEOUT 400)
syntropy_e2e_test(sites TIMEOUT 900)
syntropy_e2e_test(small_shards TIMEOUT 300)
syntropy_e2e_test(waitaof)
syntropy_e2e_test(tls)
syntropy_e2e_test(administration)
syntropy_e2e_test(applications TIMEOUT 600)
syntropy_e2e_test(clients_hiredis)
syntropy_e2e_test(clients_node TIMEOUT 300)
syntropy_e2e_test(clients_python)
syntropy_e2e_test(clients_redis_tools)
syntropy_e2e_test(private_files)
syntropy_e2e_test(process)
syntropy_e2e_test(proxy TIMEOUT 300)
syntropy_e2e_test(pubsub)
syntropy_e2e_test(scripts)
syntropy_e2e_test(scripts_cluster TIMEOUT 300)
syntropy_e2e_test(scripts_differential)
syntropy_e2e_test(replicaof TIMEOUT 300)
syntropy_e2e_test(redis_cli_cluster TIMEOUT 300 LABELS heavy)
syntropy_e2e_test(upgrade_under_load TIMEOUT 900)
syntropy_e2e_test(memory)
syntropy_e2e_test(second_server)
syntropy_e2e_test(sentinel TIMEOUT 300)
syntropy_e2e_test(sentinel_addresses)
syntropy_e2e_test(slot_moves TIMEOUT 300)
syntropy_e2e_test(smart_clients TIMEOUT 300)
syntropy_e2e_test(cluster_command TIMEOUT 300)
syntropy_e2e_test(cluster_health TIMEOUT 300)
syntropy_e2e_test(cluster_upkeep TIMEOUT 300)
syntropy_e2e_test(anti_entropy TIMEOUT 240)
syntropy_e2e_test(patches TIMEOUT 240)
syntropy_e2e_test(cluster TIMEOUT 600)
syntropy_e2e_test(compare TIMEOUT 300)
syntropy_e2e_test(compare_rows TIMEOUT 300)
syntropy_e2e_test(corruption)
syntropy_e2e_test(crash TIMEOUT 900 LABELS soak)
syntropy_e2e_test(debian_index TIMEOUT 300)
syntropy_e2e_test(declared_commands TIMEOUT 300 LABELS heavy)
syntropy_e2e_test(differential TIMEOUT 300)
syntropy_e2e_test(disk_full TIMEOUT 400)
syntropy_e2e_test(cold_check)
syntropy_e2e_test(trees)
syntropy_e2e_test(dump_encodings)
syntropy_e2e_test(killed_long_writes TIMEOUT 1800 LABELS soak)
syntropy_e2e_test(long_write_failover TIMEOUT 600)
syntropy_e2e_test(large_values)
syntropy_e2e_test(rename_readers)
syntropy_e2e_test(long_rows TIMEOUT 600 LABELS soak)
syntropy_e2e_test(patch_chains TIMEOUT 600 LABELS soak)
syntropy_e2e_test(majority TIMEOUT 300)
syntropy_e2e_test(one_log TIMEOUT 600)
syntropy_e2e_test(ordered_types TIMEOUT 300)
syntropy_e2e_test(redis_replica TIMEOUT 300)
syntropy_e2e_test(streams TIMEOUT 300)
syntropy_e2e_test(waiting)
syntropy_e2e_test(watch_commands TIMEOUT 300 LABELS peers)
syntropy_e2e_test(watch_failover TIMEOUT 400)
syntropy_e2e_test(durability_always_sync)
syntropy_e2e_test(edge_cases)
syntropy_e2e_test(eviction)
syntropy_e2e_test(safe_settings TIMEOUT 300)
syntropy_e2e_test(field_expiry)
syntropy_e2e_test(lex_ranges)
syntropy_e2e_test(start)
syntropy_e2e_test(growth TIMEOUT 300)
syntropy_e2e_test(import TIMEOUT 300)
syntropy_e2e_test(moving TIMEOUT 300)
syntropy_e2e_test(partition TIMEOUT 600)
syntropy_e2e_test(protocol_attack TIMEOUT 300)
syntropy_e2e_test(repair TIMEOUT 300)
syntropy_e2e_test(tool_guards TIMEOUT 300)
syntropy_e2e_test(disk_space)
syntropy_e2e_test(salvage TIMEOUT 600)

# Skipped unless the servers of peers.txt are installed: tools/test --peers.
syntropy_e2e_test(extreme_numbers TIMEOUT 300 LABELS peers)
syntropy_e2e_test(peers_moving TIMEOUT 900 LABELS peers)
syntropy_e2e_test(peers_repair TIMEOUT 300 LABELS peers)

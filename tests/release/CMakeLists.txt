# What the release stored opens whole, and what was written against it goes on working.
if(COMMAND syntropy_e2e_test)
  syntropy_e2e_test(released_store)
  syntropy_e2e_test(released_types)
endif()

# More of it, if the checks that lie outside of the project are there: see check.py.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
if(SYNTROPY_SANITIZE)
  return() # the checks end themselves after three minutes
endif()

function(syntropy_release_check name file)
  add_test(NAME release.${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py
                                        ${file} ${ARGN})
  set_tests_properties(
    release.${name}
    PROPERTIES LABELS release
               TIMEOUT 600
               COST 600
               SKIP_RETURN_CODE 77
               RESOURCE_LOCK release
               ENVIRONMENT
               "SYN_SERVER=$<TARGET_FILE:syntropyd>;SYN_CLI=$<TARGET_FILE:syntropy>;\
PYTHONDONTWRITEBYTECODE=1")
endfunction()

set(allowed ${CMAKE_CURRENT_SOURCE_DIR}/allowed.txt)
syntropy_release_check(data check-data.py --allow ${allowed})
syntropy_release_check(surface check-surface --allow ${allowed})
syntropy_release_check(types check-types)
syntropy_release_check(replicated check-replicated)
syntropy_release_check(1.1 check-1.1)

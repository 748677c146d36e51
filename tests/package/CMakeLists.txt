# A stranger's program: installs into a temporary prefix, takes the example out of docs/embedding.md,
# builds it against the installed package and runs it.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
set(example ${CMAKE_CURRENT_BINARY_DIR}/example)

add_test(NAME package.install COMMAND ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR} --prefix
                                      ${prefix})
add_test(NAME package.server COMMAND ${prefix}/${CMAKE_INSTALL_BINDIR}/syntropyd --version)
add_test(NAME package.cli COMMAND ${prefix}/${CMAKE_INSTALL_BINDIR}/syntropy --version)
set_tests_properties(package.server package.cli PROPERTIES PASS_REGULAR_EXPRESSION
                                                           "${PROJECT_VERSION}")

add_test(NAME package.extract
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/extract.py
                 ${PROJECT_SOURCE_DIR}/docs/embedding.md ${example})
# The data of the last run would hide what a first run does.
add_test(NAME package.clean COMMAND ${CMAKE_COMMAND} -E rm -rf ${prefix} ${prefix}-programs
                                    ${example})
add_test(
  NAME package.example
  COMMAND
    ${CMAKE_CTEST_COMMAND} --build-and-test ${example} ${example}/build --build-generator
    ${CMAKE_GENERATOR} --build-options -DCMAKE_PREFIX_PATH=${prefix}
    -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE}
    -DCMAKE_DISABLE_FIND_PACKAGE_Boost=ON # our own business
    --test-command ${example}/build/embedded ${example}/data)

set_tests_properties(package.clean PROPERTIES FIXTURES_SETUP package_clean)
set_tests_properties(package.install package.extract PROPERTIES FIXTURES_REQUIRED package_clean
                                                                FIXTURES_SETUP package)
set_tests_properties(package.server package.cli package.example PROPERTIES FIXTURES_REQUIRED package)
set_tests_properties(
  package.clean package.install package.extract package.server package.cli package.example
  PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS package)

add_test(
  NAME package.longer_example
  COMMAND
    ${CMAKE_CTEST_COMMAND} --build-and-test ${PROJECT_SOURCE_DIR}/docs/examples/embedded
    ${example}/longer --build-generator ${CMAKE_GENERATOR} --build-options -DCMAKE_PREFIX_PATH=${prefix}
    -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE} --test-command
    ${example}/longer/embedded ${example}/longer/data)
set_tests_properties(package.longer_example PROPERTIES FIXTURES_REQUIRED package
                                                       TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS package)

# An edge inside a program, with the installed server as its hub.
add_test(
  NAME package.till
  COMMAND
    ${CMAKE_CTEST_COMMAND} --build-and-test ${PROJECT_SOURCE_DIR}/docs/examples/till ${example}/till
    --build-generator ${CMAKE_GENERATOR} --build-options -DCMAKE_PREFIX_PATH=${prefix}
    -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE} --test-command
    ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/till_test.py ${example}/till/till)
set(programs ${prefix}/${CMAKE_INSTALL_BINDIR})
set_tests_properties(
  package.till
  PROPERTIES FIXTURES_REQUIRED package TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS package
             ENVIRONMENT "SYNTROPY_E2E_SERVER=${programs}/syntropyd;SYNTROPY_E2E_TOOLS=${programs}")

# Programs in C and in Python. A sanitizer's library can't be loaded into Python.
if(TARGET syntropy-c AND NOT SYNTROPY_SANITIZE)
  add_custom_target(wheel_for_tests ALL)
  add_dependencies(wheel_for_tests wheel)
  add_test(NAME package.languages
           COMMAND ${SYNTROPY_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/languages_test.py ${prefix}
                   ${PROJECT_BINARY_DIR})
  set_tests_properties(
    package.languages
    PROPERTIES FIXTURES_REQUIRED package TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS package
               ENVIRONMENT "SYNTROPY_E2E_SERVER=${programs}/syntropyd;SYNTROPY_E2E_TOOLS=${programs}")
endif()

# The programs by themselves, for who has built no library.
add_test(NAME package.programs
         COMMAND ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR} --component programs --prefix
                 ${prefix}-programs)
set_tests_properties(
  package.programs
  PROPERTIES FIXTURES_REQUIRED package_clean LABELS package PASS_REGULAR_EXPRESSION "bin/syntropyd"
             FAIL_REGULAR_EXPRESSION "libsyntropy|node.h")

if(CMAKE_GENERATOR STREQUAL "Ninja" AND NOT SYNTROPY_SANITIZE)
  add_test(NAME package.subproject
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/subproject_test.py
                   ${PROJECT_BINARY_DIR})
  set_tests_properties(package.subproject PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT}
                                                     LABELS "package;heavy")
endif()

add_test(NAME package.help COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/help_test.py
                                   ${PROJECT_BINARY_DIR})
set_tests_properties(package.help PROPERTIES TIMEOUT ${SYNTROPY_TEST_TIMEOUT} LABELS package)

if(NOT SYNTROPY_SANITIZE)
  add_test(NAME package.debian
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/debian_test.py
                   ${PROJECT_BINARY_DIR})
  set_tests_properties(package.debian PROPERTIES TIMEOUT 900 COST 60 LABELS "package;soak;heavy"
                                                 SKIP_RETURN_CODE 77)
endif()

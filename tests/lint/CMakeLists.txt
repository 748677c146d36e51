# The rules of the tree (checks.py), and the tests that show that they bite.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
add_test(NAME lint.tree COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/lint.py)
add_test(NAME lint.rules COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
set_tests_properties(lint.tree lint.rules PROPERTIES TIMEOUT 60 LABELS lint)

# What clang-format, flake8, mypy and clang-tidy say of code that is newer than the release.
add_test(NAME lint.new_code_rules
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/new_code_test.py)
# Its clang-tidy, too, gets only the time that the other tests leave.
set_tests_properties(lint.new_code_rules PROPERTIES TIMEOUT 600 LABELS lint)
foreach(check format python types tidy analyzer)
  add_test(NAME lint.${check} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/new_code.py
                                      ${check} ${PROJECT_BINARY_DIR})
  set_tests_properties(lint.${check} PROPERTIES TIMEOUT 120 LABELS lint SKIP_RETURN_CODE 77)
endforeach()
# These start first, and take the time that the other tests leave.
set_tests_properties(lint.tidy PROPERTIES TIMEOUT 2700 COST 900)
set_tests_properties(lint.analyzer PROPERTIES TIMEOUT 5400 COST 900 LABELS "lint;heavy")

# The models of a shard's terms, members and logs, searched exhaustively by spin.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
add_test(NAME model.shard COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/shard_test.py)
set_tests_properties(model.shard PROPERTIES TIMEOUT 1800 LABELS "soak;heavy" SKIP_RETURN_CODE 77)

syntropy_test(
  race_tests
  SOURCES commit_races_test.cc
  LINK memory_engine syntropy_execution syntropy_commands)

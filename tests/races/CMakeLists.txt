syntropy_test(
  race_tests
  SOURCES commit_races_test.cc
  LINK syntropy_execution syntropy_commands)

syntropy_test(
  health_tests
  SOURCES cluster_problems_test.cc deletion_watch_test.cc problem_pages_test.cc problems_test.cc
          traffic_test.cc
  LINK syntropy_health)
target_compile_definitions(health_tests PRIVATE SYNTROPY_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

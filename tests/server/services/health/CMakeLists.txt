syntropy_test(
  health_tests
  SOURCES cluster_problems_test.cc deletion_watch_test.cc problems_test.cc traffic_test.cc
  LINK syntropy_health)

syntropy_test(
  health_tests
  SOURCES problems_test.cc traffic_test.cc
  LINK syntropy_health)

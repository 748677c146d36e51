syntropy_test(
  simulate_tests
  SOURCES chart_test.cc
          scale_study_test.cc
          time_wheel_test.cc
          lossy_network_test.cc
          reconciliation_study_test.cc
  LINK syntropy_simulate)

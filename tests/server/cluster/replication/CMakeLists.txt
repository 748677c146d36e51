syntropy_test(
  replication_tests
  SOURCES ack_tracker_test.cc tail_verdict_test.cc
  LINK syntropy_replication)

syntropy_test(
  proxy_tests
  SOURCES proxy_plan_test.cc reply_matcher_test.cc reply_scanner_test.cc
  LINK syntropy_proxy)

syntropy_test(
  admin_tests
  SOURCES operations_test.cc
  LINK syntropy_admin)

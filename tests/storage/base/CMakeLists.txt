syntropy_test(
  base_tests
  SOURCES coding_test.cc
          compare_short_test.cc
          hlc_test.cc
          job_threads_test.cc
          random_test.cc
          request_budget_test.cc
          sectioned_search_test.cc
          shell_quote_test.cc
          slot_ranges_test.cc
          slot_stamps_test.cc
          slot_test.cc
  LINK syntropy_storage_base)

syntropy_test(
  merkle_tests
  SOURCES census_test.cc
          field_test.cc
          memory_rows.cc
          reconcile_hostile_test.cc
          reconcile_limits_test.cc
          reconcile_message_test.cc
          reconcile_proof_test.cc
          reconcile_test.cc
          reply_packing_test.cc
          row_mark_test.cc
          sketch_test.cc
          tree_test.cc
  LINK syntropy_merkle)
syntropy_lump_apart(census_test.cc)

syntropy_test(
  trees_tests
  SOURCES blind_writes_test.cc
          commit_marks_test.cc
          compared_rows_test.cc
          frozen_tree_rows_test.cc
          logged_trees_test.cc
          member_trees_test.cc
          reconcile_conversation_test.cc
          row_trees_test.cc
          saved_trees_test.cc
          store_mender_test.cc
          tree_file_test.cc
          tree_journal_test.cc
          tree_node.cc
  LINK memory_engine syntropy_sites syntropy_trees syntropy_types)

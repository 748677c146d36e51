# The trees of a store, always ready.
syntropy_library(
  syntropy_trees
  SOURCES covered_rows.cc
          frozen_tree_rows.cc
          mend_leaf.cc
          reconcile_conversation.cc
          row_trees.cc
          row_trees_start.cc
          store_mender.cc
          tree_file.cc
          tree_journal.cc
          tree_rows.cc
          tree_verifier.cc
          unhashed_rows.cc
          value_exchange.cc
          slot_marks.cc
  LINK syntropy_system syntropy_merkle syntropy_upkeep fmt::fmt spdlog::spdlog syntropy::xxhash
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_trees 16)

# The trees of a store, always ready.
syntropy_library(
  syntropy_trees
  SOURCES cold_check.cc
          commit_marks.cc
          counted_sums.cc
          covered_rows.cc
          frozen_tree_rows.cc
          lost_bases.cc
          mend_index.cc
          mend_leaf.cc
          migrate/old_tree_file.cc
          pending_segments.cc
          reconcile_conversation.cc
          record_sums.cc
          row_trees.cc
          slot_marks.cc
          store_mender.cc
          tree_file.cc
          tree_journal.cc
          tree_rows.cc
          tree_verifier.cc
          value_exchange.cc
  LINK syntropy_system syntropy_merkle syntropy_upkeep fmt::fmt spdlog::spdlog syntropy::xxhash
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_trees 24)

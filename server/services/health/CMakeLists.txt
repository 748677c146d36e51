# What is wrong with a node, and what happened lately. No I/O.
syntropy_library(
  syntropy_health
  SOURCES cluster_problems.cc deletion_watch.cc health_board.cc info_fields.cc problems.cc
          lost_majority.cc site_problems.cc site_view.cc slot_rates.cc
          machine_problems.cc machine_view.cc
  LINK syntropy_routing fmt::fmt spdlog::spdlog
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_health 8)

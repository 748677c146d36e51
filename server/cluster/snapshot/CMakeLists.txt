# A follower gets its primary's records by comparison.
syntropy_library(
  syntropy_snapshot
  SOURCES copied_records.cc
          install_target.cc
          row_copy.cc
          snapshot_message.cc
          store_installer.cc
          store_snapshots.cc
          store_source.cc
          store_sweep.cc
  LINK syntropy_trees syntropy_merkle syntropy_system fmt::fmt spdlog::spdlog syntropy::xxhash)
syntropy_lump(syntropy_snapshot 16)

# The jobs that keep a keyspace in order.
syntropy_library(
  syntropy_upkeep
  SOURCES active_expiry.cc
          cache_sweeper.cc
          cache_warmer.cc
          dead_row_change.cc
          derived_records.cc
          discard.cc
          eviction.cc
          mending.cc
          part_sweeper.cc
          size_census.cc
  LINK syntropy_merge
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_upkeep 12)
target_compile_definitions(syntropy_upkeep PRIVATE XXH_INLINE_ALL)

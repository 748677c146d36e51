# Feeds of changes.
syntropy_library(
  syntropy_feed
  SOURCES feed_catalog.cc
          feed_listing.cc
          feed_recorder.cc
          key_change.cc
          key_comparison.cc
  LINK syntropy_types
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_feed 5)

syntropy_library(
  syntropy_merkle
  SOURCES census.cc
          field.cc
          reconcile_message.cc
          reconciler.cc
          reconciler_asking.cc
          reply_packing.cc
          responder.cc
          row_mark.cc
          sketch.cc
          slot_sums.cc
          tree.cc
          walk_plan.cc
  LINK syntropy_storage_base syntropy::lz4 syntropy::xxhash)
syntropy_lump(syntropy_merkle 12)

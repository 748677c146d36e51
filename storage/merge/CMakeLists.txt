# Brings the rows of other stores into a keyspace.
syntropy_library(
  syntropy_merge
  SOURCES purge_scan.cc
          row_merger.cc
          row_merger_parts.cc
          row_purger.cc
          stream_merge.cc
          copy_version.cc
          element_merger.cc
          value_image.cc
          value_merger.cc
          set_aside.cc
          moves/restamp.cc
          moves/unreported_flushes.cc
          sites/document_contests.cc
          sites/edge_scope.cc
          sites/history_conflicts.cc
          sites/late_writes.cc
          sites/site_merger.cc
          sites/site_rows.cc
          sites/unswept_parts.cc
  LINK syntropy_keyspace
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_merge 20)
target_compile_definitions(syntropy_merge PRIVATE XXH_INLINE_ALL)
target_link_libraries(syntropy_merge PRIVATE syntropy_json)

# Reads and stores the rows of slots that move.
syntropy_library(
  syntropy_moved_rows
  SOURCES moves/changed_positions.cc moves/incoming_rows.cc moves/outgoing_rows.cc
          moves/row_batch.cc
  LINK syntropy_merge)
syntropy_lump(syntropy_moved_rows 8)

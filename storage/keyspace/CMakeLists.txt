# Databases of keys, and the ticks that read and write them.
syntropy_library(
  syntropy_keyspace
  SOURCES commit/change_report.cc
          collection_writer.cc
          commit/commit_listener.cc
          commit/commit_view.cc
          commit/database_order.cc
          commit/derived_events.cc
          dead_space.cc
          field_expiry.cc
          format_gate.cc
          key_counts.cc
          cache/key_uses.cc
          keyspace.cc
          libraries.cc
          purge.cc
          store_home.cc
          large/order_index.cc
          large/order_node.cc
          overlay.cc
          large/part_check.cc
          large/part_directory.cc
          large/part_expiry.cc
          large/parts.cc
          cache/row_cache.cc
          cache/uncached_keys.cc
          commit/row_changes.cc
          shared_state.cc
          commit/size_changes.cc
          size_ledger.cc
          large/string_pieces.cc
          tick.cc
          commit/tick_commit.cc
          tick_expiry.cc
          tick_rows.cc
          tick_scan.cc
          tick_store.cc
          tick_write.cc
          version_clock.cc
          large/listing_batch.cc
          spool/element_sorter.cc
          spool/spool_applier.cc
          spool/spool_table.cc
          spool/spool_writer.cc
  LINK syntropy_log syntropy::xxhash
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_keyspace 12 keyspace.cc cache/row_cache.cc)

# Each command hashes several short keys. This saves a call into the shared library for each.
target_compile_definitions(syntropy_keyspace PRIVATE XXH_INLINE_ALL)

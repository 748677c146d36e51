syntropy_library(
  syntropy_keyspace
  SOURCES commit/change_report.cc
          collection_writer.cc
          commit/derived_events.cc
          ../upkeep/derived_records.cc
          ../upkeep/eviction.cc
          field_expiry.cc
          key_counts.cc
          cache/key_uses.cc
          keyspace.cc
          ../upkeep/discard.cc
          ../upkeep/mending.cc
          ../upkeep/active_expiry.cc
          ../upkeep/part_sweeper.cc
          libraries.cc
          ../merge/log_applier.cc
          large/order_index.cc
          large/order_node.cc
          overlay.cc
          large/part_check.cc
          large/part_directory.cc
          large/part_expiry.cc
          large/parts.cc
          purge.cc
          ../merge/purge_scan.cc
          cache/row_cache.cc
          commit/row_changes.cc
          ../merge/row_merger.cc
          ../merge/row_merger_parts.cc
          ../merge/row_merger_purge.cc
          shared_state.cc
          ../upkeep/size_census.cc
          commit/size_changes.cc
          size_ledger.cc
          ../merge/stream_merge.cc
          large/string_pieces.cc
          tick.cc
          commit/tick_commit.cc
          tick_expiry.cc
          tick_rows.cc
          tick_scan.cc
          tick_store.cc
          tick_write.cc
          version_clock.cc
          format_gate.cc
          ../merge/copy_version.cc
          ../merge/element_merger.cc
          store_home.cc
          ../merge/value_image.cc
          ../merge/value_merger.cc
          commit/commit_listener.cc
          commit/commit_view.cc
  LINK syntropy_log syntropy::xxhash
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_keyspace 12 ../upkeep/derived_records.cc keyspace.cc ../upkeep/active_expiry.cc cache/row_cache.cc)

# Each command hashes several short keys. This saves a call into the shared library for each.
target_compile_definitions(syntropy_keyspace PRIVATE XXH_INLINE_ALL)

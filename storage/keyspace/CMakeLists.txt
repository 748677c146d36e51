syntropy_library(
  syntropy_keyspace
  SOURCES change_report.cc
          collection_writer.cc
          derived_events.cc
          derived_records.cc
          eviction.cc
          field_expiry.cc
          key_counts.cc
          key_uses.cc
          keyspace.cc
          keyspace_discard.cc
          keyspace_mending.cc
          keyspace_overrun.cc
          keyspace_parts.cc
          libraries.cc
          log_applier.cc
          order_index.cc
          order_node.cc
          overlay.cc
          part_check.cc
          part_directory.cc
          part_expiry.cc
          parts.cc
          purge.cc
          purge_scan.cc
          row_cache.cc
          row_changes.cc
          row_merger.cc
          row_merger_parts.cc
          row_merger_purge.cc
          shared_state.cc
          size_census.cc
          size_changes.cc
          size_ledger.cc
          stream_merge.cc
          string_pieces.cc
          tick.cc
          tick_commit.cc
          tick_expiry.cc
          tick_rows.cc
          tick_scan.cc
          tick_store.cc
          tick_write.cc
          version_clock.cc
          format_gate.cc
          copy_version.cc
          element_merger.cc
          store_home.cc
          value_image.cc
          value_merger.cc
  LINK syntropy_log syntropy::xxhash
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_keyspace 12 derived_records.cc keyspace.cc keyspace_overrun.cc row_cache.cc)

# Each command hashes several short keys. This saves a call into the shared library for each.
target_compile_definitions(syntropy_keyspace PRIVATE XXH_INLINE_ALL)

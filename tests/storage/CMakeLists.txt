syntropy_test(
  storage_tests
  SOURCES keyspace/clock_records_test.cc
          types/collection_model_test.cc
          merge/collection_nodes_test.cc
          row/collection_test.cc
          row/counter_test.cc
          engine/deferred_deletion_test.cc
          engine/descriptor_pool_test.cc
          engine/durability_test.cc
          engine/engine_test.cc
          keyspace/keyspace_model_test.cc
          row/life_test.cc
          log/lineage_test.cc
          log/log_record_test.cc
          engine/memory_divider_test.cc
          row/merge_test.cc
          merge/merge_rows_test.cc
          types/ordered_test.cc
          keyspace/parts_test.cc
          keyspace/purge_model_test.cc
          merge/purge_watermark_test.cc
          merge/purge_rows_test.cc
          merge/purge_scan_test.cc
          keyspace/purge_test.cc
          log/site_log_test.cc
          log/writer_role_test.cc
          migrate/store_migration_test.cc
          keyspace/version_clock_test.cc
          engine/rocks_compaction_test.cc
          engine/rocks_damage_test.cc
          engine/rocks_fault_test.cc
          engine/rocks_file_system_test.cc
          engine/rocks_options_test.cc
          engine/rocks_power_test.cc
          engine/rocks_salvage_test.cc
          keyspace/row_cache_test.cc
          row/row_test.cc
          row/element_index_test.cc
          merge/stream_merge_test.cc
          keyspace/sync_order_test.cc
          engine/table_blocks_test.cc
          engine/wal_audit_test.cc
          ../support/fault_file_system.cc
          ../support/page_cache.cc
          keyspace/stored_limits_test.cc
          types/types_test.cc
          types/stream_trim_test.cc
    row/spool_records_test.cc
  LINK memory_engine syntropy_types)
syntropy_lump_apart(engine/engine_test.cc engine/rocks_power_test.cc keyspace/row_cache_test.cc
                    log/site_log_test.cc merge/merge_rows_test.cc merge/purge_rows_test.cc
                    merge/purge_scan_test.cc row/merge_test.cc)
syntropy_lump_apart(keyspace/clock_records_test.cc row/counter_test.cc types/collection_model_test.cc)
syntropy_lump_apart(merge/collection_nodes_test.cc merge/purge_watermark_test.cc)
syntropy_lump_apart(row/collection_test.cc)

syntropy_test(set_back_clock_tests SOURCES keyspace/set_back_clock_test.cc LINK memory_engine syntropy_upkeep)
syntropy_test(logged_engine_tests SOURCES engine/logged_engine_test.cc engine/splice_test.cc
                                          engine/value_patch_test.cc
                                          engine/logged_model_test.cc engine/patch_chain_test.cc
              LINK memory_engine)
syntropy_test(commit_log_tests SOURCES engine/commit_log_test.cc engine/commit_log_model_test.cc
                                       engine/commit_log_files_test.cc engine/old_log_test.cc
                                       ../support/fault_file_system.cc
              LINK memory_engine)
syntropy_test(commit_tests SOURCES keyspace/commit_listener_test.cc keyspace/ghost_rows_test.cc
                                   keyspace/cache_sets_test.cc keyspace/row_fetch_test.cc
                                   upkeep/part_sweeper_test.cc keyspace/keyspace_lock_test.cc
                                   keyspace/dead_space_test.cc upkeep/cache_warmer_test.cc
                                   keyspace/derived_events_test.cc upkeep/cache_sweeper_test.cc
              LINK memory_engine syntropy_types syntropy_upkeep)
syntropy_test(cost_tests SOURCES keyspace/overlay_test.cc keyspace/page_read_ahead_test.cc types/costs_test.cc
                                 keyspace/space_costs_test.cc
              LINK memory_engine syntropy_types)
syntropy_test(in_place_tests SOURCES keyspace/in_place_model_test.cc keyspace/in_place_test.cc
                                     keyspace/partial_row_test.cc keyspace/row_prefetcher_test.cc
                                     keyspace/wide_rows_test.cc merge/element_patch_test.cc
              LINK memory_engine syntropy_types syntropy_merge)
add_subdirectory(own)

syntropy_test(
  storage_tests
  SOURCES clock_records_test.cc
          collection_model_test.cc
          collection_nodes_test.cc
          collection_test.cc
          counter_test.cc
          descriptor_pool_test.cc
          durability_test.cc
          engine_test.cc
          keyspace_model_test.cc
          life_test.cc
          lineage_test.cc
          log_record_test.cc
          memory_divider_test.cc
          memtable_list_test.cc
          merge_test.cc
          merge_rows_test.cc
          ordered_test.cc
          parts_test.cc
          purge_model_test.cc
          purge_replicas_test.cc
          purge_rows_test.cc
          purge_scan_test.cc
          purge_test.cc
          replication_log_test.cc
          rocks_batch_test.cc
          rocks_compaction_test.cc
          rocks_crc32c_test.cc
          rocks_damage_test.cc
          rocks_fault_test.cc
          rocks_file_system_test.cc
          rocks_memtable_test.cc
          rocks_options_test.cc
          rocks_power_test.cc
          rocks_salvage_test.cc
          row_cache_test.cc
          row_test.cc
          stream_merge_test.cc
          sync_order_test.cc
          table_blocks_test.cc
          wal_audit_test.cc
          ../support/fault_file_system.cc
          ../support/page_cache.cc
          stored_limits_test.cc
  LINK syntropy_types syntropy_crc32c)
# They have names that others have as well.
set_source_files_properties(clock_records_test.cc collection_model_test.cc collection_nodes_test.cc collection_test.cc memtable_list_test.cc purge_replicas_test.cc purge_rows_test.cc purge_scan_test.cc
                            rocks_power_test.cc row_cache_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

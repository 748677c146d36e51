syntropy_library(
  syntropy_engine
  SOURCES descriptor_pool.cc
          durability.cc
          engine.cc
          lineage.cc
          memory_divider.cc
          private_files.cc
          logged/chain_writer.cc
          logged/commit_encoder.cc
          logged/dirty_iterator.cc
          logged/dirty_order.cc
          logged/dirty_set.cc
          logged/dirty_table.cc
          logged/dirty_value.cc
          wal/log_format.cc
          logged/log_replay.cc
          logged/logged_engine.cc
          wal/patch_chain.cc
          logged/purge_guard.cc
          logged/segment_keys.cc
          wal/value_patch.cc
          wal/write_ahead_log.cc
          logged/write_back.cc
          rocks/background_threads.cc
          rocks/deferred_deletion.cc
          rocks/page_cache_reads.cc
          rocks/rocks_block_cache.cc
          rocks/rocks_damage.cc
          rocks/rocks_engine.cc
          rocks/rocks_engine_damage.cc
          rocks/rocks_file_system.cc
          rocks/rocks_inspection.cc
          rocks/rocks_names.cc
          rocks/rocks_open.cc
          rocks/rocks_options.cc
          rocks/rocks_salvage.cc
          rocks/rocks_segment_files.cc
          rocks/rocks_setup.cc
          rocks/table_blocks.cc
          rocks/migrate/wal_audit.cc
          rocks/migrate/old_format.cc
  LINK syntropy_row syntropy::xxhash syntropy::lz4 syntropy::rocksdb Threads::Threads)
syntropy_lump(syntropy_engine 16)
syntropy_lump_apart(descriptor_pool.cc private_files.cc rocks/background_threads.cc
                    rocks/rocks_salvage.cc)

# Databases of keys, and the ticks that read and write them.
syntropy_library(
  syntropy_keyspace
  SOURCES # Every write runs through these. They fill the first lump, so their calls are inlined.
          tick.cc
          tick_write.cc
          tick_store.cc
          tick_rows.cc
          tick_expiry.cc
          overlay.cc
          collection_writer.cc
          large/spreading_rule.cc
          version_clock.cc
          key_counts.cc
          field_expiry.cc
          commit/tick_commit.cc
          commit/change_report.cc
          # The others.
          large/field_counts.cc
          large/listing_batch.cc
          large/order_index.cc
          large/order_node.cc
          large/page_read_ahead.cc
          large/part_check.cc
          large/part_directory.cc
          large/part_expiry.cc
          large/parts.cc
          large/string_pieces.cc
          cache/cache_sets.cc
          cache/ghost_rows.cc
          cache/key_uses.cc
          cache/row_cache.cc
          cache/row_fetch.cc
          cache/row_prefetcher.cc
          cache/uncached_keys.cc
          commit/archive_note.cc
          commit/change_record.cc
          commit/commit_listener.cc
          commit/commit_view.cc
          commit/database_order.cc
          commit/derived_events.cc
          commit/keyspace_lock.cc
          commit/row_changes.cc
          commit/row_logger.cc
          commit/row_patcher.cc
          commit/size_changes.cc
          feeds/feed_board.cc
          feeds/old_expiry_report.cc
          feeds/tick_feeds.cc
          follow/member_keyspace.cc
          follow/replay_watch.cc
          follow/replayed_changes.cc
          follow/replayed_sizes.cc
          keyspace.cc
          libraries.cc
          memo/score_ranks.cc
          partial_row.cc
          purge.cc
          shared_state.cc
          sites/history_writer.cc
          sites/site_state.cc
          size_ledger.cc
          space/database_slots.cc
          space/dead_space.cc
          space/dropped_keys.cc
          space/flushed_space.cc
          space/key_sampler.cc
          space/unsettled_purge.cc
          spool/element_sorter.cc
          spool/key_lock_check.cc
          spool/long_command.cc
          spool/spool_applier.cc
          spool/spool_table.cc
          spool/spool_writer.cc
          store_home.cc
          stored_state.cc
          tick_scan.cc
  LINK syntropy_migrate syntropy::xxhash
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_keyspace 13)
syntropy_lump_apart(keyspace.cc)
syntropy_lump_apart(cache/row_cache.cc)

# Each command hashes several short keys. This saves a call into the shared library for each.
target_compile_definitions(syntropy_keyspace PRIVATE XXH_INLINE_ALL)

syntropy_library(
  syntropy_keyspace
  SOURCES change_report.cc
          derived_records.cc
          key_counts.cc
          keyspace.cc
          keyspace_discard.cc
          keyspace_mending.cc
          keyspace_overrun.cc
          log_applier.cc
          overlay.cc
          purge.cc
          purge_scan.cc
          row_cache.cc
          row_changes.cc
          row_merger.cc
          row_merger_purge.cc
          shared_state.cc
          tick.cc
          tick_commit.cc
          tick_elements.cc
          tick_expiry.cc
          tick_rows.cc
          tick_scan.cc
          tick_store.cc
          tick_write.cc
          version_clock.cc
  LINK syntropy_log syntropy::xxhash)

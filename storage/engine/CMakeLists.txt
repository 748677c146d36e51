syntropy_library(
  syntropy_engine
  SOURCES descriptor_pool.cc
          durability.cc
          memory_divider.cc
          memory_engine.cc
          memtable_list.cc
          page_cache_reads.cc
          rocks_batch.cc
          rocks_block_cache.cc
          rocks_damage.cc
          rocks_engine.cc
          rocks_engine_damage.cc
          rocks_file_system.cc
          rocks_inspection.cc
          rocks_memtable.cc
          rocks_names.cc
          rocks_open.cc
          rocks_options.cc
          rocks_salvage.cc
          rocks_setup.cc
          table_blocks.cc
          wal_audit.cc
  LINK syntropy_row syntropy::xxhash syntropy::rocksdb Threads::Threads)

# Programs that link this compute the checksums of RocksDB's log faster. It changes a function of RocksDB
# for the whole program, so the library leaves it to those who embed a node.
if(SYNTROPY_BUILD_PROGRAMS)
  add_library(syntropy_crc32c OBJECT rocks_crc32c.cc)
  target_link_libraries(syntropy_crc32c PUBLIC syntropy_flags PkgConfig::SYNTROPY_ISAL)
  target_link_options(syntropy_crc32c INTERFACE LINKER:--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm)
endif()
syntropy_lump(syntropy_engine 8 descriptor_pool.cc rocks_memtable.cc rocks_salvage.cc)

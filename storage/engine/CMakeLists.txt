syntropy_library(
  syntropy_engine
  SOURCES descriptor_pool.cc
          durability.cc
          memory_divider.cc
          rocks/memtable/memtable_list.cc
          rocks/page_cache_reads.cc
          rocks/rocks_batch.cc
          rocks/rocks_block_cache.cc
          rocks/rocks_damage.cc
          rocks/rocks_engine.cc
          rocks/rocks_engine_damage.cc
          rocks/rocks_file_system.cc
          rocks/rocks_inspection.cc
          rocks/memtable/rocks_memtable.cc
          rocks/rocks_names.cc
          rocks/rocks_open.cc
          rocks/rocks_options.cc
          rocks/rocks_salvage.cc
          rocks/rocks_setup.cc
          rocks/table_blocks.cc
          rocks/wal_audit.cc
  LINK syntropy_row syntropy::xxhash syntropy::rocksdb Threads::Threads)

# Programs that link this compute the checksums of RocksDB's log faster. It changes a function of RocksDB
# for the whole program, so the library leaves it to those who embed a node.
if(SYNTROPY_BUILD_PROGRAMS)
  add_library(syntropy_crc32c OBJECT rocks/rocks_crc32c.cc)
  target_link_libraries(syntropy_crc32c PUBLIC syntropy_flags PkgConfig::SYNTROPY_ISAL)
  target_link_options(syntropy_crc32c INTERFACE LINKER:--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm)
endif()
syntropy_lump(syntropy_engine 8 descriptor_pool.cc rocks/memtable/rocks_memtable.cc rocks/rocks_salvage.cc)

#include "storage/engine/rocks/rocks_setup.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>

#include <algorithm>
#include <map>
#include <utility>

#include "storage/engine/rocks/rocks_block_cache.h"
#include "storage/engine/rocks/rocks_file_system.h"
#include "storage/engine/rocks/rocks_versions.h"

namespace syntropy {
namespace {

// The filter of a table file of two million rows measures 4 MiB as one block. Two that fall on one
// shard of the cache push each other out, and each read of a row reads and checks a whole one anew:
// SETs of ten million rows had a tenth of their rate then. So indexes and filters are cut into
// blocks of this size, each found through one above them.
constexpr uint64_t kMetadataBlockBytes = uint64_t{16} << 10;

// Of a table file's entries: a run of so many of which nearly all are deletions, or so large a share of
// all, makes it worth a compaction. A busy queue deletes as many rows as it adds. If that were enough,
// each of its write-backs would rewrite the next level, with all other data there.
constexpr size_t kDeletionWindow = 16384;
constexpr size_t kWindowDeletions = kDeletionWindow / 8 * 7;
constexpr double kDeletedShare = 0.75;

// Flushed files that are compacted together, and what the next level holds at least, in such files:
// with half as many each row would be compacted more often. Larger compactions need more free space.
constexpr int kFirstLevelFiles = 8;

// A compaction reads so much at once: with a read for each block it takes twice the processor time.
// It fits into the processor's cache.
constexpr size_t kCompactionReadBytes = size_t{256} << 10;

rocksdb::BlockBasedTableOptions table_setup(const RocksOptions& options,
                                             std::shared_ptr<rocksdb::Cache> block_cache) {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  table.block_size = options.block_bytes;
  table.block_cache = std::move(block_cache);
  // Memory stays bounded: indexes and filters live in the cache, and go after data does.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = options.bloom_bits_per_key > 0;
  table.metadata_block_size = kMetadataBlockBytes;
  table.pin_top_level_index_and_filter = true;
  // Most reads are of single rows.
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  table.whole_key_filtering = true;
  table.optimize_filters_for_memory = true;
  if (options.bloom_bits_per_key > 0) {
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(options.bloom_bits_per_key));
  }
  return table;
}

Result<rocksdb::CompressionType> compression_type(const std::string& name) {
  static const std::map<std::string, rocksdb::CompressionType> kTypes = {
      {"none", rocksdb::kNoCompression},
      {"snappy", rocksdb::kSnappyCompression},
      {"zlib", rocksdb::kZlibCompression},
      {"lz4", rocksdb::kLZ4Compression},
      {"zstd", rocksdb::kZSTD},
  };
  const rocksdb::CompressionType type = kTypes.at(name);
  const auto supported = rocksdb::GetSupportedCompressions();
  if (std::find(supported.begin(), supported.end(), type) == supported.end()) {
    return Status::invalid_argument("RocksDB was built without the compression '" + name + "'");
  }
  return type;
}

Status set_compression(const RocksOptions& options, rocksdb::Options* rocks) {
  const Result<rocksdb::CompressionType> type = compression_type(options.compression);
  if (!type.ok()) return type.status();
  rocks->compression = *type;
  // Files of the first level are merged soon: compressing them costs more than it saves.
  rocks->compression_per_level.assign(static_cast<size_t>(rocks->num_levels), *type);
  rocks->compression_per_level.front() = rocksdb::kNoCompression;
  if (!options.bottommost_compression.empty()) {
    const auto bottommost = compression_type(options.bottommost_compression);
    if (!bottommost.ok()) return bottommost.status();
    rocks->bottommost_compression = *bottommost;
  }
  return {};
}

}  // namespace

Result<rocksdb::Options> rocks_setup(const RocksOptions& options) {
  return rocks_setup(options, RocksBlockCache(options.block_cache_bytes).cache());
}

Result<rocksdb::Options> rocks_setup(const RocksOptions& options,
                                     std::shared_ptr<rocksdb::Cache> block_cache) {
  rocksdb::Options rocks;
  rocks.create_if_missing = true;
  rocks.paranoid_checks = true;
  rocks.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table_setup(options, std::move(block_cache))));

  // A write-back fills one memtable in the order of its keys, and waits for the flush.
  rocks.write_buffer_size = options.write_buffer_bytes;
  rocks.max_write_buffer_number = 2;
  // There is one writer; what makes room for several of them only costs.
  rocks.allow_concurrent_memtable_write = false;
  rocks.enable_write_thread_adaptive_yield = false;

  rocks.level_compaction_dynamic_level_bytes = true;
  rocks.level0_file_num_compaction_trigger = kFirstLevelFiles;
  // The last resort: RocksEngine::compaction_backlog() slows writers down long before.
  rocks.level0_slowdown_writes_trigger = 6 * kFirstLevelFiles;
  rocks.level0_stop_writes_trigger = 7 * kFirstLevelFiles;
  rocks.target_file_size_base = options.target_file_bytes;
  rocks.max_bytes_for_level_base =
      std::max(uint64_t{kFirstLevelFiles} * options.write_buffer_bytes, 4 * options.target_file_bytes);
  // A file most of which says what is gone is compacted soon: else what was purged takes its space
  // until something else is written there.
  rocks.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(kDeletionWindow, kWindowDeletions,
                                                    kDeletedShare));
  // One thread flushes, whatever the number of jobs: see RocksWatch.
  rocks.max_background_flushes = 1;
  rocks.max_background_compactions = std::max(1, static_cast<int>(options.max_background_jobs) - 1);
  rocks.bytes_per_sync = options.bytes_per_sync;
  rocks.compaction_readahead_size = kCompactionReadBytes;
  allow_compactions_to_skip_blocks(&rocks);
  rocks.max_open_files = -1;  // descriptors are another matter: storage/engine/descriptor_pool.h

  rocks.avoid_flush_during_shutdown = true;
  rocks.skip_stats_update_on_db_open = true;
  // Engine::recover() decides when to resume, RocksDB never by itself.
  rocks.max_bgerror_resume_count = 0;

  rocks.info_log_level = rocksdb::INFO_LEVEL;
  rocks.max_log_file_size = size_t{8} << 20;
  rocks.keep_log_file_num = 4;
  rocks.stats_dump_period_sec = 0;
  rocks.stats_persist_period_sec = 0;
  const Status status = set_compression(options, &rocks);
  if (!status.ok()) return status;
  return rocks;
}

rocksdb::ReadOptions iteration_options() {
  rocksdb::ReadOptions options;
  options.ignore_range_deletions = true;
  return options;
}

rocksdb::WriteOptions unlogged_write_options() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

Status from_rocks(const rocksdb::Status& status) {
  const auto code = [&] {
    switch (status.code()) {
      case rocksdb::Status::kOk:
        return StatusCode::kOk;
      case rocksdb::Status::kNotFound:
        return StatusCode::kNotFound;
      case rocksdb::Status::kCorruption:
        return StatusCode::kCorruption;
      case rocksdb::Status::kInvalidArgument:
      case rocksdb::Status::kNotSupported:
        return StatusCode::kInvalidArgument;
      case rocksdb::Status::kIncomplete:
        return StatusCode::kIncomplete;
      case rocksdb::Status::kIOError:
        return StatusCode::kIoError;
      default:
        return StatusCode::kUnavailable;
    }
  }();
  if (code == StatusCode::kOk) return {};
  const std::string text = status.ToString();
  const bool no_space = status.IsNoSpace() || text.find(no_space_text()) != std::string::npos;
  return {no_space ? StatusCode::kNoSpace : code, text};
}

}  // namespace syntropy

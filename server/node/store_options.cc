#include "server/node/store_options.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>

#include "server/system/logger.h"
#include "storage/migrate/store_migration.h"

namespace syntropy {
namespace {

std::string compression_name(Compression compression) {
  switch (compression) {
    case Compression::kNone:
      return "none";
    case Compression::kSnappy:
      return "snappy";
    case Compression::kLz4:
      return "lz4";
    case Compression::kZstd:
      break;
  }
  return "zstd";
}

// nullopt if the file system doesn't tell.
std::optional<uint64_t> free_bytes_in(const std::string& dir) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(dir, error);
  return error ? std::nullopt : std::optional<uint64_t>(space.available);
}

}  // namespace

SyncPolicy sync_policy(FsyncPolicy policy) {
  switch (policy) {
    case FsyncPolicy::kAlways:
      return SyncPolicy::kAlways;
    case FsyncPolicy::kEverySecond:
      return SyncPolicy::kEverySecond;
    case FsyncPolicy::kNever:
      break;
  }
  return SyncPolicy::kNever;
}

RocksOptions rocks_options(const StorageConfig& storage) {
  RocksOptions options;
  options.dir = storage.dir;
  const StoreMemory memory = storage.memory();
  options.block_cache_bytes = memory.block_cache;
  options.max_background_jobs = static_cast<uint32_t>(storage.max_background_jobs);
  options.compression = compression_name(storage.compression);
  options.bottommost_compression = compression_name(storage.effective_bottommost_compression());
  options.bloom_bits_per_key = storage.bloom_bits_per_key;
  options.block_bytes = storage.block_size;
  options.target_file_bytes = storage.target_file_size;
  options.bytes_per_sync = storage.bytes_per_sync;
  options.wal_recovery = storage.wal_recovery;
  return options;
}

uint64_t kept_log_bytes(const Config& config) {
  if (!config.cluster.has_peers() || config.cluster.is_witness) return 0;
  return config.kept_log_bytes(free_bytes_in(config.storage.dir));
}

uint64_t max_held_log_bytes(const Config& config) {
  constexpr uint64_t kMinBytes = uint64_t{64} << 20;
  constexpr uint64_t kMaxBytes = uint64_t{4} << 30;
  return std::clamp(free_bytes_in(config.storage.dir).value_or(UINT64_MAX) / 4, kMinBytes,
                    kMaxBytes);
}

void warn_of_old_fractions(Engine& engine) {
  const Result<bool> is_old = is_older_than_homes(engine);
  if (!is_old.ok() || !*is_old) return;
  logger().warn(
      "this store was written by a version that answered as Redis 7.0. If a script has used a "
      "number such as 3.3 as a key, field or member, it is stored as 3.2999999999999998, which "
      "that script now writes as 3.3. The changelog of 2.0 says how to find such keys");
}

}  // namespace syntropy

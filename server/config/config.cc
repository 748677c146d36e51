#include "server/config/config.h"

#include <algorithm>

namespace syntropy {

std::uint64_t MemoryLimit::resolve(std::uint64_t total_bytes) const {
  if (percent == 0) return bytes;
  // Divided first: total_bytes * percent may not fit.
  return total_bytes / 100 * percent + total_bytes % 100 * percent / 100;
}

int GeneralConfig::effective_io_threads(unsigned cores) const {
  return io_threads != 0 ? io_threads : static_cast<int>(std::clamp(cores, 1U, 128U));
}

std::uint64_t StorageConfig::effective_max_memory() const {
  constexpr std::uint64_t kLeast = 32 * kMiB;
  constexpr std::uint64_t kMost = 1024 * kGiB;
  const std::uint64_t limit = max_memory.resolve(memory_bytes);
  return std::clamp((limit != 0 ? limit : memory_bytes / 2) / memory_shares, kLeast, kMost);
}

StoreMemory StorageConfig::memory() const {
  const auto own_share = [this](const std::optional<std::uint64_t>& bytes) {
    return bytes ? std::optional(*bytes / memory_shares) : std::nullopt;
  };
  const std::optional<std::uint64_t> block_bytes = own_share(block_cache_size);
  const std::optional<std::uint64_t> row_bytes = own_share(row_cache_size);
  StoreMemory memory;
  if (block_bytes && max_memory == MemoryLimit{}) {
    const std::uint64_t beyond = *block_bytes - std::min(*block_bytes, 32 * kMiB);
    memory.block_cache = *block_bytes;
    memory.row_cache = row_bytes.value_or(*block_bytes);
    memory.write_buffer = write_buffer_size.value_or(std::clamp(beyond / 4, 4 * kMiB, 64 * kMiB));
    return memory;
  }
  const std::uint64_t all = effective_max_memory();
  // Small buffers make small table files, and each row is then compacted more often.
  const std::uint64_t share = std::max(all / 32, std::min(all / 12, 64 * kMiB));
  memory.write_buffer = write_buffer_size.value_or(std::clamp(share, 4 * kMiB, 512 * kMiB));
  const auto left_by = [](std::uint64_t whole, std::uint64_t part) {
    return whole - std::min(whole, part);
  };
  const std::uint64_t caches = left_by(all, 3 * memory.write_buffer);
  const std::uint64_t blocks =
      std::max({caches / 4, 8 * kMiB, row_bytes ? left_by(caches, *row_bytes) : std::uint64_t{0}});
  memory.block_cache = block_bytes.value_or(blocks);
  memory.row_cache = row_bytes.value_or(left_by(caches, memory.block_cache));
  memory.adapts = !block_bytes && !row_bytes;
  return memory;
}

std::uint64_t Config::stored_bytes_limit() const {
  std::uint64_t bytes = eviction.max_stored_bytes;
  if (bytes == 0 && eviction.policy != EvictionPolicy::kNone)
    bytes = storage.max_memory.resolve(storage.memory_bytes);
  // One share of a machine's memory is for a node that comes or goes, and has its rows only for a while.
  const std::uint64_t shares = std::max<std::uint64_t>(storage.memory_shares - 1, 1);
  return bytes / shares + (bytes % shares != 0 ? 1 : 0);
}

std::uint64_t Config::kept_log_bytes(std::optional<std::uint64_t> free_disk_bytes) const {
  const std::uint64_t bytes = replication.backlog_size;
  const bool is_default = bytes == ReplicationConfig().backlog_size;
  return is_default && free_disk_bytes ? std::min(bytes, *free_disk_bytes / 8) : bytes;
}

std::uint64_t Config::backlog_bytes() const {
  const std::uint64_t bytes = replication.backlog_size;
  const bool is_default = bytes == ReplicationConfig().backlog_size;
  return is_default ? std::min<std::uint64_t>(64 * kMiB, storage.effective_max_memory() / 8) : bytes;
}

int Config::effective_cluster_port() const {
  if (cluster.port != 0 || client_port() == 0) return cluster.port;
  return client_port() + kClusterPortDistance;
}

}  // namespace syntropy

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
  return std::clamp(limit != 0 ? limit : memory_bytes / 2, kLeast, kMost);
}

StoreMemory StorageConfig::memory() const {
  StoreMemory memory;
  if (block_cache_size && max_memory == MemoryLimit{}) {
    const std::uint64_t beyond = *block_cache_size - std::min(*block_cache_size, 32 * kMiB);
    memory.block_cache = *block_cache_size;
    memory.row_cache = row_cache_size.value_or(*block_cache_size);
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
  const std::uint64_t blocks = std::max(
      {caches / 4, 8 * kMiB, row_cache_size ? left_by(caches, *row_cache_size) : std::uint64_t{0}});
  memory.block_cache = block_cache_size.value_or(blocks);
  memory.row_cache = row_cache_size.value_or(left_by(caches, memory.block_cache));
  memory.adapts = !block_cache_size && !row_cache_size;
  return memory;
}

std::uint64_t Config::stored_bytes_limit() const {
  if (eviction.max_stored_bytes != 0) return eviction.max_stored_bytes;
  if (eviction.policy == EvictionPolicy::kNone) return 0;
  return storage.max_memory.resolve(storage.memory_bytes);
}

std::uint64_t Config::backlog_bytes() const {
  const std::uint64_t bytes = replication.backlog_size;
  const bool is_default = bytes == ReplicationConfig().backlog_size;
  return is_default ? std::min(bytes, storage.effective_max_memory() / 8) : bytes;
}

int Config::effective_cluster_port() const {
  if (cluster.port != 0 || client_port() == 0) return cluster.port;
  return client_port() + kClusterPortDistance;
}

}  // namespace syntropy

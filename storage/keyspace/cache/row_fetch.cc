#include "storage/keyspace/cache/row_fetch.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "storage/base/stop_point.h"

namespace syntropy {
namespace {

// The cache takes a row only if it was read after the miss.
struct CacheMiss {
  std::string_view row_key;
  uint64_t hash = 0;
  uint32_t generation = 0;

  void fill(RowCache& cache, std::string_view value) const {
    cache.fill(RowBlock::make(hash, row_key, value), generation);
  }
};

// Another site's batch names many rows, mostly cached ones. The waits for a group's memory overlap.
template <class Visit>
Status for_each_miss(RowCache& cache, std::span<const std::string> row_keys, const Visit& visit) {
  std::array<uint64_t, 32> hashes{};
  while (!row_keys.empty()) {
    const auto group = row_keys.first(std::min(hashes.size(), row_keys.size()));
    row_keys = row_keys.subspan(group.size());
    for (size_t i = 0; i < group.size(); ++i)
      hashes[i] = XXH3_64bits(group[i].data(), group[i].size());
    cache.prefetch(std::span(hashes).first(group.size()));
    for (size_t i = 0; i < group.size(); ++i) {
      const RowCache::Lookup cached = cache.lookup(hashes[i], group[i]);
      if (cached.row || cached.absent) continue;
      if (Status done = visit(CacheMiss{group[i], hashes[i], cached.generation}); !done.ok())
        return done;
    }
  }
  return {};
}

}  // namespace

Status fetch_rows(Engine& engine, std::span<const std::string> row_keys, RowCache& cache) {
  std::string value;
  return for_each_miss(cache, row_keys, [&](const CacheMiss& miss) {
    const Status read = engine.get(miss.row_key, ReadTier::kDisk, &value);
    if (!read.ok()) return read.is(StatusCode::kNotFound) ? Status() : read;
    pass_stop_point(StopPoint::kRowRead);
    miss.fill(cache, value);
    return Status();
  });
}

Status fetch_neighbours(Engine& engine, std::span<const std::string> row_keys, RowCache& cache) {
  std::vector<CacheMiss> misses;
  (void)for_each_miss(cache, row_keys, [&](const CacheMiss& miss) {
    misses.push_back(miss);
    return Status();
  });
  if (misses.empty()) return {};
  const std::unique_ptr<EngineIterator> stored =
      engine.iterate(row_keys.front(), row_keys.back() + '\0', nullptr);
  stored->seek(misses.front().row_key);
  pass_stop_point(StopPoint::kRowRead);
  for (const CacheMiss& miss : misses) {
    while (stored->valid() && stored->key() < miss.row_key) stored->next();
    if (stored->valid() && stored->key() == miss.row_key) miss.fill(cache, stored->value());
  }
  return stored->status();
}

}  // namespace syntropy

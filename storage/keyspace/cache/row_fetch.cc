#include "storage/keyspace/cache/row_fetch.h"

#include <xxhash.h>

#include <algorithm>
#include <array>

#include "storage/base/stop_point.h"
#include "storage/keyspace/memo/row_memo.h"

namespace syntropy {
namespace {

// The cache takes a row only if it was read after the miss.
Status fetch_row(Engine& engine, uint64_t hash, std::string_view row_key, RowCache& cache,
                 std::string* value) {
  const RowCache::Lookup cached = cache.lookup(hash, row_key);
  if (cached.row || cached.absent) return {};
  const Status read = engine.get(row_key, ReadTier::kDisk, value);
  if (!read.ok()) return read.is(StatusCode::kNotFound) ? Status() : read;
  pass_stop_point(StopPoint::kRowRead);
  cache.fill(make_block(hash, row_key, *value), cached.generation);
  return {};
}

}  // namespace

// Another site's batch names many rows, mostly cached ones. The waits for a group's memory overlap.
Status fetch_rows(Engine& engine, std::span<const std::string> row_keys, RowCache& cache) {
  std::array<uint64_t, 32> hashes{};
  std::string value;
  while (!row_keys.empty()) {
    const auto group = row_keys.first(std::min(hashes.size(), row_keys.size()));
    row_keys = row_keys.subspan(group.size());
    for (size_t i = 0; i < group.size(); ++i)
      hashes[i] = XXH3_64bits(group[i].data(), group[i].size());
    cache.prefetch(std::span(hashes).first(group.size()));
    for (size_t i = 0; i < group.size(); ++i) {
      if (Status read = fetch_row(engine, hashes[i], group[i], cache, &value); !read.ok())
        return read;
    }
  }
  return {};
}

}  // namespace syntropy

// Reads rows from the engine into the row cache, so that a tick finds them in memory. Rows that the cache
// has, or knows to be absent, are not read. The first error ends a call.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <span>
#include <string>

#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"

namespace syntropy {

Status fetch_rows(Engine& engine, std::span<const std::string> row_keys, RowCache& cache);

}  // namespace syntropy

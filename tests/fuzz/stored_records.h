// What the fuzz targets of the write-ahead log find in an engine.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "storage/engine/commit_log.h"
#include "storage/engine/engine.h"
#include "tests/fuzz/check.h"

namespace syntropy {

using StoredRecords = std::map<std::string, std::string>;

/// All records but the engine's own. A lookup of each must give what the iterator gives.
inline StoredRecords stored_records(Engine& engine) {
  StoredRecords records;
  std::string value;
  const std::unique_ptr<EngineIterator> at = engine.iterate({}, {}, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    SYNTROPY_CHECK(engine.get(at->key(), ReadTier::kDisk, &value).ok() && value == at->value());
    if (!is_engine_record(at->key())) records.emplace(at->key(), at->value());
  }
  SYNTROPY_CHECK(at->status().ok());
  return records;
}

}  // namespace syntropy

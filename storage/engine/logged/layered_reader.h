// LayeredReader: the reads of a LoggedEngine. Each one looks into the dirty set first, and then into the tables.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_set.h"

namespace syntropy {

class LayeredReader {
 public:
  /// Both outlive this, and its snapshots and iterators.
  LayeredReader(DirtySet& dirty, Engine& tables) : dirty_(dirty), tables_(tables) {}

  // As in Engine.
  Status get(std::string_view key, ReadTier tier, std::string* value);
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value);
  std::unique_ptr<EngineSnapshot> snapshot();
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot);
  /// As in CommitLog.
  Status read_dirty(uint64_t segment, uint32_t number, std::string* key,
                    std::optional<std::string>* value);

 private:
  DirtySet& dirty_;
  Engine& tables_;
};

}  // namespace syntropy

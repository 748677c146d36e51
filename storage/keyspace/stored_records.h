// Reading a node's local records (storage/row/local_keys.h) outside a tick.
//
// Thread safety: any thread.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "storage/engine/engine.h"

namespace syntropy {

/// The stored value; nullopt if there is none. Reads the disk. Errors are the engine's.
inline Result<std::optional<std::string>> read_record(Engine& engine, const std::string& key) {
  std::string value;
  const Status read = engine.get(key, ReadTier::kDisk, &value);
  if (read.ok()) return std::optional(std::move(value));
  if (read.is(StatusCode::kNotFound)) return std::optional<std::string>();
  return read;
}

/// The first key behind all keys with this prefix, whose last byte must not be 0xFF.
inline std::string end_of(std::string prefix) {
  prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

}  // namespace syntropy

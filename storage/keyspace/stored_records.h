// Reading the engine outside a tick: mostly a node's local records (storage/row/local_keys.h).
//
// Thread safety: any thread.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "storage/engine/engine.h"
#include "storage/row/local_records.h"

namespace syntropy {

/// The stored value; nullopt if there is none. Reads the disk. Errors are the engine's.
inline Result<std::optional<std::string>> read_record(Engine& engine, const std::string& key) {
  std::string value;
  const Status read = engine.get(key, ReadTier::kDisk, &value);
  if (read.ok()) return std::optional(std::move(value));
  if (read.is(StatusCode::kNotFound)) return std::optional<std::string>();
  return read;
}

/// A record that holds one number; 0 if there is none. kCorruption if it is ill-formed.
inline Result<uint64_t> read_number(Engine& engine, const std::string& key) {
  Result<std::optional<std::string>> value = read_record(engine, key);
  if (!value.ok()) return value.status();
  if (!*value) return uint64_t{0};
  return decode_u64(**value);
}

/// The first key behind all keys with this prefix, whose last byte must not be 0xFF.
inline std::string end_of(std::string prefix) {
  prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

/// Calls `take(key, value)` for all that is stored from `begin` on, before `end`, until it returns an error.
template <class Take>
Status walk_records(Engine& engine, const std::string& begin, const std::string& end,
                    const Take& take) {
  const std::unique_ptr<EngineIterator> at = engine.iterate(begin, end, nullptr);
  for (at->seek(begin); at->valid(); at->next()) {
    Status taken = take(at->key(), at->value());
    if (!taken.ok()) return taken;
  }
  return at->status();
}

}  // namespace syntropy

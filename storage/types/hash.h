// Hashes: what the commands on them do, whoever gives them: a client, a program around the node, a
// redis-server that this one follows. The key holds a hash or nothing (storage/types/collection_reader.h).
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

/// Sets fields, given as names and values in turn, and says how many are new. They don't expire any
/// more.
size_t set_fields(Tick& tick, uint16_t db, std::string_view key,
                  std::span<const std::string_view> pairs);

/// Sets a field that isn't there; false if it is.
bool add_field(Tick& tick, uint16_t db, std::string_view key, std::string_view field,
               std::string_view value);

/// Adds to the integer in a field, as a counter that merges; absent: 0. It still expires when it did.
///   kNotFound         the field holds no integer
///   kUnavailable      the sum needs more than 64 bits
Result<int64_t> increment_field(Tick& tick, uint16_t db, std::string_view key,
                                std::string_view field, int64_t delta);

}  // namespace syntropy

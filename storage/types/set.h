// Sets: what the commands on them do, as storage/types/hash.h says it for hashes.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

/// Adds members, and says how many are new.
size_t add_members(Tick& tick, uint16_t db, std::string_view key,
                   std::span<const std::string_view> members);

/// Removes elements of a hash or set, and says how many there were.
size_t remove_elements(Tick& tick, uint16_t db, std::string_view key, RowKind kind,
                       std::span<const std::string_view> names);

/// Writes a set of these members, whatever was at the key; without any the key is deleted.
void put_members(Tick& tick, uint16_t db, std::string_view key,
                 std::span<const std::string> members);

// Members of several sets, each once. An absent set is empty.

std::vector<std::string> intersection(std::span<const CollectionReader> sets);
/// How many members intersection() has. No more than `limit` are looked for; it isn't 0.
uint64_t intersection_size(std::span<const CollectionReader> sets, uint64_t limit);
std::vector<std::string> set_union(std::span<const CollectionReader> sets);
/// Those of the first one that no other has.
std::vector<std::string> difference(std::span<const CollectionReader> sets);

}  // namespace syntropy

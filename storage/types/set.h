// Sets: what the commands on them do, as storage/types/hash.h says it for hashes.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>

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

/// Gets a member, which is valid during the call.
using MemberVisitor = std::function<void(std::string_view member)>;

/// Removes `count` members of the set that `set` reads at the key, or all; each as likely as any other.
/// Shows them to `visit`.
void pop_members(Tick& tick, uint16_t db, std::string_view key, const CollectionReader& set,
                 uint64_t count, Random& random, const MemberVisitor& visit);

enum class SetOperation : uint8_t {
  kIntersection,
  kUnion,
  kDifference,  // the members of the first set that no other has
};
/// Shows each member of the result once. An absent set is empty.
void combine_sets(Tick& tick, SetOperation operation, std::span<const CollectionReader> sets,
                  const MemberVisitor& visit);
/// How many members their intersection has. No more than `limit` are looked for; it isn't 0.
uint64_t intersection_size(std::span<const CollectionReader> sets, uint64_t limit);

}  // namespace syntropy

// Unions, intersections and differences of sorted sets. A set counts as one whose scores are all 1.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/types/collection_reader.h"
#include "storage/types/element_writer.h"

namespace syntropy {

struct Combination {
  enum class Operation : uint8_t { kUnion, kIntersection, kDifference };
  enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };  // kCount sums the weights
  struct Input {
    std::optional<StoredValue> value;  // a set or a sorted set; nullopt: empty
    double weight = 1;
  };

  Operation operation = Operation::kUnion;
  Aggregate aggregate = Aggregate::kSum;
  std::vector<Input> inputs;   // at least one
  uint64_t most = UINT64_MAX;  // members of an intersection that are looked for
};

/// The members with their encoded scores, in order. What would be NaN is 0.
std::vector<NamedValue> combine(Tick& tick, const Combination& combination);
/// Puts them into a sorted set.
void combine_into(Tick& tick, const Combination& combination, ElementWriter& writer);
/// How many members combine() has. It neither copies nor sorts them.
uint64_t combination_size(Tick& tick, const Combination& combination);

}  // namespace syntropy

// What the elements of collections cost a request's budget (storage/base/request_budget.h), and what
// they add to its input.
//
// The rows of a large collection say little of either: a page of a few bytes lists many elements, and
// each of those takes time to visit and memory to copy.
//
// Thread safety: as RequestBudget::current().
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <string_view>

#include "storage/base/request_budget.h"

namespace syntropy {

/// The base of a budget covers so many elements. Fewer aren't worth the cost of remembering them.
inline constexpr uint64_t kFewBudgetElements = 1024;

/// The elements of one row lie side by side, so one step visits several.
inline constexpr uint64_t kRowElementsPerStep = 4;

/// The request is about to visit `visited` of the `size` elements of the large collection at `key`.
inline void add_collection_input(std::string_view key, uint64_t visited, uint64_t size) {
  if (visited <= kFewBudgetElements) return;
  RequestBudget::current().add_stored_input(XXH3_64bits(key.data(), key.size()),
                                            size * RequestBudget::kInputBytesPerItem);
}

/// The request writes an element that it has taken from a stored collection. A row takes more memory than
/// reading the element has allowed, so the element counts again: once, however many copies are written.
inline void add_rewritten_input(std::string_view name) {
  constexpr uint64_t kSeed = 1;  // so that no name is taken for a key
  RequestBudget::current().add_stored_input(XXH3_64bits_withSeed(name.data(), name.size(), kSeed),
                                            RequestBudget::kInputBytesPerItem);
}

/// Takes the memory for a copy of an element of so many bytes in a vector. False: the budget is exceeded.
inline bool take_element_copy(uint64_t bytes) {
  constexpr uint64_t kOverheadBytes = 96;  // two strings, and the vector's unused room
  return RequestBudget::current().take_bytes(kOverheadBytes + bytes);
}

}  // namespace syntropy

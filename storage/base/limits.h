// Limits that more than one layer goes by.
#pragma once

#include <cstddef>

#include "storage/base/status.h"

namespace syntropy {

/// A collection may grow without bound. But what writes one as a whole (RESTORE, RENAME, COPY) holds it
/// in memory, in one commit, and takes at most so many elements.
inline constexpr size_t kMostElementsAtOnce = size_t{1} << 24;

/// What is said of one that has more.
inline Status too_large_collection() {
  return Status::invalid_argument(
      "a collection of more than 16777216 elements can't be written in one command");
}

}  // namespace syntropy

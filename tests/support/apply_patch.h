// Applies a patch of the log (value_patch.h) to a string.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "storage/engine/wal/value_patch.h"

namespace syntropy::testing {

/// Takes one patch off the reader. False if it is ill-formed or doesn't fit the value.
inline bool apply_patch(ByteReader* patch, std::string* value) {
  std::vector<Splice> splices;
  if (!read_patch(patch, &splices) || !fits_value(splices, value->size())) return false;
  std::string after(spliced_bytes(value->size(), splices), '\0');
  write_spliced(*value, splices, after);
  *value = std::move(after);
  return true;
}

}  // namespace syntropy::testing

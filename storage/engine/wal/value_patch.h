// A patch turns one value into another. The log stores it in place of a value that has changed in a
// few places, such as a hash with one new field. Patches know nothing of what the bytes mean.
//
//   patch  := splice+
//   splice := kept:varint head:varint dropped:varint? added
//   head   := 4 * the size of `added`, + 2 if `dropped` follows, + 1 in the last splice
//
// A splice keeps the next `kept` bytes of the old value, and puts `added` in the place of the next
// `dropped` ones. Without `dropped`, as many are dropped as are added. What follows the last splice is kept.
//
// Check: from "0123456789abcdefghij" to "0123456789XYcdefghij" is 0A 09 58 59.
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/splices/splice.h"

namespace syntropy {

/// How hard write_patch() looks for bytes that both values have.
enum class PatchSearch {
  kQuick,     // at the same distance from their beginnings or their ends
  kThorough,  // also where they have moved by other distances
};

struct WrittenPatch {
  size_t bytes = 0;
  bool moves_bytes = false;  // a splice changes the size, so applying it moves what follows
};

/// Writes the patch from `before` to `after` into `room`, which has after.size() or `limit` bytes,
/// whichever is less. nullopt: the patch would be no shorter than that.
std::optional<WrittenPatch> write_patch(std::string_view before, std::string_view after,
                                        PatchSearch search, char* room, size_t limit = SIZE_MAX);

/// Writes the patch that the splices, one at least, make of `before`. `room` has max_patch_bytes().
WrittenPatch write_patch(std::string_view before, Splices splices, char* room);
/// Writes the splices as a patch, without the old value and so with all their bytes. `room` has max_patch_bytes().
WrittenPatch write_patch(Splices splices, char* room);
size_t max_patch_bytes(Splices splices);

/// Takes one patch off the reader, and appends its splices, which point into the reader's bytes. False
/// if the patch is ill-formed.
bool read_patch(ByteReader* patch, std::vector<Splice>* splices);
/// Whether the splices of one patch lie within a value of so many bytes.
bool fits_value(Splices splices, size_t value_bytes);

}  // namespace syntropy

// How a patch of the replication log names the row that it changes (log_record.h).
//
// Thread safety: as RowBlock::digest().
#pragma once

#include <cstdint>

#include "storage/base/row_block.h"
#include "storage/base/row_digest.h"
#include "storage/row/row.h"

namespace syntropy {

/// The base of an element patch. The row's first 64 bytes hold its version, which stands for all the rest.
/// So only they are hashed, and the size is added. The row is neither partial nor a ghost.
inline uint64_t element_patch_base_of(const RowBlock& row) {
  constexpr size_t kHashedBytes = 64;
  return digest_row(row.hash(), row.value().substr(0, kHashedBytes)).low + row.value_bytes();
}

/// The base of a range patch. A string is named as by element_patch_base_of(), and any other row by its
/// RowDigest::low.
inline uint64_t range_patch_base_of(const RowBlock& row) {
  const Result<RowView> decoded = decode_row(row.value());
  const bool is_string = decoded.ok() && decoded->kind == RowKind::kString;
  return is_string ? element_patch_base_of(row) : row.digest().low;
}

}  // namespace syntropy

// How a patch of the replication log names the row that it changes (log_record.h).
//
// Thread safety: as RowBlock::digest().
#pragma once

#include <cstdint>

#include "storage/base/row_block.h"
#include "storage/base/row_digest.h"
#include "storage/row/row.h"

namespace syntropy {

/// RowDigest::low of the row, which is neither partial nor a ghost. A string's version stands for its
/// bytes, so of a string only the first 64 bytes are hashed, and the size is added.
inline uint64_t patch_base_of(const RowBlock& row) {
  constexpr size_t kHashedStringBytes = 64;
  const Result<RowView> decoded = decode_row(row.value());
  if (!decoded.ok() || decoded->kind != RowKind::kString) return row.digest().low;
  return digest_row(row.hash(), row.value().substr(0, kHashedStringBytes)).low + row.value_bytes();
}

}  // namespace syntropy

// Whether a row's payload is what its kind says: found out when it is first used.
//
// Thread safety: any thread.
#pragma once

#include "storage/base/status.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/row.h"

namespace syntropy {

/// `row`: what `block` holds. kCorruption when its payload is ill-formed.
inline Status check_payload(const RowBlock& block, const RowView& row) {
  if (layout_of(row.kind) == Layout::kPlain || block.was_checked()) return {};
  Status checked = check_layout(row);
  if (checked.ok()) block.note_checked();
  return checked;
}

}  // namespace syntropy

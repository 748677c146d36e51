// Whether a row's payload is what its kind says: found out when it is first used.
//
// Thread safety: any thread.
#pragma once

#include "storage/base/status.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/long_string.h"
#include "storage/row/row.h"
#include "storage/row/sketch.h"

namespace syntropy {

/// `row`: what `block` holds. kCorruption when its payload is ill-formed.
inline Status check_payload(const RowBlock& block, const RowView& row) {
  if (row.kind == RowKind::kCounter) return counter_value_saturated(row).status();
  if (row.kind == RowKind::kLongString) return parse_long_string(row).status();
  const bool is_sketch = row.kind == RowKind::kSketch;
  if ((!is_collection(row.kind) && !is_sketch) || block.was_checked()) return {};
  Status checked = is_sketch ? check_sketch(row) : check_collection(row);
  if (checked.ok()) block.note_checked();
  return checked;
}

}  // namespace syntropy

#include "storage/keyspace/large/spreading_rule.h"

#include "storage/base/random.h"
#include "storage/row/collection.h"

namespace syntropy {
namespace {

// To spread a row takes many times as long as to write it once more. So only some changes do that.
constexpr uint64_t kChangesPerSpreading = 8;

bool fits_narrow_row(const SharedState& shared, const CollectionShape& shape) {
  // Another site rebuilds the whole row from each delta, and merges that.
  const bool is_merged_whole = shared.site.is_linked();
  return shared.part_limits.fits_row(shape.kind, shape.elements, shape.bytes, is_merged_whole);
}

// Listeners of whole commands get a copy of the row with each change. For the longest streams that
// would take longer than to change parts.
size_t max_wide_bytes(const SharedState& shared, RowKind kind) {
  const bool is_copied = shared.interest.in_whole_commands != 0;
  return kind == RowKind::kStream && !is_copied ? shared.part_limits.wide_stream_bytes
                                                : shared.part_limits.wide_bytes;
}

// Only a cached row changes in place, and other sites would merge all of the row for each change.
bool fits_wide_row(const SharedState& shared, const CollectionShape& shape) {
  const PartLimits& limits = shared.part_limits;
  return shape.elements <= limits.wide_elements &&
         shape.bytes <= max_wide_bytes(shared, shape.kind) && !shared.keeps_dead_rows() &&
         2 * shape.bytes <= shared.cache.max_row_bytes();
}

bool is_wide(const SharedState& shared, const RowPlace& at, const RowView& present) {
  return !fits_narrow_row(shared, {present.kind, element_count(present), at.row->value_bytes()});
}

// Whether the wide row is still cheaper to change than parts would be.
bool stays_wide(const SharedState& shared, const RowPlace& at, const RowView& present) {
  if (has_expiring_elements(present)) return false;  // each change would decode all elements
  if (at.written || !shared.engine.is_costly_to_change(*at.row.get())) return true;
  return !SeededRandom(at.hash ^ present.version.stamp).one_in(kChangesPerSpreading);
}

}  // namespace

bool is_one_row(const SharedState& shared, const RowPlace& at, const CollectionShape& shape,
                const std::optional<RowView>& present) {
  if (kind_entry(shape.kind).merges_in_parts && shared.keeps_dead_rows()) return false;
  if (fits_narrow_row(shared, shape)) return true;
  if (!fits_wide_row(shared, shape)) return false;
  if (present && is_wide(shared, at, *present)) return stays_wide(shared, at, *present);
  // In a store that outgrows the cache, a read of one element would often fetch all of the row.
  return shared.cache.is_half_empty(at.hash);
}

}  // namespace syntropy

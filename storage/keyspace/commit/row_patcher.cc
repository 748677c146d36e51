#include "storage/keyspace/commit/row_patcher.h"

#include <cassert>

#include "storage/engine/wal/value_patch.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/commit/change_record.h"
#include "storage/row/changes/element_patch.h"

namespace syntropy {

std::optional<size_t> RowPatcher::add(const RowBlock& base, const RowBlock& row, size_t max_bytes,
                                      const ExtendChanges& extend) {
  assert(!row.is_partial() || row.spliced_block() == &base);
  const std::optional<size_t> bytes = takes_element_patch(row)
                                          ? write_elements(base, row, max_bytes, extend)
                                          : write_ranges(base, row);
  if (!bytes || *bytes > max_bytes) return std::nullopt;
  used_ += *bytes;
  return bytes;
}

void RowPatcher::clear() {
  constexpr size_t kMaxKeptRoom = size_t{1} << 20;
  used_ = 0;
  if (room_.size() > kMaxKeptRoom) std::string().swap(room_);
}

char* RowPatcher::room_for(size_t bytes) {
  if (room_.size() < used_ + bytes) room_.resize(used_ + bytes);
  return room_.data() + used_;
}

// These two write a patch behind the used room, and return its size. nullopt: they have written none.

std::optional<size_t> RowPatcher::write_elements(const RowBlock& base, const RowBlock& row,
                                                 size_t max_bytes, const ExtendChanges& extend) {
  const std::string_view beginning = beginning_of(row);
  const Result<RowView> before = decode_row(base.value());
  const RowView after = *decode_row(beginning);
  if (!before.ok() || !may_patch_elements(*before, after) || !check_payload(base, *before).ok())
    return std::nullopt;
  elements_.clear();
  list_changed_elements(base, row, &elements_);
  if (extend && !extend(&elements_)) return std::nullopt;
  const ElementPatch patch{beginning.substr(0, beginning.size() - encoded_elements(after).size()),
                           elements_};
  const size_t bytes = patch.bytes();
  if (bytes > max_bytes) return std::nullopt;
  patch.write(room_for(bytes));
  return bytes;
}

std::optional<size_t> RowPatcher::write_ranges(const RowBlock& base, const RowBlock& row) {
  if (row.is_partial())
    return write_patch(base.value(), row.splices(), room_for(max_patch_bytes(row.splices()))).bytes;
  const std::optional<WrittenPatch> patch =
      write_patch(base.value(), row.value(), PatchSearch::kQuick, room_for(row.value_bytes()));
  return patch ? std::optional(patch->bytes) : std::nullopt;
}

}  // namespace syntropy

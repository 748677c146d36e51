#include "storage/log/backup_patched_row.h"

#include <cassert>
#include <vector>

#include "storage/engine/wal/value_patch.h"
#include "storage/row/changes/element_patch.h"

namespace syntropy {
namespace {

bool read_whole_patch(std::string_view patch, std::vector<Splice>* splices) {
  ByteReader reader(patch);
  return read_patch(&reader, splices) && reader.at_end();
}

bool has_collection_head(const Result<RowView>& row) {
  return row.ok() && is_collection(row->kind) && parse_collection(*row).ok();
}

bool is_checked_collection(std::string_view encoded) {
  const Result<RowView> row = decode_row(encoded);
  return has_collection_head(row) && check_collection(*row).ok();
}

}  // namespace

Status check_backup_patch(const BackupItem& patch) {
  assert(patch.is_patch());
  std::vector<Splice> splices;
  const bool is_well_formed = patch.kind == BackupItem::Kind::kElementPatch
                                  ? has_collection_head(decode_row(patch.value))
                                  : read_whole_patch(patch.value, &splices);
  if (!is_well_formed) return Status::corruption("a patch of the archive is malformed");
  return decode_row_key(patch.key).status();
}

bool PatchedRow::apply(const BackupItem& patch) {
  assert(patch.is_patch());
  if (patch.number != backup_row_name(patch.key, row_, row_.size())) return false;
  return patch.kind == BackupItem::Kind::kElementPatch ? apply_elements(patch.value)
                                                       : apply_ranges(patch.value);
}

bool PatchedRow::apply_ranges(std::string_view patch) {
  std::vector<Splice> splices;
  if (!read_whole_patch(patch, &splices) || !fits_value(splices, row_.size())) return false;
  splice_string(splices, &row_);
  is_checked_ = false;
  return true;
}

bool PatchedRow::apply_elements(std::string_view patch) {
  is_checked_ = is_checked_ || is_checked_collection(row_);
  if (!is_checked_) return false;
  const auto take = [this](size_t, const EditedCollection&, Splices splices) {
    splice_string(splices, &row_);
    return true;
  };
  Result<EditedCollection> patched = patch_collection(*decode_row(row_), patch, take);
  if (!patched.ok()) return false;
  if (patched->row.empty()) return true;  // it was taken
  if (!is_checked_collection(patched->row)) return false;
  row_ = std::move(patched->row);
  return true;
}

}  // namespace syntropy

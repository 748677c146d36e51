#include "storage/keyspace/commit/row_logger.h"

#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/commit/change_record.h"
#include "storage/log/patch_base.h"
#include "storage/log/row_patch.h"
#include "storage/row/changes/element_patch.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr size_t kItemOverhead = 48;  // with a share of the unit record
constexpr size_t kMaxKeptRoom = size_t{1} << 20;

void add_whole_row(const RowBlock& row, LogRecordBuilder& record) {
  if (!row.is_partial()) return record.add_row(row.key(), row.value());
  record.add_spliced_row(row.key(), row.spliced_block()->value(), row.splices());
}

bool has_elements(const RowBlock& row) { return is_collection(peek_kind(row.leading_bytes())); }

void add_patch(const Overlay::Entry& entry, std::string_view patch, LogRecordBuilder& record) {
  const RowBlock& base = *entry.base.get();
  if (has_elements(*entry.current.get()))
    return record.add_element_patch(base.key(), patch, element_patch_base_of(base));
  record.add_range_patch(base.key(), patch, range_patch_base_of(base));
}

}  // namespace

void RowLogger::add_rows(const SortedRows& rows, LogRecordBuilder& record) {
  // The backlog keeps the record's memory, so its size is found first.
  record.reserve(write_patches(rows));
  auto patch = patches_.begin();
  std::string_view patch_bytes = room_;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    if (patch != patches_.end() && patch->row == i) {
      add_patch(entry, patch_bytes.substr(0, patch->bytes), record);
      patch_bytes.remove_prefix(patch++->bytes);
    } else if (entry.removed()) {
      record.add_purge(entry.removed_up_to, entry.current->key());
    } else if (!entry.unchanged()) {
      add_whole_row(*entry.current.get(), record);
    }
  }
  if (room_.size() > kMaxKeptRoom) std::string().swap(room_);
}

// Returns about how many bytes the items of all rows will take.
size_t RowLogger::write_patches(const SortedRows& rows) {
  patches_.clear();
  used_ = 0;
  min_saving_ = store_.shared().log.load()->min_patch_saving();
  size_t bytes = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    const RowBlock& row = *entry.current.get();
    std::optional<size_t> patch;
    if (may_patch(entry)) {
      const RowBlock& base = *entry.base.get();
      patch = has_elements(row) ? write_elements(base, row) : write_ranges(base, row);
    }
    if (patch) {
      patches_.push_back({i, *patch});
      used_ += *patch;
    }
    bytes += kItemOverhead + row.key().size() + patch.value_or(row.value_bytes());
  }
  return bytes;
}

bool RowLogger::may_patch(const Overlay::Entry& entry) const {
  const RowBlock& row = *entry.current.get();
  if (row.value_bytes() <= min_saving_ || !entry.base || entry.removed() || entry.unchanged())
    return false;
  // A replica that merges a head into a row of elements writes their parts itself. So it may have
  // another base for an element.
  const bool is_element =
      has_subkey(row.key()) && peek_kind(row.leading_bytes()) != RowKind::kPiece;
  return !is_element && store_.may_log_patch_of(*entry.base.get(), entry.db);
}

char* RowLogger::room_for(size_t bytes) {
  if (room_.size() < used_ + bytes) room_.resize(used_ + bytes);
  return room_.data() + used_;
}

// These two write a patch behind the used room, and return its size. nullopt: it would save too little.

std::optional<size_t> RowLogger::write_elements(const RowBlock& base, const RowBlock& row) {
  const std::string_view beginning = beginning_of(row);
  const RowView before = *decode_row(base.value());
  const RowView after = *decode_row(beginning);
  if (!may_patch_elements(before, after) || !check_payload(base, before).ok()) return std::nullopt;
  elements_.clear();
  list_changed_elements(base, row, &elements_);
  const ElementPatch patch{beginning.substr(0, beginning.size() - encoded_elements(after).size()),
                           elements_};
  const size_t bytes = patch.bytes();
  if (bytes + min_saving_ > row.value_bytes()) return std::nullopt;
  patch.write(room_for(bytes));
  return bytes;
}

std::optional<size_t> RowLogger::write_ranges(const RowBlock& base, const RowBlock& row) {
  const std::optional<size_t> bytes =
      write_row_patch(base, row, room_for(max_row_patch_bytes(row)));
  return bytes && *bytes + min_saving_ <= row.value_bytes() ? bytes : std::nullopt;
}

}  // namespace syntropy

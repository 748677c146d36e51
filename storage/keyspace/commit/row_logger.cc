#include "storage/keyspace/commit/row_logger.h"

#include "storage/log/patch_base.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr size_t kItemOverhead = 48;  // with a share of the unit record

void add_whole_row(const RowBlock& row, LogRecordBuilder& record) {
  if (!row.is_partial()) return record.add_row(row.key(), row.value());
  record.add_spliced_row(row.key(), row.spliced_block()->value(), row.splices());
}

void add_patch(const Overlay::Entry& entry, std::string_view patch, LogRecordBuilder& record) {
  const RowBlock& base = *entry.base.get();
  if (takes_element_patch(*entry.current.get()))
    return record.add_element_patch(base.key(), patch, element_patch_base_of(base));
  record.add_range_patch(base.key(), patch, range_patch_base_of(base));
}

}  // namespace

void RowLogger::add_rows(const SortedRows& rows, LogRecordBuilder& record) {
  // The backlog keeps the record's memory, so its size is found first.
  record.reserve(write_patches(rows));
  auto patch = patches_.begin();
  std::string_view patch_bytes = patcher_.patches();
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
  patcher_.clear();
}

// Returns about how many bytes the items of all rows will take.
size_t RowLogger::write_patches(const SortedRows& rows) {
  patches_.clear();
  min_saving_ = store_.shared().log.load()->min_patch_saving();
  size_t bytes = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    const RowBlock& row = *entry.current.get();
    std::optional<size_t> patch;
    if (may_patch(entry))
      patch = patcher_.add(*entry.base.get(), row, row.value_bytes() - min_saving_);
    if (patch) patches_.push_back({i, *patch});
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

}  // namespace syntropy

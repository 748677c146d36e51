#include "storage/keyspace/commit/row_logger.h"

#include <algorithm>

#include "storage/log/patch_base.h"
#include "storage/log/row_patch.h"
#include "storage/row/part.h"

namespace syntropy {
namespace {

constexpr size_t kItemOverhead = 48;  // with a share of the unit record
constexpr size_t kMaxKeptRoom = size_t{1} << 20;

void add_whole_row(const RowBlock& row, LogRecordBuilder& record) {
  if (!row.is_partial()) return record.add_row(row.key(), row.value());
  record.add_spliced_row(row.key(), row.spliced_block()->value(), row.splices());
}

// Whether the row has become a head, or is one no longer.
bool changes_form(const SortedRows::value_type& row) {
  const Overlay::Entry& entry = *row.second;
  return entry.base && !has_subkey(entry.base->key()) &&
         kind_of_parts(entry.base->value()) != kind_of_parts(entry.current->leading_bytes());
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
      record.add_patch(entry.current->key(), patch_bytes.substr(0, patch->bytes),
                       patch_base_of(*entry.base.get()));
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
  // A replica that merges a head into a row of elements writes their parts itself.
  std::optional<bool> rewrites_parts;
  size_t bytes = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Overlay::Entry& entry = *rows[i].second;
    const RowBlock& row = *entry.current.get();
    bool patches = may_patch(entry);
    if (patches && has_subkey(row.key())) {
      if (!rewrites_parts) rewrites_parts = std::ranges::any_of(rows, changes_form);
      patches = !*rewrites_parts;
    }
    const std::optional<size_t> patch =
        patches ? append_patch(*entry.base.get(), row) : std::nullopt;
    if (patch) patches_.push_back({i, *patch});
    bytes += kItemOverhead + row.key().size() + patch.value_or(row.value_bytes());
  }
  return bytes;
}

bool RowLogger::may_patch(const Overlay::Entry& entry) const {
  return entry.current->value_bytes() > min_saving_ && entry.base && !entry.removed() &&
         !entry.unchanged() && store_.may_log_patch_of(*entry.base.get(), entry.db);
}

// Returns the size of the patch. nullopt: it would save too little.
std::optional<size_t> RowLogger::append_patch(const RowBlock& base, const RowBlock& row) {
  const size_t needed = used_ + max_row_patch_bytes(row);
  if (room_.size() < needed) room_.resize(needed);
  const std::optional<size_t> bytes = write_row_patch(base, row, room_.data() + used_);
  if (!bytes || *bytes + min_saving_ > row.value_bytes()) return std::nullopt;
  used_ += *bytes;
  return bytes;
}

}  // namespace syntropy

#include "storage/keyspace/commit/commit_view.h"

#include <cassert>
#include <utility>

#include "storage/keyspace/checked_row.h"

namespace syntropy {

const RowChanges& CommitView::row_changes() const {
  assert(has_writes());
  return report_->collect();
}

// Unlike Tick::begin_command() this never moves the expiry watermark, which is in the batch already.
Tick& CommitView::begin_reading() const {
  store_.expiry().begin_command(store_.expiry().now_ms());
  store_.rows().begin_command(ReadTier::kDisk);
  return *tick_;
}

RowRef CommitView::counted_row(uint16_t physical_db, std::string_view key) const {
  const RowPlace at = store_.rows().find(physical_db, store_.first_row_key(physical_db, key));
  if (!at.row) return {};
  const Result<RowView> row = decode_row(at.row->value());
  const bool is_sound = row.ok() && check_payload(*at.row.get(), *row).ok();
  return is_sound && store_.counts(*row, physical_db, at.row_key) ? at.row : RowRef();
}

void CommitView::complete_key_changes(OldRows old_rows) const {
  const bool derives =
      has_writes() && store_.shared().interest.in_events != 0 && !store_.changes().were_announced;
  if (derives && !std::exchange(has_derived_keys_, true)) derive_key_changes(store_, old_rows);
}

// A client may have begun to track keys during the commit, and may have read an old value since.
const KeyChanges& CommitView::key_changes() const {
  complete_key_changes(OldRows::kOverwritten);
  return store_.changes();
}

}  // namespace syntropy

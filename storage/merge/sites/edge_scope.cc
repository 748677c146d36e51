#include "storage/merge/sites/edge_scope.h"

#include <algorithm>
#include <vector>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// Where the edge has keys to copy, or begins to hold back the watermark.
SlotRanges widened_slots(const KeyScope& before, const KeyScope& after) {
  KeyScope added;
  for (const std::string& prefix : after.reads) {
    if (!before.may_read(prefix)) added.reads.push_back(prefix);
  }
  for (const std::string& prefix : after.writes) {
    if (!before.may_write(prefix)) added.writes.push_back(prefix);
  }
  return added.read_slots();
}

Status unload_widened_slots(Tick& tick, const KeyScope& before, const KeyScope& after) {
  Result<SiteMarks> marks = read_site_marks(tick);
  if (!marks.ok()) return marks.status();
  marks->has.raise(SlotStamps(after.read_slots(), 0, SiteMarks::kLoaded));
  const SlotRanges kept = SlotRanges::all().difference(widened_slots(before, after));
  return write_site_marks(tick, marks->only(kept)).status();
}

}  // namespace

Result<std::optional<std::string>> change_edge_scope(Tick& tick, const KeyScope& before,
                                                     const KeyScope& after, uint32_t databases) {
  TickStore& store = tick.store_to_write();
  if (store.shared().spools->limit_to_pending(UINT64_MAX) != UINT64_MAX)
    return Status::unavailable("a long write is under way");
  std::vector<std::string> row_keys;
  store.rows().walk({}, kRowKeysEnd, [&](std::string_view row_key, std::string_view) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const bool changes = key.ok() && before.may_read(key->key) != after.may_read(key->key);
    if (changes && key->db < databases) row_keys.emplace_back(row_key);
    return true;
  });
  for (const std::string& row_key : row_keys) {
    const RowKeyView key = *decode_row_key(row_key);
    if (!key.subkey.empty() || !after.may_read(key.key)) continue;
    const std::optional<RowView> row = tick.get(key.db, key.key);
    if (row && !row->expired(store.shared().clock.wall_ms()))
      return std::optional(std::string(key.key));
  }
  // Parts first, because a head says which of them are dead.
  std::stable_partition(row_keys.begin(), row_keys.end(), has_subkey);
  for (const std::string& row_key : row_keys) {
    const Result<bool> removed =
        RowPurger(tick).purge_row(row_key, kLastStamp, RowPurger::LiveRow::kRemove);
    if (!removed.ok()) return removed.status();
  }
  const Status unloaded =
      tick.error().ok() ? unload_widened_slots(tick, before, after) : tick.error();
  if (!unloaded.ok()) return unloaded;
  return std::optional<std::string>();
}

}  // namespace syntropy

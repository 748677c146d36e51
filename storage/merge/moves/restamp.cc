#include "storage/merge/moves/restamp.h"

#include <algorithm>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/background_commit.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/life.h"

namespace syntropy {
namespace {

Status check_site_is_above_flush(Keyspace& keyspace, std::span<const PurgedRow> rows,
                                 HlcStamp flushed) {
  Status too_old = Status::invalid_argument(
      "the target was flushed after keys of these slots were written, and a linked site can't "
      "write "
      "them anew: move the slots to a shard that was never flushed");
  if (flushed > keyspace.site().floor()) return too_old;
  for (const PurgedRow& purged : rows) {
    const Result<RowRef> block = keyspace.committed_row(purged.row_key);
    if (!block.ok()) return block.status();
    const Result<RowView> row = *block ? decode_row((*block)->value()) : RowView{};
    if (!row.ok()) return row.status();
    const uint16_t db = database_of_row(purged.row_key);
    if (!is_there(*row, keyspace.shared().databases.at[db].flush_stamp)) continue;
    if (row->version.stamp <= flushed) return too_old;
    const Result<CollectionView> view =
        is_collection(row->kind) ? parse_collection(*row) : CollectionView();
    ElementReader reader(view.ok() ? view->elements : std::string_view());
    for (ElementView element; reader.next(&element);) {
      if (element.row().version.stamp <= flushed) return too_old;
    }
  }
  return {};
}

}  // namespace

WriteFloor::WriteFloor(Keyspace& keyspace, HlcStamp floor) : keyspace_(keyspace) {
  // No write at all could be above the last stamp.
  if (floor < kLastStamp && !keyspace_.site().is_linked()) keyspace_.shared().moves.floor = floor;
}

WriteFloor::~WriteFloor() { keyspace_.shared().moves.floor = 0; }

Status restamp_rows(Keyspace& keyspace, std::span<const PurgedRow> rows, HlcStamp floor) {
  Status done = check_stamp(floor, "flush of the node that gets the rows");
  if (keyspace.site().is_linked()) return check_site_is_above_flush(keyspace, rows, floor);
  // The elements of a spool keep its version. They would stay below the floor, or lose to rewritten rows.
  const auto has_spool = [&keyspace](const PurgedRow& row) {
    const Result<RowKeyView> key = decode_row_key(row.row_key);
    return key.ok() && keyspace.spools().is_locked(key->key, /*for_writing=*/false);
  };
  const auto restamp_some = [&](Tick& tick) {
    if (std::ranges::any_of(rows, has_spool))
      return Status::incomplete("a long write is under way");
    RowMerger(tick).observe(floor);
    for (; !rows.empty(); rows = rows.subspan(1)) {
      const Result<bool> whole = RowPurger(tick).restamp_row(rows.front().row_key, floor);
      if (!whole.ok() || !*whole) return whole.status();
    }
    return Status();
  };
  if (done.ok()) done = commit_in_background(keyspace, restamp_some);
  while (done.ok() && !rows.empty()) done = commit_in_background(keyspace, restamp_some);
  return done;
}

}  // namespace syntropy

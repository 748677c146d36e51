#include "storage/keyspace/partial_row.h"

#include <utility>
#include <vector>

#include "storage/row/collection.h"

namespace syntropy {

PartialRow::PartialRow(TickStore& store, RowPlace place, const RowBlock& block,
                       const RowView& beginning)
    : store_(store), place_(std::move(place)), block_(block), beginning_(beginning) {}

std::optional<PartialRow> PartialRow::find(TickStore& store, uint16_t db, std::string_view key) {
  const uint16_t physical_db = store.databases().physical(db);
  const RowBlock* const block = store.find_partial(physical_db, key);
  // After a flush, the life of a collection may depend on its elements.
  if (block == nullptr || store.databases().rearranged()) return std::nullopt;
  if (store.feeds().watches(db, key)) return std::nullopt;  // a feed compares whole rows
  const Splice& first = block->splices().front();
  if (first.offset != 0) return std::nullopt;
  const Result<RowView> row = decode_row(first.added);
  if (!row.ok()) return std::nullopt;
  // For such a row live() looks into the overlay, which would make the block whole and free it.
  if (store.expiry().is_in_doubt(*row)) return std::nullopt;
  const bool has_head =
      is_collection(row->kind) ? parse_collection(*row).ok() : row->kind == RowKind::kString;
  if (!has_head || !store.live(*row, physical_db, block->key())) return std::nullopt;
  RowPlace place = TickRows::empty_place(physical_db, std::string(block->key()));
  place.written = true;
  store.rows().note_uncommitted();
  return PartialRow(store, std::move(place), *block, *row);
}

void PartialRow::replace_beginning(std::string_view bytes) {
  std::vector<Splice> splices(block_.splices().begin(), block_.splices().end());
  splices.front().added = bytes;
  store_.write_block(
      place_, block_.spliced_block()->make_partial(splices, {block_.memo(), block_.memo_room()}));
}

}  // namespace syntropy

#include "server/cluster/trees/slot_marks.h"

#include "storage/base/coding.h"

namespace syntropy {

Result<SlotFacts> read_slot_marks(
    const FrozenRows& rows, const SlotRange& range,
    const std::function<void(const RowMark& mark, std::string_view row_key)>& visit) {
  SlotFacts facts;
  facts.keys.resize(size_t{range.last} - range.first + 1);
  std::string lower;
  std::string upper;
  encode_row_position(range.first, 0, 0, &lower);
  encode_row_position(static_cast<uint16_t>(range.last + 1), 0, 0, &upper);
  const auto at = rows.coverage.engine->iterate(lower, upper, rows.snapshot.get());
  for (at->seek(lower); at->valid(); at->next()) {
    const Result<RowKeyView> key = decode_row_key(at->key());
    const Result<RowView> row = decode_row(at->value());
    if (!key.ok() || !row.ok()) {
      facts.ill_formed.emplace_back(at->key());
      continue;
    }
    if (!rows.coverage.covers(*key, *row, at->key())) continue;
    visit(mark_row(key->slot, key->hash, at->key(), at->value()), at->key());
    // Not key->db: parts lie in an area of their own.
    facts.databases |= database_bit(load_be<uint16_t>(at->key().data() + sizeof(uint16_t)));
    facts.keys[size_t{key->slot} - range.first] += rows.coverage.counts(*row, at->key());
    ++facts.rows;
  }
  if (!at->status().ok()) return at->status();
  return facts;
}

}  // namespace syntropy

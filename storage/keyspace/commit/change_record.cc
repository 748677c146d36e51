#include "storage/keyspace/commit/change_record.h"

#include <algorithm>
#include <cassert>

#include "storage/keyspace/checked_row.h"
#include "storage/row/part.h"

namespace syntropy {
namespace {

// `beginning` holds the head of a checked collection.
std::string_view behind_head(std::string_view beginning) {
  return encoded_elements(*decode_row(beginning));
}

bool is_sound_collection(const RowRef& block, RowKind kind) {
  if (!block) return false;
  const Result<RowView> row = decode_row(block->value());
  return row.ok() && row->kind == kind && check_payload(*block.get(), *row).ok();
}

}  // namespace

std::string_view beginning_of(const RowBlock& row) {
  if (!row.is_partial() || !is_collection(peek_kind(row.leading_bytes())))
    return row.leading_bytes();
  assert(row.splices().front().offset == 0);
  return row.splices().front().added;
}

// The first splice of a collection replaces the head, and each splice drops and adds whole elements.
void list_changed_elements(const RowBlock& base, const RowBlock& row,
                           std::vector<ElementPair>* out) {
  const std::string_view before = base.value();
  if (!row.is_partial())
    return append_differing_elements(behind_head(before), behind_head(row.value()), out);
  assert(row.spliced_block() == &base);
  const Splices splices = row.splices();
  append_differing_elements(behind_head(before.substr(0, splices.front().dropped)),
                            behind_head(beginning_of(row)), out);
  for (const Splice& splice : splices.subspan(1))
    append_differing_elements(before.substr(splice.offset, splice.dropped), splice.added, out);
}

ChangeRecord::ChangeRecord(TickStore& store) {
  store.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    if (entry.current->is_partial()) held_.push_back(entry.current);
    WrittenKey& key = key_of(entry.current->key());
    if (has_subkey(entry.current->key())) return key.parts.push_back(&entry);
    key.first_row = &entry;
    if (!entry.removed()) key.block = entry.current.get();
  });
  for (const DueKey& due : store.expiry().drained()) key_of(due.row_key).has_expired = true;
  for (const DueKey& due : store.expiry().recounted()) key_of(due.row_key).has_expired = true;
}

WrittenKey& ChangeRecord::key_of(std::string_view row_key) {
  const RowKeyView key = *decode_row_key(row_key);
  const auto [place, is_new] = places_.try_emplace({key.db, key.key}, keys_.size());
  if (is_new) keys_.push_back({key.db, key.key});
  return keys_[place->second];
}

std::vector<ElementPair> ChangeRecord::elements_in_row(const WrittenKey& key, OldValue old_value) {
  std::vector<ElementPair> elements;
  if (key.block == nullptr) return elements;
  const RowKind kind = peek_kind(key.block->leading_bytes());
  if (!is_collection(kind)) return elements;
  const RowRef& base = key.first_row->base;
  if (old_value == OldValue::kContinues && is_sound_collection(base, kind)) {
    list_changed_elements(*base.get(), *key.block, &elements);
    return elements;
  }
  const RowBlock* whole = key.block;
  if (whole->is_partial()) whole = held_.emplace_back(whole->make_whole()).get();
  append_differing_elements({}, behind_head(whole->value()), &elements);
  return elements;
}

std::vector<WrittenElement> ChangeRecord::elements_of(const WrittenKey& key, OldValue old_value) {
  std::vector<ElementPair> in_row = elements_in_row(key, old_value);
  const RowView first = in_row.empty() ? RowView{} : *decode_row(beginning_of(*key.block));
  std::vector<WrittenElement> elements;
  elements.reserve(key.parts.size() + in_row.size());
  for (const Overlay::Entry* const part : key.parts) {
    const RowKeyView at = *decode_row_key(part->current->key());
    ElementPair rows{name_of(at), part->base ? part->base->value() : std::string_view(),
                     part->current->leading_bytes()};
    // The commit spreads the collection. What the element was is in the row, and not in a dead part.
    if (is_spread(first) && owner_of(at).kind == first.kind) {
      const auto moved = std::ranges::lower_bound(in_row, rows.name, {}, &ElementPair::name);
      if (moved != in_row.end() && moved->name == rows.name)
        rows.before = std::exchange(moved->before, {});
    }
    elements.push_back({rows, owner_of(at).kind, /*is_part=*/true});
  }
  for (const ElementPair& rows : in_row) {
    if (!rows.before.empty() || !rows.after.empty()) elements.push_back({rows, first.kind});
  }
  return elements;
}

}  // namespace syntropy

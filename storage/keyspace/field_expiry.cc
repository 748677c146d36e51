#include "storage/keyspace/field_expiry.h"

#include <algorithm>
#include <optional>
#include <string>

#include "storage/keyspace/large/part_expiry.h"

namespace syntropy {
namespace {

/// Calls `visit(expires_at_ms)` for each field of a small hash in which some field expires.
template <class Visit>
void visit_field_times(const RowView& row, const Visit& visit) {
  if (!kind_entry(row.kind).elements_expire) return;
  const Result<CollectionView> view = parse_collection(row);
  if (!view.ok() || !view->may_expire) return;
  ElementReader reader(view->elements);
  for (ElementView element; reader.next(&element);) {
    const RowView field = element.row();
    if (field.kind != RowKind::kTombstone) visit(field.expires_at_ms);
  }
}

// A tombstone if there is no row, or if it is flushed.
RowView unflushed_row(TickStore& store, uint16_t physical_db, const RowRef& block) {
  if (!block) return {};
  const Result<RowView> row = decode_row(block->value());
  const bool is_there = row.ok() && row->version.stamp > store.databases().flush_stamp(physical_db);
  return is_there ? *row : RowView{};
}

void index_small_hash(TickStore& store, const Overlay::Entry& entry) {
  const RowView before = unflushed_row(store, entry.db, entry.base);
  const RowView after = entry.removed() ? RowView{} : unflushed_row(store, entry.db, entry.current);
  const std::vector<uint64_t> old_times = field_expiry_times(before);
  const std::vector<uint64_t> new_times = field_expiry_times(after);
  if (old_times == new_times) return;

  TickRows& rows = store.rows();
  const TickRows::UseDisk disk(rows);
  const std::string_view row_key = entry.current->key();
  const ExpiryWatermark drained = part_watermark(rows);
  const uint64_t now_ms = store.expiry().now_ms();
  bool has_expired = false;
  for (const uint64_t time_ms : old_times) {
    if (std::ranges::binary_search(new_times, time_ms)) continue;
    rows.set_record(part_expiry_key(time_ms, row_key), {});
    // The write has come between the field's time and the drain.
    has_expired |=
        time_ms <= now_ms && !drained.covers(time_ms, row_key) && !before.expired(now_ms);
  }
  for (const uint64_t time_ms : new_times) {
    if (std::ranges::binary_search(old_times, time_ms)) continue;
    if (drained.covers(time_ms, row_key) && time_ms <= store.shared().clock.wall_ms()) {
      has_expired |= !after.expired(time_ms);  // no drain will come by any more
      continue;
    }
    rows.set_record(part_expiry_key(time_ms, row_key),
                    encode_part_record({entry.db, after.version.stamp, {}}));
  }
  if (has_expired) note_field_expired(store, entry.db, decode_row_key(row_key)->key, false);
}

}  // namespace

std::vector<uint64_t> all_field_expiry_times(const RowView& row) {
  std::vector<uint64_t> times;
  visit_field_times(row, [&](uint64_t time_ms) {
    if (time_ms != 0) times.push_back(time_ms);
  });
  return times;
}

std::vector<uint64_t> field_expiry_times(const RowView& row) {
  std::vector<uint64_t> times = all_field_expiry_times(row);
  std::ranges::sort(times);
  times.erase(std::unique(times.begin(), times.end()), times.end());
  return times;
}

bool dies_with_last_field(const RowView& row) {
  return kind_entry(row.kind).elements_expire && row.expires_at_ms != key_expiry(row);
}

std::vector<std::string> index_field_expiry(TickStore& store) {
  std::vector<std::string> hashes;
  store.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    bool may_expire = false;
    bool is_large = false;
    for (const RowBlock* const block : {entry.current.get(), entry.base.get()}) {
      if (block == nullptr || block->value_bytes() == 0) continue;
      const Result<RowView> row = decode_row(block->leading_bytes());
      if (!row.ok() || !kind_entry(row->kind).elements_expire) continue;
      may_expire = may_expire || has_expiring_elements(*row);
      is_large = is_large || is_spread(*row);
    }
    if (may_expire) index_small_hash(store, entry);
    if (may_expire || is_large) hashes.emplace_back(entry.current->key());
  });
  return hashes;
}

void drain_small_hash(TickStore& store, uint64_t expires_at_ms, std::string_view row_key) {
  store.rows().set_record(part_expiry_key(expires_at_ms, row_key), {});
  if (store.shared().interest.in_events == 0 && !store.feeds().is_active()) return;
  const RowKeyView key = *decode_row_key(row_key);
  const RowPlace at = store.rows().find(key.db, std::string(row_key));
  const RowView row = unflushed_row(store, key.db, at.row);
  // If the whole row has expired, the drain of its key causes the events.
  if (row.expired(store.expiry().now_ms())) return;
  if (!std::ranges::binary_search(field_expiry_times(row), expires_at_ms)) return;
  note_field_expired(store, key.db, key.key, /*was_last=*/false);
  ElementReader fields(encoded_elements(row));
  for (ElementView field; store.feeds().is_active() && fields.next(&field);) {
    if (field.row().expires_at_ms == expires_at_ms)
      store.feeds().note_expired_field(key.db, key.key, field.name);
  }
}

void note_field_expired(TickStore& store, uint16_t physical_db, std::string_view key,
                        bool was_last) {
  const std::optional<uint16_t> db = store.databases().logical(physical_db);
  if (!db || store.shared().interest.in_events == 0) return;
  std::vector<KeyEvent>& events = store.changes().events;
  events.push_back({kHashEvent, "hexpired", *db, std::string(key), kExpiryClient});
  if (was_last) events.push_back({kGenericEvent, "del", *db, std::string(key), kExpiryClient});
}

uint64_t count_fields_left(TickStore& store, uint16_t physical_db, std::string_view key,
                           const RowView& row) {
  if (!kind_entry(row.kind).elements_expire) return 0;
  if (is_spread(row)) {
    const PartOwner owner{physical_db, key, row.kind};
    const PartSummary summary = Parts(store, owner).summary();
    return summary.listed - (summary.expiring == 0 ? 0 : count_due_parts(store, owner));
  }
  uint64_t left = 0;
  visit_field_times(
      row, [&](uint64_t time_ms) { left += time_ms == 0 || time_ms > store.expiry().now_ms(); });
  return left;
}

}  // namespace syntropy

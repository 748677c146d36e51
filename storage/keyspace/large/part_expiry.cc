#include "storage/keyspace/large/part_expiry.h"

#include <algorithm>
#include <string>
#include <vector>

#include "storage/base/coding.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

// Calls `visit(record, key)` for the expiry records behind `from` up to `to_ms`, while it returns true.
template <class Visit>
void walk_records(TickStore& store, const ExpiryWatermark& from, uint64_t to_ms,
                  const Visit& visit) {
  if (to_ms < from.expires_at_ms) return;
  store.rows().walk(part_expiry_key(from.expires_at_ms, from.row_key) + '\0',
                    part_expiry_key(to_ms + 1, {}),
                    [&](std::string_view record_key, std::string_view) {
                      ByteReader reader(record_key.substr(1));
                      ExpiryWatermark record;
                      reader.read_fixed64_be(&record.expires_at_ms);
                      record.row_key = reader.rest();
                      const Result<RowKeyView> key = decode_row_key(record.row_key);
                      const bool is_ours = key.ok() && key->db < store.shared().databases.count;
                      return !is_ours || visit(record, *key);
                    });
}

void set_watermark(TickRows& rows, const ExpiryWatermark& to) {
  rows.set_record(kPartWatermarkKey, encode_part_record({0, UINT64_MAX, encode_watermark(to)}));
}

// False if the key itself has expired, which has its own event.
bool outlives_its_parts(TickStore& store, const PartOwner& owner) {
  const RowPlace first = store.rows().find(owner.db, owner.head_key());
  const Result<RowView> head = first.row ? decode_row(first.row->value()) : RowView{};
  return head.ok() && !head->expired(store.expiry().now_ms());
}

// The watermark has moved over the part.
void settle_part(TickStore& store, const RowKeyView& key) {
  Parts parts(store, owner_of(key));
  RowPlace at = parts.find(name_of(key));
  const uint64_t listed = parts.summary().listed;
  parts.relist(at, name_of(key));
  if (parts.summary().listed < listed && outlives_its_parts(store, owner_of(key))) {
    note_field_expired(store, key.db, key.key, /*was_last=*/parts.summary().listed == 0);
    store.feeds().note_expired_field(key.db, key.key, name_of(key));
  }
  const std::optional<RowView> part = parts.row_at(at);
  const bool goes =
      part && !store.shared().keeps_dead_rows() && parts.life(*part, at.row_key) == Life::kDrained;
  if (goes) parts.remove(at, name_of(key), *newest_stamp_of(*part));
  parts.save();
  if (!goes || parts.summary().listed != 0) return;
  const SharedState& shared = store.shared();
  if (shared.parts.has_locks && shared.spools->is_locked(key.key, /*for_writing=*/false))
    return;  // its spool has more fields
  if (shared.moves.imports != 0 && !shared.feeds.table()->slots.contains(key.slot))
    return;  // a slot move may bring more fields
  // Compaction takes no head that is merely empty.
  RowPlace first = store.rows().find(key.db, owner_of(key).head_key());
  const Result<RowView> head = first.row ? decode_row(first.row->value()) : RowView{};
  if (head.ok() && head->kind == owner_of(key).kind && is_spread(*head)) {
    store.write_row(first, {RowKind::kTombstone, store.next_version(first), 0, {}});
  }
}

// A field that is drained without its entry would never be reported.
bool awaits_report(TickStore& store, const RowKeyView& key) {
  TickFeeds& feeds = store.feeds();
  if (!feeds.is_active()) return false;
  const std::optional<uint16_t> db = store.databases().logical(key.db);
  if (!db || !feeds.watches(*db, key.key)) return false;
  // A node that was just promoted may write before it has learned of its slots.
  return !feeds.may_append() || feeds.table().slots.empty();
}

uint64_t count_expired_in_directory(TickStore& store, const Parts& parts) {
  uint64_t expired = 0;
  for (uint64_t position = 0; position < PartDirectory::kEnd && store.rows().ok();) {
    for (const std::string& name : parts.names_from(&position)) {
      const RowPlace at = parts.find(name);
      const std::optional<RowView> part = parts.row_at(at);
      expired += part && part->expired(store.expiry().now_ms());
    }
  }
  return expired;
}

}  // namespace

uint64_t drain_parts(TickStore& store, uint64_t limit) {
  if (limit == 0 || !store.shared().parts.any) return 0;
  const TickRows::UseDisk disk(store.rows());
  rewind_part_expiry(store);
  uint64_t drained = 0;
  uint64_t& due_from_ms = store.shared().expiry.fields_due_from_ms;
  // That time says nothing of the records that the tick itself has written.
  const bool sees_only_committed = store.rows().records().empty();
  ExpiryWatermark from = part_watermark(store.rows());
  if (sees_only_committed && due_from_ms > from.expires_at_ms) from = {due_from_ms, {}};
  bool is_held_up = false;
  walk_records(store, from, store.expiry().now_ms(),
               [&](const ExpiryWatermark& record, const RowKeyView& key) {
                 is_held_up = awaits_report(store, key);
                 if (is_held_up) return false;
                 set_watermark(store.rows(), record);
                 if (key.subkey.empty()) {
                   drain_small_hash(store, record.expires_at_ms, record.row_key);
                 } else {
                   settle_part(store, key);
                 }
                 return ++drained < limit && store.rows().ok();
               });
  if (sees_only_committed && drained == 0 && !is_held_up && store.rows().ok())
    due_from_ms = std::max(due_from_ms, store.expiry().now_ms() + 1);
  return drained;
}

void rewind_part_expiry(TickStore& store) {
  const TickRows::UseDisk disk(store.rows());
  const uint64_t drained_ms = part_watermark(store.rows()).expires_at_ms;
  const ExpiryWatermark now{std::max(store.expiry().now_ms(), store.shared().clock.wall_ms()), {}};
  if (now.expires_at_ms >= drained_ms) return;
  set_watermark(store.rows(), now);
  store.shared().expiry.fields_due_from_ms = 0;  // the records from here on are due once more
  walk_records(store, now, drained_ms, [&](const ExpiryWatermark&, const RowKeyView& key) {
    if (!key.subkey.empty()) settle_part(store, key);
    return store.rows().ok();
  });
}

uint64_t count_due_parts(TickStore& store, const PartOwner& owner) {
  const TickRows::UseDisk disk(store.rows());
  const Parts parts(store, owner);
  // The records are those of all keys. If they are many, it is quicker to read the owner's parts.
  constexpr uint64_t kRecordsPerPart = 2;
  const uint64_t max_records = kRecordsPerPart * parts.summary().listed;
  uint64_t records = 0;
  uint64_t due = 0;
  walk_records(store, part_watermark(store.rows()), store.expiry().now_ms(),
               [&](const ExpiryWatermark& record, const RowKeyView& key) {
                 if (++records > max_records) return false;
                 if (key.subkey.empty() || owner_of(key) != owner) return true;
                 const RowPlace at = parts.find(name_of(key));
                 const std::optional<RowView> part = parts.row_at(at);
                 due += part && part->expires_at_ms == record.expires_at_ms &&
                        parts.life(*part, at.row_key) == Life::kCounted;
                 return true;
               });
  return records > max_records ? count_expired_in_directory(store, parts) : due;
}

}  // namespace syntropy

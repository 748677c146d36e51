#include "storage/types/watched_rows.h"

#include <xxhash.h>

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/commit/database_order.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/tick.h"
#include "storage/row/collection.h"
#include "storage/row/library_row.h"
#include "storage/types/stored_value.h"
#include "storage/types/streams/stream_reader.h"

namespace syntropy {
namespace {

uint64_t of_live_key(const void* bytes, size_t size, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes, size, seed) | 2;
}

// Each entry that is added raises the length, and each that goes raises `removed`. A stream that replaces
// this one has another `cleared`, or another tag in its last entry.
uint64_t of_stream(const StreamReader& stream, const CollectionHead& head) {
  const EntryId top = stream.top_id();
  const std::vector<TaggedId> last = stream.entries({top, top});
  const auto numbers =
      std::to_array<uint64_t>({head.cleared.stamp, head.expiry_version.stamp, stream.length(),
                               stream.meta().removed, last.empty() ? 0 : last.back().tag});
  return of_live_key(numbers.data(), sizeof(numbers), 0);
}

}  // namespace

uint64_t row_fingerprint(Tick& tick, uint16_t db, std::string_view key, HlcStamp since) {
  const std::optional<RowView> row = tick.get(db, key);
  const RowRef stored = tick.store().rows().located().row;
  if (row) {
    // The row stays as it is when a field expires.
    const uint64_t fields = count_fields_left(tick.store(), tick.physical_database(db), key, *row);
    return of_live_key(stored->value().data(), stored->value().size(), fields);
  }
  const auto of_absence = [&](HlcStamp gone_at) {
    return gone_at > since ? (gone_at << 2) | 1 : 0;
  };
  // Of what was purged since, nobody knows any more whether it had come and gone.
  if (!stored) return of_absence(purged_keys_up_to(tick));
  const Result<RowView> dead = decode_row(stored->value());
  return dead.ok() ? of_absence(dead->version.stamp) : 0;
}

uint64_t watch_fingerprint(Tick& tick, uint16_t db, std::string_view key, HlcStamp since) {
  const std::optional<RowView> row = tick.get(db, key);
  if (!row || (row->kind != RowKind::kStream && !is_spread(*row)))
    return row_fingerprint(tick, db, key, since);
  CollectionHead head = parse_collection(*row)->head;
  if (row->kind == RowKind::kStream)
    return of_stream(StreamReader(tick, stored_value(tick, db, key, *row)), head);
  head.purged = 0;
  std::string bytes;
  CollectionBuilder().finish(row->kind, row->version, std::move(head), &bytes);
  return of_live_key(bytes.data(), bytes.size(),
                     count_fields_left(tick.store(), tick.physical_database(db), key, *row));
}

bool has_first_row(Tick& tick, uint16_t db, std::string_view key) {
  return static_cast<bool>(tick.store().locate(db, key).row);
}

DroppedKeys::Fate fate_of_absent_key(Tick& tick, uint16_t db, std::string_view key, HlcStamp since,
                                     bool has_seen_own_writes) {
  TickStore& store = tick.store();
  const std::string& row_key = store.first_row_key(tick.physical_database(db), key);
  return store.shared().purge.dropped_keys().fate(row_key, since, has_seen_own_writes);
}

HlcStamp purged_keys_up_to(Tick& tick) { return tick.store().databases().purged_keys_up_to(); }

HlcStamp last_swap_stamp(Tick& tick) {
  const RowPlace at = tick.store().rows().find(kLibraryDb, database_order_row_key());
  if (!at.row) return 0;
  const Result<RowView> order = decode_row(at.row->value());
  return order.ok() ? order->version.stamp : 0;
}

}  // namespace syntropy

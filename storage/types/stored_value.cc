#include "storage/types/stored_value.h"

#include <algorithm>
#include <string>

#include "storage/keyspace/large/parts.h"
#include "storage/row/joinable.h"

namespace syntropy {

void write_state(Tick& tick, uint16_t db, std::string_view key, RowKind kind,
                 std::string_view state) {
  const std::optional<RowView> row = tick.get(db, key);
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.locate(db, key);
  if (!at.known) return;  // the command will be run again, or fail
  // Two such values are joined only if they have one origin, and this edge doesn't know its hub's.
  const SiteState& site = store.shared().site;
  if (site.writes_before_loading() && site.list()->own().scope.may_write(key)) {
    return store.rows().fail(Status::invalid_argument(
        "this edge can't add to a HyperLogLog until it has copied its hub"));
  }
  Joinable value;
  if (!row) {
    value.version = store.origin_version(at);
  } else if (row->kind == kind) {
    value = *parse_joinable(*row);
  } else {
    value.version = has_parts(*row) ? store.next_version(at) : row->version;
    value.expires_at_ms = row->expires_at_ms;
  }
  const HlcStamp floor =
      std::max({store.write_floor(at), value.version.stamp, value.changed.stamp});
  value.changed = {store.stamp_above(floor), store.shared().versions.writer()};
  value.state = state;
  store.write_encoded(at, encode_joinable(kind, value));
  tick.set_changes(tick.take_changes() + 1);
}

KeyUses::Use use_of(Tick& tick, uint16_t db, std::string_view key, const RowView& row) {
  TickStore& store = tick.store();
  const uint64_t written_ms = hlc_ms(*newest_stamp_of(row));
  return store.shared().uses->of(store.locate(db, key).hash, written_ms, tick.now_ms());
}

void reset_use(Tick& tick, uint16_t db, std::string_view key, std::optional<KeyUses::Use> use) {
  TickStore& store = tick.store();
  const uint64_t hash = store.locate(db, key).hash;
  store.shared().uses->forget(hash);
  if (use) store.shared().uses->give(hash, tick.now_ms(), *use);
}

uint64_t part_count(Tick& tick, const StoredValue& value) {
  if (!has_parts(value.row)) return 0;
  return Parts(tick.store(), {value.physical_db, value.key, value.row.kind}).summary().listed;
}

bool has_expiring_parts(Tick& tick, const StoredValue& value) {
  return has_parts(value.row) &&
         Parts(tick.store(), {value.physical_db, value.key, value.row.kind}).summary().expiring !=
             0;
}

uint64_t part_bytes(Tick& tick, const StoredValue& value, uint64_t samples) {
  if (!has_parts(value.row)) return 0;
  const Parts parts(tick.store(), {value.physical_db, value.key, value.row.kind});
  const uint64_t listed = parts.summary().listed;
  const bool reads_all = samples >= listed;
  if (!tick.long_command().allow_read(std::min(samples, listed))) return 0;
  uint64_t bytes = 0;
  uint64_t sampled = 0;
  // The entries of a stream come last.
  uint64_t position = value.row.kind == RowKind::kStream && !reads_all ? listed - samples : 0;
  // It goes on after a miss, so that one fetch brings all that is missing.
  while (sampled < samples && position < PartDirectory::kEnd && tick.error().ok()) {
    const uint64_t from = position;
    for (const std::string& name : parts.names_from(&position)) {
      const RowPlace at = parts.find(name);
      bytes += at.row_key.size() + (at.row ? at.row->value().size() : 0);
      ++sampled;
    }
    if (!tick.misses().empty() && (!reads_all || position == from)) break;
  }
  if (sampled == 0) return 0;
  return bytes / sampled * listed + bytes % sampled * listed / sampled;
}

}  // namespace syntropy

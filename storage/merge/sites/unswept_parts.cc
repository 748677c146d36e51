#include "storage/merge/sites/unswept_parts.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/merge/background_commit.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

// Without the keyspace's lock. Moves `*from` on, to empty at the end of the slot.
Result<std::vector<std::string>> find_unswept_parts(Keyspace& keyspace, uint16_t slot,
                                                    std::string* from) {
  constexpr size_t kPartsPerCommit = 256;
  TickStore store(keyspace.shared());
  store.rows().begin_command(ReadTier::kDisk);
  std::vector<std::string> dead;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (dead.size() == kPartsPerCommit) {
      *from = row_key;
      return false;
    }
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    const bool is_part = key.ok() && row.ok() && !key->subkey.empty() &&
                         store.shared().databases.has_values(key->db);
    if (is_part && Parts(store, owner_of(*key)).life(*row, row_key) != Life::kCounted)
      dead.emplace_back(row_key);
    return true;
  };
  store.rows().walk(std::exchange(*from, {}), parts_end(slot), visit);
  if (!store.rows().ok()) return store.rows().outcome();
  return dead;
}

Status remove_parts_that_are_dead(Tick& tick, const std::vector<std::string>& row_keys) {
  TickStore& store = tick.store_to_write();
  // A slot move may have brought the list. Other sites may then need the dead parts.
  if (store.shared().site.is_linked()) return {};
  // A value that seems dead may just lack its newest rows.
  if (store.shared().moves.imports != 0)
    return Status::unavailable("slots are moving to this shard: try again when they have arrived");
  for (const std::string& row_key : row_keys) {
    const RowKeyView key = *decode_row_key(row_key);
    Parts parts(store, owner_of(key));
    RowPlace at = store.rows().find(key.db, row_key);
    const std::optional<RowView> part = parts.row_at(at);
    if (!part || parts.life(*part, row_key) == Life::kCounted) continue;
    parts.remove(at, name_of(key), *newest_stamp_of(*part));
    parts.save();
  }
  return tick.error();
}

Result<std::set<uint16_t>> slots_with_sweep_records(Keyspace& keyspace) {
  TickStore store(keyspace.shared());
  store.rows().begin_command(ReadTier::kDisk);
  std::set<uint16_t> slots;
  store.rows().walk(std::string(1, kPartSweepPrefix), std::string(1, kPartExpiryPrefix),
                    [&slots](std::string_view key, std::string_view) {
                      const Result<PartOwner> owner = owner_of_record(key);
                      if (owner.ok()) slots.insert(slot_of(owner->key));
                      return true;
                    });
  if (!store.rows().ok()) return store.rows().outcome();
  return slots;
}

}  // namespace

Status remove_unswept_parts(Keyspace& keyspace) {
  const Result<std::set<uint16_t>> slots = slots_with_sweep_records(keyspace);
  if (!slots.ok()) return slots.status();
  for (const uint16_t slot : *slots) {
    for (std::string from = parts_begin(slot); !from.empty();) {
      const Result<std::vector<std::string>> dead = find_unswept_parts(keyspace, slot, &from);
      if (!dead.ok()) return dead.status();
      if (dead->empty()) continue;
      Status done = keyspace.fetch(*dead);
      if (done.ok()) {
        done = commit_in_background(
            keyspace, [&dead](Tick& tick) { return remove_parts_that_are_dead(tick, *dead); });
      }
      if (!done.ok()) return done;
    }
  }
  return {};
}

}  // namespace syntropy

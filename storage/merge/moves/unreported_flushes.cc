#include "storage/merge/moves/unreported_flushes.h"

#include <optional>
#include <string>
#include <utility>

#include "storage/keyspace/tick_store.h"

namespace syntropy {
namespace {

using UnreportedFlushes = std::map<uint16_t, SlotRanges>;

UnreportedFlushes read_unreported_flushes(TickStore& store) {
  UnreportedFlushes flushes;
  const std::optional<RowView> row = read_feed_row(store.rows(), unreported_flushes_key());
  ByteReader reader(row ? row->payload : std::string_view());
  for (uint16_t db = 0; reader.read_fixed16_le(&db);) {
    Result<SlotRanges> slots = SlotRanges::decode(&reader);
    if (!slots.ok()) break;
    flushes[db] = *std::move(slots);
  }
  return flushes;
}

void write_unreported_flushes(TickStore& store, const UnreportedFlushes& flushes) {
  std::string payload;
  for (const auto& [db, slots] : flushes) {
    if (slots.empty()) continue;
    put_fixed16_le(&payload, db);
    slots.encode(&payload);
  }
  write_feed_row(store, unreported_flushes_key(), payload);
}

}  // namespace

void note_unreported_flush(TickStore& store, uint16_t db, const SlotRanges& slots) {
  if (slots.empty()) return;
  UnreportedFlushes flushes = read_unreported_flushes(store);
  if (flushes[db].contains(slots)) return;
  flushes[db].add(slots);
  write_unreported_flushes(store, flushes);
}

std::map<uint16_t, SlotRanges> take_unreported_flushes(TickStore& store, const SlotRanges& slots) {
  UnreportedFlushes flushes = read_unreported_flushes(store);
  UnreportedFlushes taken;
  for (auto& [db, noted] : flushes) {
    if (!noted.intersects(slots)) continue;
    taken[db] = noted.intersection(slots);
    noted.remove(slots);
  }
  if (!taken.empty()) write_unreported_flushes(store, flushes);
  return taken;
}

}  // namespace syntropy

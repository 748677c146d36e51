#include "storage/keyspace/commit/database_order.h"

#include <algorithm>
#include <numeric>
#include <vector>

#include "storage/row/library_row.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

Result<std::vector<uint16_t>> order_in(const Overlay::Entry& entry, size_t databases) {
  std::vector<uint16_t> own(databases);
  std::iota(own.begin(), own.end(), uint16_t{0});
  if (entry.removed()) return own;
  const Result<RowView> row = decode_row(entry.current->value());
  Result<std::vector<uint16_t>> order = row.ok() ? decode_database_map(row->payload) : row.status();
  if (!order.ok()) return order;
  while (order->size() < databases) order->push_back(static_cast<uint16_t>(order->size()));
  std::vector<uint16_t> sorted = *order;
  std::ranges::sort(sorted);
  if (sorted == own) return order;
  return Status::invalid_argument(
      "SWAPDB has exchanged a database that this node lacks: start it with 'databases' at least " +
      std::to_string(order->size()));
}

}  // namespace

const std::string& database_order_row_key() {
  static const std::string kRowKey = [] {
    std::string key(kLibraryPrefix);
    key.append(1, '\0').append("databases");
    std::string row_key;
    encode_row_key(kLibraryDb, key, {}, &row_key);
    return row_key;
  }();
  return kRowKey;
}

void write_database_order(TickStore& store) {
  std::vector<uint16_t> order(store.shared().databases.count);
  for (size_t db = 0; db < order.size(); ++db) {
    order[db] = store.databases().physical(static_cast<uint16_t>(db));
  }
  while (!order.empty() && order.back() == order.size() - 1) order.pop_back();
  const TickRows::UseDisk disk(store.rows());
  RowPlace& at = store.rows().locate(kLibraryDb, database_order_row_key());
  if (!at.known) return;
  // Compaction would drop a tombstone, and a watch needs the stamp of the last swap.
  const bool is_deleted = order.empty() && store.shared().keeps_dead_rows();
  const RowKind kind = is_deleted ? RowKind::kTombstone : RowKind::kString;
  store.write_row(at, RowView{kind, store.next_version(at), 0, encode_database_map(order)});
}

Status apply_database_order(TickStore& store) {
  const Overlay::Entry* changed = nullptr;
  store.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    if (entry.db == kLibraryDb && entry.current->key() == database_order_row_key())
      changed = &entry;
  });
  if (changed == nullptr) return {};
  Result<std::vector<uint16_t>> order = order_in(*changed, store.shared().databases.count);
  if (!order.ok()) return order.status();
  store.databases().set_order(std::move(*order));
  return {};
}

}  // namespace syntropy

#include "storage/keyspace/commit/database_order.h"

#include "storage/row/library_row.h"

namespace syntropy {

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

void note_database_swap(TickStore& store) {
  const TickRows::UseDisk disk(store.rows());
  RowPlace& at = store.rows().locate(kLibraryDb, database_order_row_key());
  if (at.known) store.write_row(at, RowView{RowKind::kString, store.next_version(at), 0, {}});
}

}  // namespace syntropy

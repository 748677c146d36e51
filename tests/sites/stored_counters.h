// Makes the rows that sites stored before they had histories (storage/migrate/sites_counters.h).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "tests/sites/lone_store.h"

namespace syntropy::testing {

/// The encoded row, in which each entry of a counter has begun with its last increment.
inline std::string with_sinces(RowView row) {
  std::string encoded;
  if (is_collection(row.kind)) {
    const CollectionView view = *parse_collection(row);
    CollectionBuilder builder;
    ElementReader reader(view.elements);
    for (ElementView element; reader.next(&element);) {
      const std::string changed = with_sinces(element.row());
      builder.add(element.name, changed, *decode_row(changed));
    }
    builder.finish(row.kind, row.version, view.head, &encoded);
    return encoded;
  }
  std::string payload;
  if (row.kind == RowKind::kCounter) {
    Counter counter = *parse_counter(row);
    for (CounterEntry& entry : counter.entries) entry.since = entry.stamp;
    encode_counter(counter, &payload);
    row.payload = payload;
  }
  encode_row(row, &encoded);
  return encoded;
}

/// The rows of a store that is not linked, as such a site would have written them.
inline std::vector<SiteRow> rows_with_sinces(LoneStore& store) {
  std::vector<SiteRow> rows = store.rows();
  for (SiteRow& row : rows) row.value = with_sinces(*decode_row(row.value));
  return rows;
}

/// The deletion of "key" by such a site. It takes all that is older.
inline SiteRow deletion_by_time(Version version) {
  SiteRow row;
  encode_row_key(0, "key", {}, &row.key);
  encode_row({RowKind::kTombstone, version, 0, {}}, &row.value);
  return row;
}

}  // namespace syntropy::testing

#include "storage/types/stored_value.h"

#include <deque>
#include <string>
#include <vector>

#include "storage/base/limits.h"
#include "storage/keyspace/large/parts.h"
#include "storage/types/collection_reader.h"
#include "storage/types/list.h"
#include "storage/types/stream.h"
#include "storage/types/string_reader.h"

namespace syntropy {

Status copy_value(Tick& tick, const StoredValue& value, uint16_t db, std::string_view key) {
  if (is_string(value.row)) {
    tick.put(db, key, RowKind::kString, StringReader(tick, value).all(), value.row.expires_at_ms);
    return {};
  }
  const CollectionReader source(tick, value);
  if (source.size() > kMostElementsAtOnce) return too_large_collection();
  if (value.row.kind == RowKind::kStream) {
    const StreamContent content = StreamReader(tick, value).content();
    Stream(tick, db, key).replace(content, key_expiry(value.row));
    return {};
  }
  if (value.row.kind == RowKind::kList) {
    const std::vector<NamedValue> copied = OrderedReader(tick, value).copy({0, source.size()});
    std::vector<std::string_view> values;
    values.reserve(copied.size());
    for (const NamedValue& element : copied) values.push_back(element.value);
    put_list(tick, db, key, values, key_expiry(value.row));
    return {};
  }
  std::deque<std::string> texts;
  std::vector<ElementChange> elements;
  DigitsBuffer digits;
  source.for_each([&](std::string_view name, const RowView& row) {
    ElementChange& element = elements.emplace_back();
    element.name = texts.emplace_back(name);
    element.value = texts.emplace_back(string_value(row, &digits));
    element.expires_at_ms = row.expires_at_ms;
  });
  tick.put_elements(db, key, value.row.kind, elements, key_expiry(value.row));
  return {};
}

uint64_t part_bytes(Tick& tick, const StoredValue& value, uint64_t samples) {
  if (!has_parts(value.row)) return 0;
  const Parts parts(tick.store(), {value.physical_db, value.key, value.row.kind});
  const uint64_t listed = parts.summary().listed;
  const bool reads_all = samples >= listed;
  if (!tick.allow_long_read(std::min(samples, listed))) return 0;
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

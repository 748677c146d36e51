#include "storage/types/cardinality.h"

#include <algorithm>

#include "storage/row/sketch.h"
#include "storage/types/string_reader.h"

namespace syntropy {

Status read_registers(Tick& tick, uint16_t db, std::string_view key, HyperLogLog* registers) {
  constexpr uint64_t kEnoughBytes = 3 * HyperLogLog::kRegisters;  // no good one is that long
  StringReader string(tick, db, key);
  return string.exists() ? registers->unite(string.read(0, kEnoughBytes)) : Status();
}

void write_registers(Tick& tick, uint16_t db, std::string_view key, const HyperLogLog& registers) {
  const std::optional<RowView> row = tick.get(db, key);
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.locate(db, key);
  if (!at.known) return;  // the command will be run again, or fail
  Sketch sketch;
  if (!row) {
    sketch.version = store.origin_version(at);
  } else if (row->kind == RowKind::kSketch) {
    sketch = *parse_sketch(*row);
  } else {
    sketch.version = has_parts(*row) ? store.next_version(at) : row->version;
    sketch.expires_at_ms = row->expires_at_ms;
  }
  const HlcStamp floor =
      std::max({store.write_floor(at), sketch.version.stamp, sketch.changed.stamp});
  sketch.changed = {store.stamp_above(floor), store.shared().versions.writer()};
  const std::string bytes = registers.encode();
  sketch.bytes = bytes;
  store.write_encoded(at, encode_sketch(sketch));
  tick.set_changes(tick.take_changes() + 1);
}

Result<bool> observe_elements(Tick& tick, uint16_t db, std::string_view key,
                              std::span<const std::string_view> elements) {
  constexpr size_t kFewElements = 8;
  const std::optional<RowView> row = tick.get(db, key);
  if (row && row->kind == RowKind::kSketch && elements.size() <= kFewElements) {
    const std::string_view bytes = parse_sketch(*row)->bytes;
    const auto is_news = [&](std::string_view element) {
      return HyperLogLog::would_change(bytes, element);
    };
    if (std::ranges::none_of(elements, is_news)) return false;
  }
  HyperLogLog registers;
  if (const Status read = read_registers(tick, db, key, &registers); !read.ok()) return read;
  bool changed = !row;
  for (const std::string_view element : elements) changed |= registers.add(element);
  if (changed) write_registers(tick, db, key, registers);
  return changed;
}

}  // namespace syntropy

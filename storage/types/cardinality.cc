#include "storage/types/cardinality.h"

#include <algorithm>

#include "storage/row/joinable.h"
#include "storage/types/string_reader.h"

namespace syntropy {

Status read_registers(Tick& tick, uint16_t db, std::string_view key, HyperLogLog* registers) {
  constexpr uint64_t kEnoughBytes = 3 * HyperLogLog::kRegisters;  // no good one is that long
  StringReader string(tick, db, key);
  return string.exists() ? registers->unite(string.read(0, kEnoughBytes)) : Status();
}

void write_registers(Tick& tick, uint16_t db, std::string_view key, const HyperLogLog& registers) {
  write_state(tick, db, key, RowKind::kSketch, registers.encode());
}

Result<bool> observe_elements(Tick& tick, uint16_t db, std::string_view key,
                              std::span<const std::string_view> elements) {
  constexpr size_t kFewElements = 8;
  const std::optional<RowView> row = tick.get(db, key);
  if (row && row->kind == RowKind::kSketch && elements.size() <= kFewElements) {
    const std::string_view bytes = parse_joinable(*row)->state;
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

#include "storage/types/cardinality.h"

#include <algorithm>
#include <array>

#include "storage/base/request_budget.h"
#include "storage/row/joinable.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

Status unite_string(StringReader& string, HyperLogLog* registers) {
  constexpr uint64_t kEnoughBytes = 3 * HyperLogLog::kRegisters;  // no good one is that long
  if (string.is_other_type()) return Status::invalid_argument("the key holds no string");
  if (!string.exists()) return {};
  constexpr uint64_t kBytesPerStep = 16;  // registers are unpacked one by one
  RequestBudget::current().take_steps(std::min(string.size(), kEnoughBytes) / kBytesPerStep);
  return registers->unite(string.read(0, kEnoughBytes));
}

// As write_state(), but the registers are copied once at most.
void raise_dense_row(Tick& tick, uint16_t db, std::string_view key, Joinable sketch,
                     std::span<const std::string_view> elements) {
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.locate(db, key);
  sketch.changed = {store.stamp_above(std::max(store.write_floor(at), sketch.changed.stamp)),
                    store.shared().versions.writer()};
  const std::string_view registers = std::exchange(sketch.state, {});
  std::array<char, kMaxJoinableHeadBytes> head_room{};
  ByteWriter head_writer(head_room.data());
  write_joinable(&head_writer, RowKind::kSketch, sketch);
  const std::string_view head(head_room.data(), head_writer.end());
  tick.set_changes(tick.take_changes() + 1);
  if (elements.size() == 1) {
    std::array<char, 4> room{};
    Splice splices[] = {{0, at.row->value_bytes() - registers.size(), head},
                        HyperLogLog::dense_splice(registers, elements.front(), &room)};
    splices[1].offset += splices[0].dropped;
    return store.splice_row(at, splices);
  }
  RowRef block = RowBlock::make_draft(at.hash, at.row_key, head.size() + registers.size(),
                                      at.row->memo_room());
  ByteWriter writer(block->draft());
  writer.write_bytes(head);
  writer.write_bytes(registers);
  for (const std::string_view element : elements)
    HyperLogLog::add_to_dense(block->draft() + head.size(), element);
  store.write_block(at, std::move(block));
}

bool observe_dense(Tick& tick, uint16_t db, std::string_view key, const Joinable& sketch,
                   std::span<const std::string_view> elements) {
  const auto news = std::ranges::find_if(elements, [&](std::string_view element) {
    return HyperLogLog::would_change(sketch.state, element);
  });
  if (news == elements.end()) return false;
  raise_dense_row(tick, db, key, sketch, {news, elements.end()});
  return true;
}

bool observe_sparse(Tick& tick, uint16_t db, std::string_view key, std::string state,
                    std::span<const std::string_view> elements) {
  bool changed = false;
  for (const std::string_view element : elements) changed |= HyperLogLog::add_to(&state, element);
  if (changed) write_state(tick, db, key, RowKind::kSketch, state);
  return changed;
}

}  // namespace

Status read_registers(Tick& tick, uint16_t db, std::string_view key, HyperLogLog* registers) {
  StringReader string(tick, db, key);
  return unite_string(string, registers);
}

Result<uint64_t> estimate_elements(Tick& tick, uint16_t db, std::string_view key) {
  const std::optional<StoredValue> value = find_value(tick, db, key);
  if (!value) return uint64_t{0};
  if (value->row.kind == RowKind::kSketch) {
    const RowBlock& block = *tick.store().rows().located().row.get();
    if (const std::string_view known = block.memo(); !known.empty())
      return load_le<uint64_t>(known.data());
    const uint64_t estimate = HyperLogLog::estimate_of(parse_joinable(value->row)->state);
    std::array<char, sizeof(uint64_t)> memo{};
    store_le<uint64_t>(memo.data(), estimate);
    block.extend_memo(0, {memo.data(), memo.size()});
    return estimate;
  }
  StringReader string(tick, *value);
  HyperLogLog registers;
  if (const Status read = unite_string(string, &registers); !read.ok()) return read;
  return registers.estimate();
}

void write_registers(Tick& tick, uint16_t db, std::string_view key, const HyperLogLog& registers) {
  write_state(tick, db, key, RowKind::kSketch, registers.encode());
}

Result<bool> observe_elements(Tick& tick, uint16_t db, std::string_view key,
                              std::span<const std::string_view> elements) {
  constexpr size_t kFewElements = 16;  // each walks a sparse one; for more, decoding it is quicker
  const std::optional<RowView> row = tick.get(db, key);
  if (row && row->kind == RowKind::kSketch) {
    const Joinable sketch = *parse_joinable(*row);
    if (HyperLogLog::is_dense(sketch.state)) return observe_dense(tick, db, key, sketch, elements);
    if (elements.size() <= kFewElements)
      return observe_sparse(tick, db, key, std::string(sketch.state), elements);
  }
  HyperLogLog registers;
  if (const Status read = read_registers(tick, db, key, &registers); !read.ok()) return read;
  bool changed = !row;
  for (const std::string_view element : elements) changed |= registers.add(element);
  if (changed) write_registers(tick, db, key, registers);
  return changed;
}

}  // namespace syntropy

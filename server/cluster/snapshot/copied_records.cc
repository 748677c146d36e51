#include "server/cluster/snapshot/copied_records.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <memory>

#include "server/cluster/trees/slot_marks.h"
#include "storage/base/coding.h"
#include "storage/engine/commit_log.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

constexpr uint32_t kPageRanges = 4;  // pages and nodes are most of an index

RecordRange range_of_prefix(char prefix) {
  return {std::string(1, prefix), std::string(1, static_cast<char>(prefix + 1))};
}

// For an index record of a slot that isn't among `slots`: where the next record of its kind may lie that is.
std::string next_wanted_key(char prefix, uint16_t slot, const SlotRanges& slots) {
  const auto next = std::ranges::upper_bound(slots.ranges(), slot, {}, &SlotRange::first);
  return part_records_of_slot(prefix, next == slots.ranges().end() ? kSlotCount : next->first);
}

}  // namespace

RecordRange field_expiry_range() { return range_of_prefix(kPartExpiryPrefix); }

std::vector<RecordRange> index_ranges() {
  std::vector<RecordRange> ranges = {range_of_prefix(kPartSummaryPrefix),
                                     range_of_prefix(kPartSweepPrefix), field_expiry_range()};
  RecordRange pages = range_of_prefix(kPartPagePrefix);
  for (uint32_t i = 1; i < kPageRanges; ++i) {
    const std::string cut = part_records_of_slot(kPartPagePrefix, kSlotCount / kPageRanges * i);
    ranges.push_back({pages.from, cut});
    pages.from = cut;
  }
  ranges.push_back(pages);
  return ranges;
}

std::vector<RecordRange> closing_ranges(const RowCoverage& primary) {
  // Up to that time, the rows don't tell which of them have been drained.
  const uint64_t drained_ms = std::max(primary.watermark.expires_at_ms, primary.overrun.until_ms);
  const std::string drained_end =
      drained_ms == UINT64_MAX ? expiry_keys_end() : expiry_position(drained_ms + 1);
  return {range_of_prefix(kMetaPrefix),
          {std::string(1, kExpiryPrefix), drained_end},
          {kPartWatermarkKey, "\xFF"}};
}

std::optional<uint16_t> owning_slot(std::string_view key) {
  if (key < kPartRecordsBegin || key >= kPartWatermarkKey) return std::nullopt;
  const size_t at = key.front() == kPartExpiryPrefix ? 1 + sizeof(uint64_t) : 1;
  if (key.size() < at + sizeof(uint16_t)) return std::nullopt;
  const auto slot = load_be<uint16_t>(key.data() + at);
  return slot < kSlotCount ? std::optional(slot) : std::nullopt;
}

std::optional<uint64_t> check_of_record(std::string_view key, std::string_view value,
                                        const RowCoverage& coverage) {
  if (!owning_slot(key)) return std::nullopt;
  if (key.front() != kPartExpiryPrefix) {
    const std::optional<IndexMark> mark = mark_of_index_record(key, value, coverage);
    return mark ? std::optional(mark->check) : std::nullopt;
  }
  const std::optional<PartRecord> record = decode_part_record(value);
  if (record && record->stamp <= coverage.flush_stamp(record->db)) return std::nullopt;
  return XXH3_64bits_withSeed(value.data(), value.size(), XXH3_64bits(key.data(), key.size()));
}

bool is_copied_record(std::string_view key, const SlotRanges& slots) {
  if (const std::optional<uint16_t> slot = owning_slot(key)) return slots.contains(*slot);
  return key >= kLocalKeysBegin && !is_engine_record(key);
}

Result<std::string> walk_copied_records(Engine& engine, const EngineSnapshot* snapshot,
                                        const RecordRange& range, const SlotRanges& slots,
                                        uint64_t max_bytes, const RecordVisitor& visit) {
  assert(range.from < range.end && max_bytes > 0);
  const std::unique_ptr<EngineIterator> at = engine.iterate(range.from, range.end, snapshot);
  uint64_t bytes = 0;
  for (at->seek(range.from); at->valid();) {
    const std::string_view key = at->key();
    if (bytes >= max_bytes) return std::string(key);
    bytes += key.size() + at->value().size();
    if (is_copied_record(key, slots)) {
      if (Status visited = visit(key, at->value()); !visited.ok()) return visited;
    } else if (const std::optional<uint16_t> slot = owning_slot(key);
               slot && key.front() != kPartExpiryPrefix) {
      const std::string wanted = next_wanted_key(key.front(), *slot, slots);
      if (wanted >= range.end) return range.end;
      at->seek(wanted);
      continue;
    }
    at->next();
  }
  if (!at->status().ok()) return at->status();
  return range.end;
}

}  // namespace syntropy

#include "storage/keyspace/large/part_check.h"

#include <map>

#include "storage/keyspace/large/parts.h"

namespace syntropy {
namespace {

// What the rows of one owner add up to.
struct Tally {
  PartSummary stored;
  uint64_t rows = 0;
  uint64_t listed = 0;
  uint64_t expiring = 0;
  uint64_t names = 0;    // the sum of the listed ones' hashes
  uint64_t entries = 0;  // the same of their OrderEntry
  bool lacks_expiry_record = false;
};

uint64_t hash_of_entry(std::string_view key, std::string_view value) {
  return uint64_t{row_hash(key)} * (row_hash(value) | 1);
}

bool has_right_order(TickRows& rows, const PartOwner& owner, Tally& tally) {
  const std::string head_key = owner.head_key();
  const OrderIndex order(rows, owner, head_key, tally.stored);
  uint64_t entries = 0;
  uint64_t rank = 0;
  std::string last;
  order.walk(0, tally.listed, false, [&](const OrderNode& leaf, size_t, size_t to) {
    if (to != leaf.size() || order.rank(leaf.key(0)) != rank) return false;
    for (size_t i = 0; i < to; ++i, ++rank) {
      if (rank != 0 && leaf.key(i) <= last) return false;
      last = leaf.key(i);
      entries += hash_of_entry(last, leaf.value(i));
    }
    return true;
  });
  return rows.ok() && entries == tally.entries;
}

// Empty if all is right.
std::string judge(TickRows& rows, const PartOwner& owner, Tally& tally) {
  const PartSummary& stored = tally.stored;
  if (stored.listed != tally.listed) {
    return std::to_string(stored.listed) + " elements are counted, " +
           std::to_string(tally.listed) + " are there";
  }
  if (stored.rows != tally.rows || stored.expiring != tally.expiring)
    return "its dead or expiring elements are miscounted";
  if (tally.lacks_expiry_record) return "an element that expires is not in the expiry index";
  const RowPlace head = rows.find(owner.db, owner.head_key());
  const bool has_head = head.row && kind_of_parts(head.row->value()) == owner.kind;
  if (has_head && part_floor(*decode_row(head.row->value()), owner.kind) > stored.floor)
    return "deleted elements are counted";
  if (is_ordered(owner.kind) && !has_right_order(rows, owner, tally))
    return "its order index doesn't have the elements that are there";
  if (is_sequence(owner.kind)) return {};
  const std::string head_key = owner.head_key();
  const PartDirectory directory(rows, owner, head_key, tally.stored);
  uint64_t names = 0;
  for (uint64_t number = 0; number < stored.pages && rows.ok(); ++number) {
    const PartDirectory::Page page = directory.read(number);
    for (const std::string_view name : page.names) names += row_hash(name);
  }
  return rows.ok() && names == tally.names
             ? ""
             : "its directory doesn't list the elements that are there";
}

}  // namespace

Status check_parts(const RowCoverage& coverage, uint16_t first_slot, uint16_t last_slot,
                   const PartProblems& problem) {
  RowCache none(0);
  TickRows rows(*coverage.engine, none);
  rows.begin_command(ReadTier::kDisk);
  rows.read_from(coverage.snapshot);
  const ExpiryWatermark drained = part_watermark(rows);
  std::map<std::string, Tally> tallies;  // by the key of the summary
  rows.walk(
      part_records_of_slot(kPartSummaryPrefix, first_slot),
      part_records_of_slot(kPartSummaryPrefix, last_slot + 1),
      [&](std::string_view key, std::string_view value) {
        const Result<PartOwner> owner = owner_of_record(key);
        const Result<PartSummary> summary = decode_part_summary(value);
        if (owner.ok() && summary.ok() && summary->newest.stamp > coverage.flush_stamp(owner->db)) {
          tallies[std::string(key)].stored = *summary;
        }
        return true;
      });
  const auto count = [&](std::string_view row_key, std::string_view value) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> part = decode_row(value);
    if (!key.ok() || !part.ok() || key->subkey.empty()) return true;
    if (part->version.stamp <= coverage.flush_stamp(key->db)) return true;
    const PartOwner owner = owner_of(*key);
    Tally& tally = tallies[part_record_key(kPartSummaryPrefix, owner.head_key(), owner.kind)];
    ++tally.rows;
    const uint64_t expires_at_ms = part->expires_at_ms;
    if (expires_at_ms != 0 && !rows.record(part_expiry_key(expires_at_ms, row_key)))
      tally.lacks_expiry_record = true;
    const auto is_drained = [&] { return drained.covers(expires_at_ms, row_key); };
    if (life_of_part(*part, tally.stored.floor, is_drained) != Life::kCounted) return true;
    ++tally.listed;
    tally.expiring += expires_at_ms != 0;
    tally.names += row_hash(name_of(*key));
    if (!is_ordered(owner.kind)) return true;
    const OrderEntry entry(owner.kind, name_of(*key), *part);
    tally.entries += hash_of_entry(entry.key, entry.value);
    return true;
  };
  for (const uint16_t slot : slots_with_parts(rows, first_slot, last_slot)) {
    rows.walk(parts_begin(slot), parts_end(slot), count);
  }
  if (!rows.ok()) return rows.outcome();
  for (auto& [key, tally] : tallies) {
    rows.begin_command(ReadTier::kDisk);
    const PartOwner owner = *owner_of_record(key);
    if (const std::string what = judge(rows, owner, tally); !what.empty()) problem(owner, what);
  }
  return {};
}

}  // namespace syntropy

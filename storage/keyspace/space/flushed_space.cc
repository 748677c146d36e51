#include "storage/keyspace/space/flushed_space.h"

#include <xxhash.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "storage/base/slot.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

using Slots = DatabaseSlots::Slots;

// The first row key of an area in each of the slots, and the key behind the last one. An area is a
// physical database, or kPartsArea.
std::vector<std::string> bounds_of(const Slots& slots, uint16_t area) {
  std::vector<std::string> bounds;
  const bool is_last = area == UINT16_MAX;
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (!slots[slot]) continue;
    encode_row_position(slot, area, 0, &bounds.emplace_back());
    encode_row_position(static_cast<uint16_t>(slot + is_last), static_cast<uint16_t>(area + 1), 0,
                        &bounds.emplace_back());
  }
  return bounds;
}

// Visits the records between each pair of bounds. False: `visit` has returned false, or a read has
// failed.
template <class Visit>
bool walk_between(Engine& engine, const std::vector<std::string>& bounds, const Visit& visit) {
  if (bounds.empty()) return true;
  const std::unique_ptr<EngineIterator> at = engine.iterate(bounds.front(), bounds.back(), nullptr);
  for (size_t i = 0; i < bounds.size(); i += 2) {
    const std::string& end = bounds[i + 1];
    for (at->seek_before(bounds[i], end); at->valid() && at->key() < end; at->next()) {
      if (!visit(at->key(), at->value())) return false;
    }
    if (!at->status().ok()) return false;
  }
  return true;
}

// About how many bytes lie between each pair of bounds, in all.
double stored_bytes_between(const Engine& engine, const std::vector<std::string>& bounds) {
  if (bounds.empty()) return 0;
  const std::vector<uint64_t> sizes = engine.sizes(bounds);
  uint64_t bytes = 0;
  for (size_t i = 0; i < sizes.size(); i += 2) bytes += sizes[i];
  return static_cast<double>(bytes);
}

// The bytes of a database's flushed first rows, which are about `dead_share` of its first rows. The
// sizes of ranges leave out much of a database that has few keys in a slot, so its first rows are read.
double flushed_key_bytes(const SharedState& shared, uint16_t db, double dead_share,
                         double enough_bytes) {
  constexpr int kMaxRowsRead = 8192;
  const std::vector<std::string> bounds = bounds_of(shared.slots->flushed(db), db);
  double bytes = 0;
  int read = 0;
  const bool has_read_all = walk_between(shared.engine, bounds, [&](auto key, auto value) {
    if (shared.purge.may_drop(key, value)) bytes += static_cast<double>(key.size() + value.size());
    return ++read < kMaxRowsRead && bytes < enough_bytes;
  });
  if (has_read_all) return bytes;
  return std::max(bytes, dead_share * stored_bytes_between(shared.engine, bounds));
}

// The bytes of the flushed parts in these slots. Their share is that in the first summaries.
double flushed_part_bytes(const SharedState& shared, const Slots& slots) {
  constexpr int kMaxSummaries = 50'000;
  std::vector<std::string> summaries;
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    if (!slots[slot]) continue;
    summaries.push_back(part_records_of_slot(kPartSummaryPrefix, slot));
    summaries.push_back(part_records_of_slot(kPartSummaryPrefix, slot + 1));
  }
  uint64_t all = 0;
  uint64_t flushed = 0;
  int read = 0;
  walk_between(shared.engine, summaries, [&](auto key, auto value) {
    if (const Result<PartSummary> summary = decode_part_summary(value); summary.ok()) {
      all += summary->rows;
      if (shared.purge.may_drop(key, value)) flushed += summary->rows;
    }
    return ++read < kMaxSummaries;
  });
  if (flushed == 0) return 0;
  return stored_bytes_between(shared.engine, bounds_of(slots, kPartsArea)) *
         static_cast<double>(flushed) / static_cast<double>(all);
}

// Reads the covered rows of databases, while that costs clearly less than reading the whole store.
// Writers wait meanwhile, so it also gives up after some milliseconds of work.
class FlushedRowReader {
 public:
  explicit FlushedRowReader(const SharedState& shared)
      : shared_(shared), budget_bytes_(std::min(kMaxBytes, stored_row_bytes(shared.engine) / 2)) {}

  /// False: it has given up.
  bool read(uint16_t db) {
    const Slots slots = shared_.slots->rows(db);
    const uint64_t seeks = slots.count() * (shared_.parts.any ? 2 : 1);
    seeks_ += seeks;
    if (seeks_ > kMaxSeeks || !spend(seeks * kBytesPerSeek)) return false;
    if (seeks == 0) return true;
    const auto visit = [&](auto key, auto value) { return take(db, key, value); };
    return walk_between(shared_.engine, bounds_of(slots, db), visit) &&
           (!shared_.parts.any ||
            walk_between(shared_.engine, bounds_of(slots, kPartsArea), visit));
  }

  void move_to(RowChanges* changes, std::vector<RowRef>* kept) {
    for (const RowRef& row : rows_) changes->dropped.push_back(row.get());
    // The commit may write to the same keys after its flush.
    changes->keys.insert(changes->keys.begin(), keys_.begin(), keys_.end());
    std::ranges::move(rows_, std::back_inserter(*kept));
  }

 private:
  static constexpr uint64_t kMaxBytes = uint64_t{8} << 20;
  static constexpr uint64_t kMaxSeeks = 4096;
  // What a seek and a row cost, as the bytes that are read and hashed in that time.
  static constexpr uint64_t kBytesPerSeek = 1024;
  static constexpr uint64_t kBytesPerRow = 256;

  bool spend(uint64_t bytes) {
    spent_bytes_ += bytes;
    return spent_bytes_ <= budget_bytes_;
  }

  bool take(uint16_t db, std::string_view row_key, std::string_view value) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    if (!key.ok() || !row.ok() || !spend(kBytesPerRow + value.size())) return false;
    if (key->db != db || !coverage_.covers(*key, *row, row_key)) return true;
    rows_.push_back(RowBlock::make(XXH3_64bits(row_key.data(), row_key.size()), row_key, value));
    if (coverage_.counts(*row, row_key)) keys_.push_back({key->slot, -1});
    return true;
  }

  const SharedState& shared_;
  const RowCoverage coverage_ = shared_.coverage();
  const uint64_t budget_bytes_;
  uint64_t spent_bytes_ = 0;
  uint64_t seeks_ = 0;
  std::vector<RowRef> rows_;
  std::vector<SlotKeys> keys_;
};

}  // namespace

uint64_t stored_row_bytes(const Engine& engine) {
  const std::vector<uint64_t> all = engine.sizes({std::string(), kRowKeysEnd});
  return all.empty() ? 0 : all.front();
}

// By the bytes of each flushed database, as far as its keys are dead ones, and by the flushed parts.
bool flushes_pay_for_compaction(const SharedState& shared, const FlushedKeys& flushed) {
  const auto alive_in = [&shared](uint16_t db) {
    return static_cast<double>(std::max<int64_t>(shared.databases.at[db].keys.load(), 0));
  };
  bool has_other_keys = false;
  for (uint32_t db = 0; db < shared.databases.count; ++db) {
    const auto physical = static_cast<uint16_t>(db);
    has_other_keys = has_other_keys || (!flushed.contains(physical) && alive_in(physical) != 0);
  }
  const auto all_bytes = static_cast<double>(stored_row_bytes(shared.engine));
  const double enough_bytes = all_bytes / DeadSpace::kRewrittenPerFreed;
  double dead_bytes = 0;
  Slots slots;
  for (const auto& [db, keys] : flushed) {
    const double share = static_cast<double>(keys) / (static_cast<double>(keys) + alive_in(db));
    dead_bytes += has_other_keys ? flushed_key_bytes(shared, db, share, enough_bytes)
                                 : share * all_bytes / static_cast<double>(flushed.size());
    slots |= shared.slots->flushed(db);
  }
  if (shared.parts.any) dead_bytes += flushed_part_bytes(shared, slots);
  return dead_bytes != 0 && dead_bytes >= enough_bytes;
}

bool name_flushed_rows(const SharedState& shared, std::span<const HlcStamp> flush_stamps,
                       RowChanges* changes, std::vector<RowRef>* kept) {
  FlushedRowReader reader(shared);
  for (size_t db = 0; db < flush_stamps.size(); ++db) {
    if (flush_stamps[db] != 0 && !reader.read(static_cast<uint16_t>(db))) return false;
  }
  reader.move_to(changes, kept);
  return true;
}

}  // namespace syntropy

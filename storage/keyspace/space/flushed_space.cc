#include "storage/keyspace/space/flushed_space.h"

#include <algorithm>
#include <string>
#include <vector>

#include "storage/base/slot.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

// About how many bytes the rows of a physical database take.
uint64_t stored_bytes_of(const Engine& engine, uint16_t db) {
  std::vector<std::string> bounds;
  bounds.reserve(2 * size_t{kSlotCount});
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    const bool last = db == UINT16_MAX;
    encode_row_position(static_cast<uint16_t>(slot), db, 0, &bounds.emplace_back());
    encode_row_position(static_cast<uint16_t>(slot + last), last ? 0 : db + 1, 0,
                        &bounds.emplace_back());
  }
  const std::vector<uint64_t> sizes = engine.sizes(bounds);
  uint64_t bytes = 0;
  for (size_t i = 0; i < sizes.size(); i += 2) bytes += sizes[i];  // between them are the others
  return bytes;
}

// The share of all parts that flushes have killed, by the summaries of the first slots' values.
double flushed_share_of_parts(const SharedState& shared) {
  constexpr int kMaxSummaries = 50'000;
  const std::string begin(1, kPartSummaryPrefix);
  const auto at = shared.engine.iterate(begin, std::string(1, kPartPagePrefix), nullptr);
  uint64_t all = 0;
  uint64_t flushed = 0;
  at->seek(begin);
  for (int read = 0; at->valid() && read < kMaxSummaries; at->next(), ++read) {
    const Result<PartSummary> summary = decode_part_summary(at->value());
    if (!summary.ok()) continue;
    all += summary->rows;
    if (shared.purge.may_drop(at->key(), at->value())) flushed += summary->rows;
  }
  return static_cast<double>(flushed) / static_cast<double>(std::max<uint64_t>(all, 1));
}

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
  double dead_bytes = 0;
  for (const auto& [db, keys] : flushed) {
    // The sizes of ranges leave out much of a database that has few keys in a slot.
    const double bytes = has_other_keys ? static_cast<double>(stored_bytes_of(shared.engine, db))
                                        : all_bytes / static_cast<double>(flushed.size());
    dead_bytes += bytes * static_cast<double>(keys) / (static_cast<double>(keys) + alive_in(db));
  }
  if (shared.parts.any && !flushed.empty()) {
    dead_bytes += static_cast<double>(stored_bytes_of(shared.engine, kPartsArea)) *
                  flushed_share_of_parts(shared);
  }
  return dead_bytes != 0 && dead_bytes * DeadSpace::kRewrittenPerFreed >= all_bytes;
}

}  // namespace syntropy

#include "storage/upkeep/discard.h"

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_records.h"
#include "storage/merge/row_merger.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

constexpr size_t kKeysPerBatch = 1000;  // the writers' lock is held that long

// Releases the lock between two batches.
Status erase_range(SharedState& shared, const std::string& begin, const std::string& end) {
  for (size_t erased = kKeysPerBatch; erased == kKeysPerBatch;) {
    const std::lock_guard lock(shared.lock);
    const std::unique_ptr<EngineBatch> batch = shared.engine.new_batch();
    const std::unique_ptr<EngineIterator> at = shared.engine.iterate(begin, end, nullptr);
    erased = 0;
    for (at->seek(begin); at->valid() && erased < kKeysPerBatch; at->next(), ++erased) {
      batch->erase(at->key());
    }
    if (!at->status().ok()) return at->status();
    if (erased == 0) break;
    const Status written = shared.engine.write(*batch);
    if (!written.ok()) return written;
  }
  return Status();
}

}  // namespace

Status discard_rows(Keyspace& keyspace) {
  SharedState& shared = keyspace.shared();
  {
    const std::lock_guard lock(shared.lock);
    shared.listeners.reset_rows(KilledRows::kSome);
  }
  // Rows first: what is left of them after a crash is still counted, or counted too high.
  Status done = erase_range(shared, {}, kRowKeysEnd);
  if (done.ok()) done = erase_range(shared, expiry_position(0), expiry_keys_end());
  if (done.ok()) done = erase_range(shared, kPartRecordsBegin, kPartRecordsEnd);
  if (done.ok()) done = erase_range(shared, kSpoolRecordsBegin, kSpoolRecordsEnd);
  if (done.ok()) done = shared.spools->load(shared.engine);
  if (done.ok()) done = erase_range(shared, count_records_begin(), end_of(count_records_begin()));
  if (done.ok()) done = erase_range(shared, flush_records_begin(), end_of(flush_records_begin()));
  if (done.ok()) done = erase_range(shared, purged_record_key(), purged_record_key() + '\0');
  // All sites have their databases in the same order.
  const bool resets_order = shared.keeps_dead_rows();
  if (done.ok() && resets_order)
    done = erase_range(shared, databases_record_key(), databases_record_key() + '\0');
  if (!done.ok()) return done;
  const std::lock_guard lock(shared.lock);
  for (uint32_t db = 0; db < shared.databases.count; ++db) {
    shared.databases.at[db].keys = 0;
    shared.databases.at[db].expiring = 0;
    shared.databases.at[db].flush_stamp = 0;
    if (resets_order) shared.databases.physical[db] = static_cast<uint16_t>(db);
  }
  shared.databases.purged_up_to = 0;
  shared.site.note_row(site_list_row_key(), {});
  shared.site.note_row(site_marks_row_key(), {});
  shared.databases.library_epoch += 2;
  if (Status loaded = shared.feeds.load(shared.engine); !loaded.ok()) return loaded;
  // Rows below these stamps may come from now on, and compaction must leave them alone.
  shared.unsettled.forget_flushes();
  shared.cache.begin_empty();
  shared.sizes->count_again();
  shared.fields->clear();
  shared.listeners.reset_rows(KilledRows::kAll);
  return {};
}

Status discard_keys(Keyspace& keyspace) {
  std::vector<std::pair<std::string, std::string>> libraries;
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  walk_library_rows(tick.store().rows(), [&](std::string_view row_key, std::string_view row) {
    if (holds_code(row_key)) libraries.emplace_back(row_key, row);
    return true;
  });
  Status done = tick.error().ok() ? discard_rows(keyspace) : tick.error();
  if (!done.ok()) return done;
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  for (const auto& [row_key, row] : libraries) {
    if (done.ok()) done = RowMerger(tick).merge_row(row_key, row).status();
  }
  return done.ok() ? tick.commit() : done;
}

}  // namespace syntropy

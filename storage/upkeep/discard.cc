// Making a store forget its rows: Keyspace::discard_rows(), and when it is worth while to remove at
// once what a flush has killed.
#include <algorithm>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

constexpr size_t kKeysPerBatch = 1000;  // the writers' lock is held that long
// Bytes that a compaction may rewrite for one that it frees: no more than the compactions that every
// byte goes through once it is written.
constexpr uint64_t kRewrittenPerFreed = 10;

std::string end_of(std::string prefix) {
  prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

// About how many bytes the rows of a physical database take.
uint64_t bytes_of(const Engine& engine, uint16_t db) {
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

}  // namespace

// By the bytes of each flushed database, as far as its keys are dead ones.
bool Keyspace::compaction_pays() {
  std::map<uint16_t, uint64_t> flushed;
  {
    const std::lock_guard lock(shared_.unsettled.mutex);
    flushed = shared_.unsettled.flushed_keys;
  }
  uint64_t dead_bytes = 0;
  for (const auto& [db, keys] : flushed) {
    const auto alive =
        static_cast<double>(std::max<int64_t>(shared_.databases.at[db].keys.load(), 0));
    const auto dead = static_cast<double>(keys);
    dead_bytes += static_cast<uint64_t>(static_cast<double>(bytes_of(shared_.engine, db)) * dead /
                                        (dead + alive));
  }
  const std::vector<uint64_t> all = shared_.engine.sizes({std::string(), kRowKeysEnd});
  if (dead_bytes == 0 || all.empty() || dead_bytes * kRewrittenPerFreed < all.front()) return false;
  const std::lock_guard lock(shared_.unsettled.mutex);
  shared_.unsettled.flushed_keys.clear();
  return true;
}

// One batch after the other, each found anew.
Status Keyspace::discard(std::string begin, std::string end) {
  for (size_t erased = kKeysPerBatch; erased == kKeysPerBatch;) {
    const std::lock_guard lock(shared_.lock);
    const std::unique_ptr<EngineBatch> batch = shared_.engine.new_batch();
    const std::unique_ptr<EngineIterator> at = shared_.engine.iterate(begin, end, nullptr);
    erased = 0;
    for (at->seek(begin); at->valid() && erased < kKeysPerBatch; at->next(), ++erased) {
      batch->erase(at->key());
    }
    if (!at->status().ok()) return at->status();
    if (erased == 0) break;
    const Status written = shared_.engine.write(*batch);
    if (!written.ok()) return written;
  }
  return Status();
}

Status Keyspace::discard_rows() {
  {
    const std::lock_guard lock(shared_.lock);
    shared_.listeners.reset_rows(KilledRows::kSome);
  }
  // Rows first: what is left of them after a crash is still counted, or counted too high.
  Status done = discard({}, kRowKeysEnd);
  if (done.ok()) done = discard(expiry_position(0), expiry_keys_end());
  if (done.ok()) done = discard(kPartRecordsBegin, kPartRecordsEnd);
  if (done.ok()) done = discard(count_records_begin(), end_of(count_records_begin()));
  if (done.ok()) done = discard(flush_records_begin(), end_of(flush_records_begin()));
  if (done.ok()) done = discard(purged_record_key(), purged_record_key() + '\0');
  if (!done.ok()) return done;
  const std::lock_guard lock(shared_.lock);
  for (uint32_t db = 0; db < shared_.databases.count; ++db) {
    shared_.databases.at[db].keys = 0;
    shared_.databases.at[db].expiring = 0;
    shared_.databases.at[db].flush_stamp = 0;
  }
  shared_.databases.purged_up_to = 0;
  shared_.databases.library_epoch += 2;
  {
    // Rows below these stamps may come from now on, and compaction must leave them alone.
    const std::lock_guard purge_lock(shared_.unsettled.mutex);
    shared_.purge.forget_flush_stamps();
    shared_.unsettled.flush_stamps.clear();
    shared_.unsettled.flushed_keys.clear();
    ++shared_.unsettled.discards;
  }
  shared_.cache.begin_empty();
  shared_.sizes->count_again();
  shared_.listeners.reset_rows(KilledRows::kAll);
  return shared_.has_copies() ? shared_.formats.forget(shared_.engine) : Status();
}

}  // namespace syntropy

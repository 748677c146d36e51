#include "storage/upkeep/mending.h"

#include <xxhash.h>

#include <memory>
#include <mutex>
#include <string>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/stored_records.h"
#include "storage/keyspace/tick.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

// The other members of the shard have the right record, so it must not travel in the log.
Status write_below_log(Engine& engine, const std::string& key,
                       std::optional<std::string_view> value) {
  if (engine.log() == nullptr) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    if (value) {
      batch->put(key, *value);
    } else {
      batch->erase(key);
    }
    return engine.write(*batch);
  }
  const TableRecord record{key, value};
  if (Status written = engine.log()->write_to_tables({&record, 1}); !written.ok()) return written;
  const Result<std::optional<std::string>> shown = read_record(engine, key);
  if (!shown.ok()) return shown.status();
  if (*shown != value) return Status::unavailable("a change of the row has yet to be written back");
  return {};
}

}  // namespace

Status mend_row(Keyspace& keyspace, const std::string& row_key,
                const std::optional<std::string>& present, std::optional<std::string_view> value) {
  SharedState& shared = keyspace.shared();
  const std::lock_guard lock(shared.lock);
  Result<std::optional<std::string>> now = read_record(shared.engine, row_key);
  if (!now.ok()) return now.status();
  if (*now != present) return Status::unavailable("the row was written to meanwhile");
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  shared.cache.begin_commit(hash, row_key, RowRef());
  const Status written = write_below_log(shared.engine, row_key, value);
  shared.slots->forget();
  shared.databases.library_epoch += 2;  // it may be a library's row
  if (!written.ok()) {
    shared.cache.abort_commit(hash, row_key);
  } else if (value) {
    shared.cache.end_commit(make_block(hash, row_key, *value), RowRef());
  } else {
    shared.cache.end_removal(hash, row_key);
  }
  return written;
}

Status settle_lost_parts(Keyspace& keyspace, uint16_t slot) {
  if (!keyspace.shared().parts.any) return {};
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Parts::rebuild(tick.store_to_write(), slot);
  return tick.error().ok() ? tick.commit() : tick.error();
}

}  // namespace syntropy

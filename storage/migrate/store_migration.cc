#include "storage/migrate/store_migration.h"

#include <cstdint>
#include <memory>
#include <string>

#include "storage/base/format_level.h"
#include "storage/engine/lineage.h"
#include "storage/engine/rocks/migrate/old_format.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// False: there is no such record, and `value` is unspecified.
Result<bool> find_record(Engine& engine, const std::string& key, std::string* value) {
  const Status read = engine.get(key, ReadTier::kDisk, value);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  return read.ok();
}

// 0: the store is new, or its version has recorded no level.
Result<uint64_t> read_format_level(Engine& engine) {
  std::string record;
  const Result<bool> found = find_record(engine, format_level_record_key(), &record);
  if (!found.ok()) return found.status();
  if (!*found) return uint64_t{0};
  return decode_u64(record);
}

// A merging shard may have kept 256 MiB of them. The rows hold all that those transactions wrote.
Status erase_unit_records(Engine& engine) {
  constexpr int kRecordsPerBatch = 1024;
  const std::string begin = meta_key("unit/");
  const std::unique_ptr<EngineIterator> at = engine.iterate(begin, meta_key("unit0"), nullptr);
  for (at->seek(begin); at->valid();) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    for (int count = 0; count < kRecordsPerBatch && at->valid(); ++count, at->next())
      batch->erase(at->key());
    if (Status written = engine.write(*batch); !written.ok()) return written;
  }
  return at->status();
}

// A node with that offset had rows of another shard. Now such a node owes any row, and to no lineage.
Status stage_owed_rows(Engine& engine, EngineBatch& batch) {
  constexpr uint64_t kAnyForeignRowOffset = UINT64_MAX - 1;
  std::string record;
  const Result<bool> found = find_record(engine, log_offset_record_key(), &record);
  if (!found.ok() || !*found) return found.status();
  LogPosition position;
  if (Status decoded = decode_position(record, &position); !decoded.ok()) return decoded;
  if (!position.owed || position.owed->offset != kAnyForeignRowOffset) return {};
  position.owed = LogPoint{LineageId(), kAnyRow};
  batch.put(log_offset_record_key(), encode_position(position));
  return {};
}

}  // namespace

Status migrate_store(Engine& engine) {
  constexpr auto kOwnLevel = static_cast<uint64_t>(kFormatLevel);
  const Result<uint64_t> level = read_format_level(engine);
  if (!level.ok() || *level == kOwnLevel) return level.status();
  if (*level > kOwnLevel) {
    return Status::invalid_argument("the store holds data of format level " +
                                    std::to_string(*level) +
                                    ", which a newer version wrote: start that version");
  }
  if (Status erased = erase_unit_records(engine); !erased.ok()) return erased;
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  if (Status staged = stage_owed_rows(engine, *batch); !staged.ok()) return staged;
  batch->erase(meta_key("replication/received"));
  // No sync is needed: after a crash, a store has a prefix of its batches. So whatever this version
  // writes later is there only with the level.
  batch->put(format_level_record_key(), encode_u64(kOwnLevel));
  return engine.write(*batch);
}

Result<bool> has_held_parts(Engine& engine) {
  std::string value;
  Result<bool> found = find_record(engine, parts_record_key(), &value);
  if (!found.ok() || *found) return found;
  found = find_record(engine, meta_key("format"), &value);
  if (!found.ok()) return found;
  return *found && value == encode_format(kPartsStoreFormat);
}

Result<bool> is_older_than_homes(Engine& engine) {
  std::string value;
  const Result<bool> has_home = find_record(engine, home_record_key(), &value);
  if (!has_home.ok()) return has_home.status();
  if (*has_home) return false;
  return find_record(engine, writer_record_key(), &value);
}

}  // namespace syntropy

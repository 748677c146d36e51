#include "storage/migrate/store_migration.h"

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/format_level.h"
#include "storage/engine/commit_log.h"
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
  const Result<std::optional<std::string>> record = engine.get_own(kFormatLevelRecord);
  if (!record.ok()) return record.status();
  return *record ? decode_u64(**record) : uint64_t{0};
}

bool is_follower(Engine& engine) {
  return engine.log() != nullptr && engine.log()->state().role == LogRole::kFollower;
}

// A member starts as a follower, which commits nothing. Its tables have all that the older version wrote.
Status change_old_records(Engine& engine, std::span<const TableRecord> records) {
  if (is_follower(engine)) return engine.log()->write_to_tables(records);
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  for (const TableRecord& record : records)
    record.value ? batch->put(record.key, *record.value) : batch->erase(record.key);
  return engine.write(*batch);
}

// A merging shard may have kept 256 MiB of them. The rows hold all that those transactions wrote.
Status erase_unit_records(Engine& engine) {
  constexpr size_t kRecordsPerBatch = 1024;
  const std::string begin = meta_key("unit/");
  const std::unique_ptr<EngineIterator> at = engine.iterate(begin, meta_key("unit0"), nullptr);
  for (at->seek(begin); at->valid();) {
    std::vector<std::string> keys;
    for (; keys.size() < kRecordsPerBatch && at->valid(); at->next()) keys.emplace_back(at->key());
    std::vector<TableRecord> erased;
    erased.reserve(keys.size());
    for (const std::string& key : keys) erased.push_back({key, std::nullopt});
    if (Status written = change_old_records(engine, erased); !written.ok()) return written;
  }
  return at->status();
}

Status erase_old_record(Engine& engine, std::string_view name) {
  const std::string key = meta_key(name);
  std::string record;
  const Result<bool> found = find_record(engine, key, &record);
  if (!found.ok() || !*found) return found.status();
  return change_old_records(engine, std::array{TableRecord{key, std::nullopt}});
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
  Status done = erase_unit_records(engine);
  if (done.ok()) done = erase_old_record(engine, "replication/received");
  if (done.ok()) done = erase_old_record(engine, "commits");
  // The level is in another file than the steps, so they must be durable first.
  if (done.ok()) done = is_follower(engine) ? engine.flush() : engine.sync();
  return done.ok() ? engine.put_own(kFormatLevelRecord, encode_u64(kOwnLevel)) : done;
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
  const Result<std::optional<std::string>> home = engine.get_own(kHomeRecord);
  if (!home.ok()) return home.status();
  const Result<std::optional<std::string>> writer = engine.get_own(kWriterRecord);
  if (!writer.ok()) return writer.status();
  return writer->has_value() && !home->has_value();
}

}  // namespace syntropy

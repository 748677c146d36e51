// The first start on a store of an older version.
#include "storage/migrate/store_migration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "storage/base/format_level.h"
#include "storage/engine/rocks/migrate/old_format.h"
#include "storage/engine/unwritten_engine.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/migrate/unit.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"
#include "tests/support/old_unit.h"

namespace syntropy::testing::migration {
namespace {

constexpr uint64_t kOwnLevel = static_cast<uint64_t>(kFormatLevel);
constexpr uint64_t kUnitRecords = 2500;  // several batches

// Takes so many writes, and then none, as the store of a process that was killed.
class KilledEngine final : public MemoryEngine {
 public:
  Status write(EngineBatch& batch) override {
    if (writes_left == 0) return Status::io_error("the process was killed");
    --writes_left;
    return MemoryEngine::write(batch);
  }

  uint64_t writes_left = UINT64_MAX;
};

// What a member of a merging shard of version 1.1 may hold. It has the key "k".
class OldStore {
 public:
  OldStore() {
    const std::unique_ptr<Keyspace> keyspace = *open(engine);
    Tick tick(*keyspace);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, "k", RowKind::kString, "v", 0);
    EXPECT_TRUE(tick.commit().ok());

    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    for (uint64_t offset = 0; offset < kUnitRecords; ++offset) {
      std::string key = meta_key("unit/");
      put_fixed64_be(&key, offset << 50);
      batch->put(key, "a transaction");
    }
    batch->put(meta_key("unit0"), "behind the units");
    batch->put(meta_key("replication/received"), encode_u64(5));
    batch->put(meta_key("commits"), encode_u64(6));
    batch->put(meta_key(kFormatLevelRecord), encode_u64(9));
    EXPECT_TRUE(engine.write(*batch).ok() && engine.sync().ok());
  }

  Result<std::unique_ptr<Keyspace>> open(Engine& store) {
    KeyspaceOptions options;
    options.new_writer_id = 7;
    return Keyspace::open(store, clock_, purge_, options);
  }

  bool has_key(Keyspace& keyspace) {
    Tick tick(keyspace);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, "k");
    return row && row->payload == "v" && keyspace.key_count(0) == 1;
  }

  /// All records as they must be after the migration.
  Pairs migrated() {
    Pairs records = scan(engine);
    std::erase_if(records, [](const auto& record) {
      return record.first.starts_with(meta_key("unit/")) ||
             record.first == meta_key("replication/received") ||
             record.first == meta_key("commits");
    });
    for (auto& [key, value] : records) {
      if (key == meta_key(kFormatLevelRecord)) value = encode_u64(kOwnLevel);
    }
    return records;
  }

  KilledEngine engine;

 private:
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
};

TEST(StoreMigration, AKillAtAnyWriteLosesNothingAndTheNextStartGoesOn) {
  uint64_t kills = 0;
  for (bool is_done = false; !is_done; ++kills) {
    SCOPED_TRACE(kills);
    OldStore store;
    const Pairs expected = store.migrated();
    store.engine.writes_left = kills;
    is_done = migrate_store(store.engine).ok();
    EXPECT_EQ(get(store.engine, meta_key(kFormatLevelRecord)), encode_u64(is_done ? kOwnLevel : 9));
    store.engine.writes_left = UINT64_MAX;
    ASSERT_TRUE(migrate_store(store.engine).ok());
    ASSERT_TRUE(scan(store.engine) == expected);
    EXPECT_TRUE(store.has_key(**store.open(store.engine)));
  }
  EXPECT_GT(kills, 3U);
}

TEST(StoreMigration, OpeningAKeyspaceMigratesOnce) {
  OldStore store;
  ASSERT_TRUE(store.open(store.engine).ok());
  EXPECT_EQ(get(store.engine, meta_key(kFormatLevelRecord)), encode_u64(kOwnLevel));
  const uint64_t writes = store.engine.writes();
  EXPECT_TRUE(migrate_store(store.engine).ok());
  EXPECT_EQ(store.engine.writes(), writes);
}

TEST(StoreMigration, AStoreThatIsOnlyReadStaysAsItIs) {
  OldStore store;
  const Pairs before = scan(store.engine);
  UnwrittenEngine unwritten(store.engine);
  EXPECT_TRUE(store.has_key(**store.open(unwritten)));
  EXPECT_TRUE(scan(store.engine) == before);
}

TEST(StoreMigration, ANewerLevelIsRefusedAndNothingIsWritten) {
  OldStore store;
  ASSERT_TRUE(put(store.engine, meta_key(kFormatLevelRecord), encode_u64(kOwnLevel + 1)).ok());
  const uint64_t writes = store.engine.writes();
  const Status refused = store.open(store.engine).status();
  EXPECT_TRUE(refused.is(StatusCode::kInvalidArgument));
  EXPECT_THAT(std::string(refused.message()), ::testing::HasSubstr("a newer version wrote"));
  EXPECT_EQ(store.engine.writes(), writes);
}

TEST(StoreMigration, AStoreOfTheSecondFormatHasPartsBeforeAndAfterItsFormatIsRaised) {
  for (const uint32_t format : {uint32_t{1}, kPartsStoreFormat}) {
    MemoryEngine engine;
    ASSERT_TRUE(put(engine, meta_key("format"), encode_format(format)).ok());
    EXPECT_EQ(*has_held_parts(engine), format == kPartsStoreFormat);
    ASSERT_TRUE(raise_format(engine).ok());
    EXPECT_EQ(get(engine, meta_key("format")), encode_format(kStoreFormat));
    EXPECT_EQ(*has_held_parts(engine), format == kPartsStoreFormat);
  }
}

TEST(OldUnit, IsReadWholeOrNotAtAll) {
  Unit unit{.time_ms = 1};
  unit.note_key({0, "k"}, /*is_written=*/true);
  std::string bytes;
  encode_unit(unit, &bytes);
  EXPECT_EQ(bytes, std::string("\1\0\0\1\1\0\0\1k\0\0", 11)) << "the check vector";

  unit.requests = {{"INCR", "k"}, {"GET", "other"}};
  unit.reply = ":1\r\n";
  unit.first_origin = LogPoint{*LineageId::from_bytes(std::string(LineageId::kBytes, 'x')), 9};
  bytes.clear();
  encode_unit(unit, &bytes);
  for (size_t size = 0; size <= bytes.size(); ++size) {
    ByteReader reader(std::string_view(bytes).substr(0, size));
    Unit read;
    EXPECT_EQ(decode_unit(&reader, &read) && read == unit, size == bytes.size()) << size;
  }
}

}  // namespace
}  // namespace syntropy::testing::migration

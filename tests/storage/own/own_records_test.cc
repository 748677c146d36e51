// A node's own records, through its engine: on a disk in memory, and in a directory.
#include "storage/engine/own/own_records.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "storage/base/format_level.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/engine/rocks/rocks_open.h"
#include "storage/engine/rocks/rocks_salvage.h"
#include "storage/keyspace/store_home.h"
#include "storage/migrate/store_migration.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/fault_file_system.h"
#include "tests/support/memory_disk.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing::own_records {
namespace {

using ::testing::HasSubstr;

std::optional<std::string> own(Engine& engine, std::string_view name) {
  const Result<std::optional<std::string>> record = engine.get_own(name);
  EXPECT_TRUE(record.ok()) << record.status().message();
  return record.ok() ? *record : std::nullopt;
}

MemoryOwnFile::Content& file_of(MemoryDisk& disk) { return disk.log().own_file().content(); }

// Stores the votes "1" to `last`.
void vote_up_to(Engine& engine, int last) {
  for (int vote = 1; vote <= last; ++vote)
    ASSERT_TRUE(engine.put_own("vote", std::to_string(vote)).ok());
}

void expect_refusal(MemoryDisk& disk, const std::string& fault) {
  const Status opened = disk.open();
  ASSERT_TRUE(opened.is(StatusCode::kCorruption)) << opened.message();
  EXPECT_THAT(std::string(opened.message()), HasSubstr(fault));
  EXPECT_THAT(std::string(opened.message()), HasSubstr("syntropy salvage"));
  EXPECT_TRUE(disk.engine().get_own("vote").status().is(StatusCode::kCorruption));
}

// --- writing ---------------------------------------------------------------------------------------

TEST(OwnRecords, FollowerWritesThemAndItsLogStaysAsItIs) {
  MemoryDisk disk(1, nullptr, {.is_member = true});
  const uint64_t logged = disk.log().appended_bytes();
  ASSERT_TRUE(disk.engine().write_own(std::array{OwnChange{"a", ""}, OwnChange{"b", "2"}}).ok());
  ASSERT_TRUE(disk.engine().put_own("b", std::nullopt).ok());
  EXPECT_EQ(disk.log().appended_bytes(), logged);
  disk.lose_all_unsynced();
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ(own(disk.engine(), "a"), "");
  EXPECT_EQ(own(disk.engine(), "b"), std::nullopt);
}

TEST(OwnRecords, WriteCostsOneSyncOfWhatItChanges) {
  MemoryDisk disk(1, nullptr);
  const std::string state(20'000, 's');
  ASSERT_TRUE(disk.engine().put_own("state", state).ok());
  uint64_t syncs = 0;
  disk.log().watch(
      [&](MemorySegments::Call call) { syncs += call == MemorySegments::Call::kSync ? 1 : 0; });
  const size_t bytes = file_of(disk).bytes->size();
  ASSERT_TRUE(disk.engine().put_own("state", state).ok());
  ASSERT_TRUE(
      disk.engine().write_own(std::array{OwnChange{"state", state}, OwnChange{"mark", "1"}}).ok());
  EXPECT_EQ(syncs, 1U);
  EXPECT_LT(file_of(disk).bytes->size(), bytes + 40);

  vote_up_to(disk.engine(), 20'000);
  EXPECT_EQ(syncs, 20'001U);
  EXPECT_LT(file_of(disk).bytes->size(), bytes + OwnRecords::kMaxAppendedBytes + 100);
  disk.log().watch({});
}

TEST(OwnRecords, FailedWriteIsNotShownAndDegradesTheEngine) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 2);
  disk.log().fail_next_sync(Status::io_error("the disk fails"));
  EXPECT_FALSE(disk.engine().put_own("vote", "3").ok());
  EXPECT_EQ(own(disk.engine(), "vote"), "2");
  EXPECT_FALSE(disk.engine().health().ok());
  // The file has the failed entry, so writing the former value again is a change.
  ASSERT_TRUE(disk.engine().put_own("vote", "2").ok());
  disk.kill();
  EXPECT_EQ(own(disk.engine(), "vote"), "2");
}

TEST(OwnRecords, EntryThatAStartHasShownIsDurable) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 1);
  disk.log().fail_next_sync(Status::io_error("the disk fails"));
  EXPECT_FALSE(disk.engine().put_own("vote", "2").ok());
  disk.kill();
  ASSERT_TRUE(disk.open().ok());
  ASSERT_EQ(own(disk.engine(), "vote"), "2");
  disk.lose_all_unsynced();
  EXPECT_EQ(own(disk.engine(), "vote"), "2");
}

TEST(OwnRecords, StartOnAFullDiskReadsThem) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 2);
  disk.kill();
  disk.log().set_full(true);
  OwnRecords records(disk.log().own_file(), disk.tables());
  ASSERT_TRUE(records.open(disk.engine(), OwnRecords::Mode::kStrict).ok());
  EXPECT_TRUE(records.write(std::array{OwnChange{"vote", "3"}}).is(StatusCode::kNoSpace));
  EXPECT_EQ(*records.get("vote"), "2");
}

// After each crash the two records are equal. They are those of the last write that has succeeded or that a
// start has shown, or of a later write that has failed.
TEST(OwnRecords, WhatWasAcknowledgedOutlivesFaultsAndCrashes) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    MemoryDisk disk(seed, nullptr, {.buffer_bytes = 4096, .is_member = seed % 2 == 0});
    const Status error = Status::io_error("the disk fails");
    uint64_t relied = 0;
    for (uint64_t tried = 1; tried <= 60; ++tried) {
      if (random.one_in(8)) disk.log().fail_next_append(error);
      if (random.one_in(8)) disk.log().fail_next_sync(error);
      if (random.one_in(8)) disk.maybe_fail_tables(error);
      const std::string value = encode_u64(tried);
      if (disk.engine().write_own(std::array{OwnChange{"a", value}, OwnChange{"b", value}}).ok())
        relied = tried;
      if (random.one_in(4)) disk.mend();
      if (!random.one_in(3)) continue;
      random.one_in(2) ? disk.kill() : disk.lose_power();
      const Status opened = disk.open();
      ASSERT_TRUE(opened.ok()) << opened.message();
      const std::optional<std::string> found = own(disk.engine(), "a");
      ASSERT_EQ(found, own(disk.engine(), "b"));
      const uint64_t shown = found ? *decode_u64(*found) : 0;
      ASSERT_GE(shown, relied);
      relied = shown;
    }
  }
}

// --- a file that is not the store's ----------------------------------------------------------------

TEST(OwnRecords, EveryFlippedBitAndEveryCutIsRefused) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 3);
  disk.kill();
  const std::string sound = *file_of(disk).bytes;
  for (size_t at = 0; at < sound.size(); ++at) {
    SCOPED_TRACE(at);
    file_of(disk).bytes = sound;
    (*file_of(disk).bytes)[at] ^= static_cast<char>(1U << (at % 8));
    expect_refusal(disk, "is damaged");
    file_of(disk).bytes = sound.substr(0, at);
    expect_refusal(disk, "is damaged");
  }
  file_of(disk).bytes = sound;
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ(own(disk.engine(), "vote"), "3");
}

TEST(OwnRecords, LaterEntryShowsDamageWhenTheMarkIsLost) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 2);
  const size_t end_of_second = file_of(disk).bytes->size();
  ASSERT_TRUE(disk.engine().put_own("vote", "3").ok());
  disk.lose_all_unsynced();
  (*file_of(disk).bytes)[end_of_second - 1] ^= 1;
  expect_refusal(disk, "is damaged");
}

TEST(OwnRecords, LostFileIsRefusedAlsoAfterTheFirstWrite) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 1);
  disk.lose_all_unsynced();
  file_of(disk) = {};
  expect_refusal(disk, "is missing");
}

TEST(OwnRecords, OlderFileWithItsMarkIsRefusedAfterACleanStop) {
  MemoryDisk disk(1, nullptr);
  vote_up_to(disk.engine(), 1);
  const MemoryOwnFile::Content older = file_of(disk);
  ASSERT_TRUE(disk.engine().put_own("vote", "2").ok());
  ASSERT_TRUE(disk.engine().close().ok());
  disk.kill();
  file_of(disk) = older;
  expect_refusal(disk, "older than the rest of the store");

  disk.options().on_damage = LogDamagePolicy::kKeepAll;
  ASSERT_TRUE(disk.open().ok());
  disk.options().on_damage = LogDamagePolicy::kRefuse;
  disk.lose_all_unsynced();
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ(own(disk.engine(), "vote"), "1");
}

TEST(OwnRecords, FileOfARemovedStoreGivesANewStoreNoIdentity) {
  MemoryDisk removed(1, nullptr);
  vote_up_to(removed.engine(), 5);
  MemoryDisk disk(2, nullptr);
  disk.kill();
  file_of(disk) = file_of(removed);
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ(own(disk.engine(), "vote"), std::nullopt);
  ASSERT_TRUE(disk.engine().put_own("id", "new").ok());
  disk.kill();
  file_of(disk).mark = file_of(removed).mark;  // as a loss of power may
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ(own(disk.engine(), "id"), "new");
}

// --- older stores ----------------------------------------------------------------------------------

TEST(OwnRecords, KillAtAnyPointOfTheMigrationLosesNoRecord) {
  const std::map<std::string, std::string> records{{"clean", ""},
                                                   {"cluster/state", "its id"},
                                                   {"cluster/witness-mark/\xff", "a mark"},
                                                   {"redis/upstream", "host 1"},
                                                   {"writer", encode_u64(7)}};
  uint64_t changes = 0;
  for (bool was_killed = true; was_killed; ++changes) {
    SCOPED_TRACE(changes);
    MemoryDisk disk(changes + 1, nullptr);
    for (const auto& [name, value] : records)
      ASSERT_TRUE(put(disk.engine(), meta_key(name), value).ok());
    ASSERT_TRUE(put(disk.engine(), clock_record_key(), "the shard's").ok());
    ASSERT_TRUE(disk.engine().sync().ok());
    disk.kill();
    EXPECT_EQ(own(disk.engine(), "cluster/state"), "its id") << "for a tool that only reads";
    disk.plan_end_after(changes);
    ASSERT_TRUE(disk.open().ok());
    was_killed = disk.has_passed_end();
    disk.lose_power();
    ASSERT_TRUE(disk.open().ok());
    for (const auto& [name, value] : records) {
      EXPECT_EQ(own(disk.engine(), name), value);
      EXPECT_EQ(get(disk.engine(), meta_key(name)), std::nullopt);
    }
    EXPECT_EQ(get(disk.engine(), clock_record_key()), "the shard's");
  }
  EXPECT_GT(changes, 4U);
}

TEST(OwnRecords, FollowerMigratesItsStore) {
  MemoryDisk disk(1, nullptr, {.is_member = true});
  ASSERT_TRUE(put(disk.tables(), meta_key("unit/1"), "a transaction").ok());
  ASSERT_TRUE(disk.tables().sync().ok());
  ASSERT_TRUE(migrate_store(disk.engine()).ok());
  disk.lose_all_unsynced();
  EXPECT_EQ(get(disk.engine(), meta_key("unit/1")), std::nullopt);
  EXPECT_EQ(own(disk.engine(), kFormatLevelRecord),
            encode_u64(static_cast<uint64_t>(kFormatLevel)));
}

// --- the writer id ---------------------------------------------------------------------------------

TEST(StoredWriterId, SiteKeepsItOnlyOverACleanStop) {
  MemoryDisk disk(1, nullptr);
  const auto restart_with = [&disk](WriterId new_id, bool is_site) {
    disk.lose_all_unsynced();
    EXPECT_TRUE(disk.open().ok());
    return *claim_writer_id(disk.engine(), new_id, is_site);
  };
  EXPECT_EQ(restart_with(1, /*is_site=*/false), 1U);
  EXPECT_EQ(restart_with(2, /*is_site=*/false), 1U);
  ASSERT_TRUE(put(disk.engine(), "row", "written by 1").ok());
  ASSERT_TRUE(note_clean_stop(disk.engine()).ok());
  EXPECT_EQ(restart_with(3, /*is_site=*/true), 1U);
  EXPECT_EQ(get(disk.engine(), "row"), "written by 1");
  EXPECT_EQ(restart_with(4, /*is_site=*/true), 4U);
}

// --- in a directory --------------------------------------------------------------------------------

RocksOptions options_in(const std::string& dir) {
  RocksOptions options;
  options.dir = dir;
  return options;
}

TEST(OwnRecordsOnDisk, OutliveTheLossOfPower) {
  const TempDir dir;
  SeededRandom random(1);
  const auto disk = std::make_shared<FaultFileSystem>();
  for (int life = 0; life < 4; ++life) {
    Result<std::unique_ptr<Engine>> engine =
        open_rocks_engine_on(options_in(dir / "store"), nullptr, disk);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    if (life != 0) {
      EXPECT_EQ(own(**engine, "vote"), std::to_string(life + 1));
    }
    // The first write of a life replaces the file, and the others append.
    vote_up_to(**engine, life + 2);
    disk->power_off();
    engine->reset();
    disk->lose_unsynced(FaultFileSystem::Tail::kHoles, random);
  }
}

TEST(OwnRecordsOnDisk, CheckpointHasThemAndSalvageMendsTheirLoss) {
  namespace fs = std::filesystem;
  const TempDir dir;
  const std::string copy = dir / "copy";
  {
    const std::unique_ptr<Engine> engine = *open_rocks_engine(options_in(dir / "store"), nullptr);
    ASSERT_TRUE(put(*engine, "row", "v").ok());
    vote_up_to(*engine, 2);
    ASSERT_TRUE(engine->checkpoint(copy).ok());
    ASSERT_TRUE(engine->put_own("vote", "3").ok());
  }
  EXPECT_EQ(own(**open_rocks_engine(options_in(copy), nullptr), "vote"), "2");
  EXPECT_EQ(fs::status(copy + "/node.records").permissions() & fs::perms::others_all,
            fs::perms::none);

  fs::remove(copy + "/node.records");
  EXPECT_THAT(std::string(open_rocks_engine(options_in(copy), nullptr).status().message()),
              HasSubstr("node.records is missing"));
  EXPECT_THAT(*RocksSalvage::find_damage(copy, {}),
              ::testing::ElementsAre(HasSubstr("node.records is missing")));
  ASSERT_TRUE((*RocksSalvage::begin(copy))->finish().ok());
  const std::unique_ptr<Engine> salvaged = *open_rocks_engine(options_in(copy), nullptr);
  EXPECT_EQ(get(*salvaged, "row"), "v");
  EXPECT_EQ(own(*salvaged, "vote"), std::nullopt);
}

}  // namespace
}  // namespace syntropy::testing::own_records

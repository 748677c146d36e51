// The log, the dirty set and the write-back on a disk in memory.
#include "storage/engine/logged/logged_engine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <xxhash.h>

#include <algorithm>
#include <thread>

#include "storage/row/local_records.h"
#include "tests/storage/engine/logged_contents.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

using testing::Contents;
using testing::contents_of;
using ::testing::HasSubstr;
using testing::kPage;
using testing::MemoryDisk;
using testing::repeats;

class LoggedEngineTest : public ::testing::Test {
 protected:
  LoggedEngineTest() { reopen(1 << 20); }

  void reopen(uint64_t buffer_bytes) {
    disk_.kill();
    disk_.options().buffer_bytes = buffer_bytes;
    ASSERT_TRUE(disk_.open().ok());
    ASSERT_TRUE(engine().flush().ok());
  }
  LoggedEngine& engine() { return disk_.engine(); }
  uint64_t newest_segment() { return disk_.log().list()->back(); }
  void put_synced(int keys) {
    for (int i = 0; i < keys; ++i) {
      ASSERT_TRUE(testing::put(engine(), "k" + std::to_string(i), "value").ok());
      ASSERT_TRUE(engine().sync().ok());
    }
  }
  uint64_t bytes_logged_by_put(const std::string& key, const std::string& value) {
    const uint64_t before = disk_.log().appended_bytes();
    EXPECT_TRUE(testing::put(engine(), key, value).ok());
    return disk_.log().appended_bytes() - before;
  }
  std::string refusal() {
    const Status opened = disk_.open();
    EXPECT_TRUE(opened.is(StatusCode::kCorruption));
    return std::string(opened.message());
  }

  MemoryDisk disk_{1, nullptr};
};

TEST_F(LoggedEngineTest, SmallChangeOfALongValueLogsTheChange) {
  std::string value(10'000, 'v');
  ASSERT_TRUE(testing::put(engine(), "key", value).ok());
  const uint64_t before = disk_.log().appended_bytes();
  value.insert(5000, "new");
  ASSERT_TRUE(testing::put(engine(), "key", value).ok());
  EXPECT_LE(disk_.log().appended_bytes() - before, CommitHeader::kBytes + 10);
  disk_.kill();
  EXPECT_EQ(testing::get(engine(), "key"), value);
}

TEST_F(LoggedEngineTest, AValueThatOnlyAClosedSnapshotHasSeenLeavesTheMemory) {
  constexpr size_t kValueBytes = 100'000;
  ASSERT_TRUE(testing::put(engine(), "key", std::string(kValueBytes, 'a')).ok());
  {
    const auto snapshot = engine().snapshot();
    ASSERT_TRUE(testing::put(engine(), "key", std::string(kValueBytes, 'b')).ok());
    ASSERT_TRUE(testing::put(engine(), "other", "value").ok());
    EXPECT_GT(disk_.dirty_bytes(), 2 * kValueBytes);
  }
  ASSERT_TRUE(testing::put(engine(), "other", "value").ok());
  EXPECT_LT(disk_.dirty_bytes(), 2 * kValueBytes);
}

TEST_F(LoggedEngineTest, OnlyCommitsOfLargeValuesAreCompressed) {
  reopen(64 << 20);
  const std::string page = kPage;
  std::string noise;
  for (SeededRandom random(1); noise.size() < 5000;) put_fixed64_le(&noise, random.next());
  const Contents written = {{page + "repeats", repeats(5000)},
                            {page + "largest", repeats(kMaxCompressedChangesBytes - 12)},
                            {page + "too large", repeats(kMaxCompressedChangesBytes)},
                            {page + "noise", noise},
                            {"row", repeats(5000)}};
  for (const auto& [key, value] : written) {
    const bool is_compressed = key == page + "repeats" || key == page + "largest";
    const uint64_t bytes = bytes_logged_by_put(key, value);
    EXPECT_TRUE(is_compressed ? bytes < value.size() / 20 : bytes > value.size()) << key;
  }
  disk_.options().compresses = false;
  reopen(64 << 20);
  EXPECT_TRUE(contents_of(engine()) == written);
  EXPECT_GT(bytes_logged_by_put(page, repeats(5000)), 5000U);
}

// A replay takes time for each byte that was compressed.
TEST_F(LoggedEngineTest, SegmentFillsByItsBytesBeforeCompression) {
  const uint64_t segment = newest_segment();
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(testing::put(engine(), kPage, repeats(50'000)).ok());
    ASSERT_TRUE(testing::erase(engine(), kPage).ok());
  }
  EXPECT_GE(newest_segment(), segment + 2);
  EXPECT_LE(newest_segment(), segment + 9);
}

TEST(LogFormat, CommitHasTheBytesOfTheGrammar) {
  const CommitHeader header{.offset = 900, .committed = 700, .time_ms = 1234, .durable = 800};
  std::string attachments;
  add_attachment(AttachmentTag::kTrees, "marks", &attachments);
  CommitBuilder builder;
  builder.begin(2, 100);
  builder.put_new("key", "value", /*was_absent=*/false);
  builder.erase(0);
  const std::string changes = testing::put_new_change("key", "value") + testing::erase_change(0);
  const std::string bytes(builder.finish(header, attachments, {3, 50}));
  EXPECT_EQ(bytes, testing::commit_bytes(header, changes, "\1\5marks", {3, 50}));
  EXPECT_TRUE(read_sealed_header(bytes, {3, 50}));
  EXPECT_FALSE(read_sealed_header(bytes, {3, 51}));
  EXPECT_FALSE(read_sealed_header(bytes, {4, 50}));
  EXPECT_EQ(read_commit(bytes).value_or(LogCommit()).changes, changes);
}

TEST(LogFormat, IllFormedCompressedBodyHasNoChanges) {
  CommitBuilder builder;
  builder.begin(1, 1000);
  builder.put_new("k", repeats(999));
  const size_t bytes = builder.change_bytes();
  builder.compress();
  const std::string_view body = builder.finish({}, {}, {}).substr(CommitHeader::kBytes);
  const auto claiming = [block = body.substr(varint_size(8 * bytes))](uint64_t claimed) {
    std::string forged;
    put_varint64(&forged, 8 * claimed + 5);
    return forged.append(block);
  };
  std::string room;
  ASSERT_EQ(claiming(bytes), body);
  EXPECT_EQ(uncompressed_changes(body, &room).value_or("").size(), bytes);
  EXPECT_FALSE(uncompressed_changes(body.substr(0, body.size() - 1), &room));
  for (const uint64_t claimed : {uint64_t{0}, bytes - 1, bytes + 1, uint64_t{1} << 40})
    EXPECT_FALSE(uncompressed_changes(claiming(claimed), &room)) << claimed;
  EXPECT_LE(room.size(), kMaxCompressedChangesBytes);
}

TEST_F(LoggedEngineTest, TablesGetAKeyOnceAndNeverOneThatCameAndWent) {
  const uint64_t writes = disk_.tables().writes();
  for (int i = 0; i < 1000; ++i) {
    const std::string key = "passing" + std::to_string(i);
    const RowRef block = RowBlock::make(XXH3_64bits(key.data(), key.size()), key, "v");
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    batch->put_block(block, PriorValue::kAbsent);
    batch->put("hot", std::to_string(i));
    ASSERT_TRUE(engine().write(*batch).ok());
    ASSERT_TRUE(testing::erase(engine(), key).ok());
  }
  // An erasure of the key would remove this.
  ASSERT_TRUE(testing::put(disk_.tables(), "passing7", "witness").ok());
  ASSERT_TRUE(engine().flush().ok());
  EXPECT_EQ(disk_.tables().writes(), writes + 2);
  EXPECT_EQ(contents_of(disk_.tables()), (Contents{{"hot", "999"}, {"passing7", "witness"}}));
}

TEST_F(LoggedEngineTest, EveryDamagedByteOfSyncedCommitsIsNamed) {
  put_synced(4);
  const uint64_t segment = newest_segment();
  const size_t synced_bytes = disk_.log().bytes(segment).size();
  ASSERT_TRUE(testing::put(engine(), "last", "says that the others were synced").ok());
  disk_.kill();
  for (size_t at = 0; at < synced_bytes; ++at) {
    disk_.log().bytes(segment)[at] ^= 1;
    EXPECT_THAT(refusal(), HasSubstr(disk_.log().path(segment) + " is damaged")) << at;
    disk_.log().bytes(segment)[at] ^= 1;
  }
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_EQ(contents_of(engine()).size(), 5U);
}

TEST_F(LoggedEngineTest, SegmentOfManyWindowsIsReplayedAndItsDamageFound) {
  reopen(64 * kScanWindowBytes);
  const uint64_t segment = newest_segment();
  Contents written;
  SeededRandom random(1);
  // Commits end anywhere in a window, and one is longer than two. Their bytes begin like headers.
  for (int i = 0; i < 60; ++i) {
    const size_t bytes = i == 30 ? 2 * kScanWindowBytes : random.below(kScanWindowBytes / 8);
    const std::string key = std::to_string(i);
    written[key] = std::string(bytes, CommitHeader::kFirstByte);
    ASSERT_TRUE(testing::put(engine(), key, written[key]).ok());
  }
  ASSERT_TRUE(engine().sync().ok());
  written["last"] = "says that the others were synced";
  ASSERT_TRUE(testing::put(engine(), "last", written["last"]).ok());
  disk_.kill();
  ASSERT_GT(disk_.log().bytes(segment).size(), 4 * kScanWindowBytes);

  disk_.log().bytes(segment)[CommitHeader::kBytes] ^= 1;
  EXPECT_THAT(refusal(), HasSubstr(disk_.log().path(segment) + " is damaged"));
  disk_.log().bytes(segment)[CommitHeader::kBytes] ^= 1;
  disk_.log().fail_reads_from(3 * kScanWindowBytes);
  const auto scanned =
      scan_log(disk_.log(), {.first_file = segment, .last_file = segment}, ScanScope::kAllSegments,
               kLogGrammar, [](LogPlace, const LogCommit&) { return Status(); });
  EXPECT_TRUE(scanned.status().is(StatusCode::kIoError)) << "a failed read is no torn tail";
  disk_.log().mend();
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_TRUE(contents_of(engine()) == written);
}

TEST_F(LoggedEngineTest, SegmentBehindALostTailIsDropped) {
  reopen(8192);
  const uint64_t segment = newest_segment();
  for (int i = 0; newest_segment() == segment; ++i) {
    ASSERT_TRUE(testing::put(engine(), std::to_string(i), std::string(100, 'v')).ok());
  }
  // The next step of the write-back would sync the first segment.
  disk_.log().fail_next_sync(Status::io_error("the disk fails"));
  (void)testing::put(engine(), "behind the hole", "v");
  disk_.kill();
  disk_.log().bytes(segment).clear();
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_TRUE(engine().survey().lost_tail);
  EXPECT_EQ(contents_of(engine()), Contents());
}

TEST_F(LoggedEngineTest, MissingSegmentIsNamedAndCanBeGivenUp) {
  ASSERT_TRUE(testing::put(engine(), "in the tables", "1").ok());
  ASSERT_TRUE(engine().flush().ok());
  put_synced(2);
  disk_.kill();
  const uint64_t segment = newest_segment();
  disk_.log().remove(segment);
  EXPECT_THAT(refusal(), HasSubstr(disk_.log().path(segment) + " is missing"));

  disk_.options().on_damage = LogDamagePolicy::kKeepPrefix;
  ASSERT_TRUE(disk_.open().ok());
  disk_.options().on_damage = LogDamagePolicy::kRefuse;
  disk_.lose_power();
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_EQ(contents_of(engine()), (Contents{{"in the tables", "1"}}));
}

TEST_F(LoggedEngineTest, DamageUnderAHalfDoneWriteBackNeedsASalvage) {
  reopen(8192);
  const uint64_t segment = newest_segment();
  for (const uint64_t writes = disk_.tables().writes(); disk_.tables().writes() == writes;) {
    const std::string key = std::to_string(disk_.log().appended_bytes());
    ASSERT_TRUE(testing::put(engine(), key, std::string(100, 'v')).ok());
  }
  ASSERT_TRUE(disk_.tables().sync().ok());
  disk_.kill();
  disk_.log().bytes(segment).resize(200);
  disk_.options().on_damage = LogDamagePolicy::kKeepPrefix;
  EXPECT_THAT(refusal(), HasSubstr("syntropy salvage"));
  disk_.options().on_damage = LogDamagePolicy::kKeepAll;
  EXPECT_TRUE(disk_.open().ok());
}

TEST_F(LoggedEngineTest, CopyOfAHeaderInAValuePromisesNothing) {
  MemoryDisk other(2, nullptr);
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(testing::put(other.engine(), "k", "v").ok() && other.engine().sync().ok());
  }
  ASSERT_TRUE(testing::put(engine(), "copy", other.log().bytes(other.log().list()->back())).ok());
  disk_.kill();
  disk_.log().bytes(newest_segment())[0] = '\0';
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_TRUE(engine().survey().damage.ok());
}

TEST_F(LoggedEngineTest, EveryCutOfSyncedCommitsIsDamageAndEveryCutBehindThemATornWrite) {
  for (size_t cut = 1; cut < 4 * CommitHeader::kBytes; ++cut) {
    put_synced(3);
    const uint64_t unsynced = bytes_logged_by_put("last", "is never synced");
    disk_.kill();
    std::string& bytes = disk_.log().bytes(newest_segment());
    bytes.resize(bytes.size() - cut);
    ASSERT_TRUE(disk_.open().ok());
    EXPECT_EQ(engine().stats().has_damaged_log, cut > unsynced) << cut;
    reopen(1 << 20);
    EXPECT_FALSE(engine().stats().has_damaged_log) << "the damage is found once";
  }
}

TEST_F(LoggedEngineTest, EveryDamagedByteOfTheLastCommitIsFoundWithoutTheSyncedMark) {
  for (size_t at = 0; at < CommitHeader::kBytes + 8; ++at) {
    put_synced(1);
    disk_.kill();
    disk_.log().remove_mark();
    disk_.log().bytes(newest_segment()).rbegin()[static_cast<ptrdiff_t>(at)] ^= 1;
    ASSERT_TRUE(disk_.open().ok());
    EXPECT_EQ(testing::get(engine(), damaged_logs_record_key()), encode_u64(at + 1));
  }
}

TEST_F(LoggedEngineTest, PreallocatedZerosAreNoLossAndHideNoDamage) {
  for (const bool is_flipped : {false, true}) {
    put_synced(3);
    const Contents written = contents_of(engine());
    disk_.kill();
    disk_.log().remove_mark();
    std::string& bytes = disk_.log().bytes(newest_segment());
    bytes.back() ^= is_flipped ? 1 : 0;
    bytes.append(2 * kScanWindowBytes, '\0');
    ASSERT_TRUE(disk_.open().ok());
    EXPECT_FALSE(engine().survey().lost_tail);
    EXPECT_EQ(engine().stats().has_damaged_log, is_flipped);
    EXPECT_TRUE(is_flipped || contents_of(engine()) == written);
  }
}

TEST_F(LoggedEngineTest, ZerosOfAValueHideNoDamage) {
  const std::string zeros(4 * kSectorBytes, '\0');
  ASSERT_TRUE(testing::put(engine(), "zeros", zeros).ok());
  disk_.kill();
  disk_.log().remove_mark();
  std::string& bytes = disk_.log().bytes(newest_segment());
  bytes[bytes.size() - zeros.size() / 2] ^= 1;
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_FALSE(engine().survey().lost_tail);
  EXPECT_TRUE(engine().stats().has_damaged_log);
}

TEST_F(LoggedEngineTest, AnyUnwrittenSectorOfTheLastCommitIsATornWrite) {
  constexpr size_t kSectors = 4;
  SeededRandom random(1);
  for (size_t round = 0; round < 100; ++round) {
    put_synced(1);
    const size_t synced = disk_.log().bytes(newest_segment()).size();
    std::string value(kSectors * kSectorBytes, '\0');
    for (char& byte : value) byte = static_cast<char>(1 + random.below(255));
    ASSERT_TRUE(testing::put(engine(), "torn", value).ok());
    disk_.kill();
    std::string& bytes = disk_.log().bytes(newest_segment());
    bytes.append(kSectorBytes, '\0');
    const size_t sector = synced / kSectorBytes + round % kSectors;
    const size_t from = std::max<size_t>(synced, sector * kSectorBytes);
    std::fill_n(&bytes[from], (sector + 1) * kSectorBytes - from, '\0');
    ASSERT_TRUE(disk_.open().ok());
    ASSERT_TRUE(engine().survey().lost_tail) << round;
    ASSERT_FALSE(engine().stats().has_damaged_log) << round;
    ASSERT_FALSE(contents_of(engine()).contains("torn")) << round;
  }
}

TEST_F(LoggedEngineTest, MarkOfTheLogBeforeACleanStopIsNoDamage) {
  put_synced(3);
  const std::string mark = disk_.log().read_mark();
  ASSERT_TRUE(engine().close().ok());
  disk_.kill();
  disk_.log().write_mark(mark, /*is_durable=*/true);
  for (int start = 0; start < 8; ++start) {
    ASSERT_TRUE(disk_.open().ok());
    EXPECT_FALSE(engine().stats().has_damaged_log);
    disk_.lose_all_unsynced();
  }
}

// Whether dead rows may go is known only once the store has been read.
TEST_F(LoggedEngineTest, ReplayedRowsAreNotPurgedAndLaterOnesAre) {
  static const struct : PurgeFilter {
    bool may_drop(std::string_view, std::string_view value) const override {
      return value == "dead";
    }
  } kPurge{};
  ASSERT_TRUE(testing::put(engine(), "replayed", "dead").ok());
  disk_.options().purge = std::make_shared<PurgeGuard>(kPurge);
  reopen(1 << 20);
  ASSERT_TRUE(testing::put(engine(), "later", "dead").ok());
  ASSERT_TRUE(engine().flush().ok());
  EXPECT_EQ(contents_of(engine()), (Contents{{"replayed", "dead"}}));
}

TEST_F(LoggedEngineTest, CleanStopLeavesNoLog) {
  put_synced(3);
  ASSERT_TRUE(engine().close().ok());
  EXPECT_FALSE(testing::put(engine(), "late", "1").ok());
  disk_.lose_power();
  EXPECT_TRUE(disk_.log().list()->empty());
  EXPECT_EQ(contents_of(disk_.tables()).size(), 3U);
}

TEST_F(LoggedEngineTest, QuietNodeWritesItsLogBack) {
  ASSERT_TRUE(testing::put(engine(), "k", std::string(100'000, 'v')).ok());
  const auto tend_and_work = [&](uint64_t now_ms) {
    engine().tend(now_ms);
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(testing::put(engine(), "trickle", "1").ok());
  };
  tend_and_work(1000);
  tend_and_work(11'000);
  EXPECT_EQ(testing::get(disk_.tables(), "k"), std::nullopt);
  tend_and_work(21'000);
  EXPECT_NE(testing::get(disk_.tables(), "k"), std::nullopt);
  EXPECT_EQ(disk_.log().list()->size(), 1U);
}

// Writers are faster than the write-back, and readers walk the store meanwhile.
TEST_F(LoggedEngineTest, MemoryStaysBoundedAndReadersSeeWholeCommitsWithAThread) {
  constexpr uint64_t kBufferBytes = 64 << 10;
  disk_.options().background = true;
  reopen(kBufferBytes);
  std::atomic<bool> is_done = false;
  std::thread reader([&] {
    while (!is_done) {
      const testing::Pairs twins = testing::scan(engine(), "twin", "twio");
      EXPECT_TRUE(twins.empty() || (twins.size() == 2 && twins[0].second == twins[1].second));
    }
  });
  uint64_t most_segments = 0;
  size_t largest_segment = 0;
  for (int i = 0; i < 5000; ++i) {
    const std::unique_ptr<EngineBatch> batch = engine().new_batch();
    for (const char* twin : {"twin a", "twin b"}) batch->put(twin, std::to_string(i));
    batch->put("k" + std::to_string(i), std::string(500, 'v'));
    EXPECT_TRUE(engine().write(*batch).ok());
    most_segments = std::max<uint64_t>(most_segments, disk_.log().list()->size());
    const std::vector<uint64_t> segments = *disk_.log().list();
    for (const uint64_t segment : segments) {
      const Result<std::string> bytes = disk_.log().read(segment);
      largest_segment = std::max(largest_segment, bytes.ok() ? bytes->size() : 0);
    }
  }
  is_done = true;
  reader.join();
  EXPECT_LE(most_segments, 3U);
  EXPECT_LE(largest_segment, kBufferBytes);
  disk_.kill();
  EXPECT_EQ(contents_of(engine()).size(), 5002U);
}

// Doubling all slots at once would stop the writers.
TEST(DirtyTable, NoAdditionMovesMoreThanASmallShareOfTheEntries) {
  constexpr size_t kEntries = 50'000;
  DirtyTable table;
  size_t most_slots = 0;
  for (size_t i = 0; i < kEntries; ++i) {
    const std::string key = std::to_string(i);
    const size_t before = table.slots();
    table.find_or_add(XXH3_64bits(key.data(), key.size()), key);
    most_slots = std::max(most_slots, table.slots() - before);
  }
  EXPECT_GT(table.slots(), kEntries);
  EXPECT_LT(most_slots, kEntries / 16);
}

TEST(DirtyOrder, ManyAdditionsMakeFewRuns) {
  DirtyTable table;
  size_t most_runs = 0;
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = std::to_string(i * 7919 % 20'000);
    table.find_or_add(XXH3_64bits(key.data(), key.size()), key);
    if (i % 3 == 0) most_runs = std::max(most_runs, table.runs({}, {}).size());
  }
  EXPECT_LE(most_runs, 14U);
  DirtyCursor cursor;
  cursor.add(table.runs({}, {}), 0);
  std::vector<std::string_view> keys;
  for (cursor.seek({}); cursor.valid(); cursor.next()) keys.push_back(cursor.entry().key());
  EXPECT_EQ(keys.size(), 20'000U);
  EXPECT_TRUE(std::ranges::is_sorted(keys));
}

TEST(WritePacer, DelayGrowsAsTheRoomShrinksAndIsBounded) {
  WritePacer pacer(100 << 20);
  const auto delay = [&](double fill, double growth) { return pacer.delay({fill, growth, true}); };
  EXPECT_EQ(delay(0.4, 0.01).count(), 0);
  EXPECT_EQ(pacer.delay({0.9, 0.01, false}).count(), 0);
  const WritePacer::Duration early = delay(0.6, 0.001);
  EXPECT_GT(early.count(), 0);
  EXPECT_GT(delay(0.8, 0.001), 3 * early);
  EXPECT_EQ(delay(1.2, 0.3), WritePacer::kMaxDelay);
}

// A writer of 128 KiB at a time, during a write-back that doesn't end.
TEST(WritePacer, AWriteBackThatTakesHalfAsLongAgainStopsNoWriter) {
  constexpr double kGrowth = 1.0 / 256;
  WritePacer pacer(32 << 20);
  pacer.set_write_back_time(std::chrono::milliseconds(700));
  WritePacer::Duration until_full{};
  for (int writes = 1; writes < 256; ++writes)
    until_full += pacer.delay({writes * kGrowth, kGrowth, true});
  EXPECT_GT(until_full, std::chrono::milliseconds(1050));
  EXPECT_LT(pacer.delay({0.9, kGrowth / 1000, true}), std::chrono::milliseconds(1))
      << "a small write";
}

// Fifty clients with pipelines of 16 KiB make eight such writes in a round.
TEST(WritePacer, AWriteBackThatTakesAsLongAsTheLastOneKeepsRoundsShort) {
  constexpr double kGrowth = 1.0 / 256;
  const auto write_back_time = std::chrono::milliseconds(400);
  WritePacer pacer(32 << 20);
  pacer.set_write_back_time(write_back_time);
  WritePacer::Duration waited{};
  for (int writes = 1; waited < write_back_time; ++writes) {
    const WritePacer::Duration delay = pacer.delay({writes * kGrowth, kGrowth, true});
    ASSERT_LT(8 * delay, std::chrono::milliseconds(125));
    waited += delay;
  }
}

// Each write has a hundredth of the segment's patches, whose rows fill twenty buffers.
TEST(WritePacer, AWriteBackOfManyBuffersStopsNoWriter) {
  WritePacer pacer(32 << 20);
  pacer.set_write_back_time(std::chrono::milliseconds(200));
  pacer.set_write_back_buffers(20);
  WritePacer::Duration until_full{};
  for (int writes = 1; writes < 100; ++writes) {
    const WritePacer::Duration delay = pacer.delay({writes * 0.01, 0.01, true});
    EXPECT_LE(delay, std::chrono::milliseconds(150));
    until_full += delay;
  }
  EXPECT_GT(until_full, 20 * std::chrono::milliseconds(200));
}

TEST(WritePacer, EachUnitOfBacklogHalvesTheRate) {
  WritePacer pacer(100 << 20);
  const auto delay = [&](double backlog) { return pacer.delay({0.1, 0.01, false, backlog}); };
  EXPECT_EQ(delay(0).count(), 0);
  EXPECT_GT(delay(1).count(), 0);
  EXPECT_EQ(delay(2), 2 * delay(1));
}

}  // namespace
}  // namespace syntropy

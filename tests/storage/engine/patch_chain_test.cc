// Patch chains: their bytes, what they cost, and what happens when their base is in danger.
#include "storage/engine/wal/patch_chain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <xxhash.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <initializer_list>
#include <map>
#include <random>
#include <string>
#include <thread>

#include "tests/storage/engine/logged_contents.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

// A run that leads through these values.
std::string run_through(std::initializer_list<std::string> values) {
  std::string run;
  begin_chain_run(*values.begin(), &run);
  for (const std::string* to = values.begin() + 1; to != values.end(); ++to) {
    const Splice splice{0, to[-1].size(), *to};
    std::string patch(max_patch_bytes({&splice, 1}), '\0');
    patch.resize(write_patch(to[-1], {&splice, 1}, patch.data()).bytes);
    add_to_chain_run(patch, &run);
  }
  return run;
}

std::string after_chain(const std::string& chain, std::string value) {
  apply_chain(chain, &value);
  return value;
}

TEST(PatchChain, EachValueThatAWriteBackMayLeaveLeadsToTheLastOne) {
  const std::string chain =
      run_through({"a", "long", "b"}) + run_through({"b", "a"}) + run_through({"a", "c"});
  for (const char* const stored : {"a", "b", "c"})
    EXPECT_EQ(after_chain(chain, stored), "c") << stored;
}

TEST(PatchChain, RunThatWasCutShortGivesWayToItsRepetition) {
  EXPECT_EQ(after_chain(run_through({"a", "b"}) + run_through({"a", "b", "c"}), "a"), "c");
}

TEST(PatchChain, AnotherValueOfTheSameSizeStaysAsItIs) {
  std::string value = "other";
  EXPECT_FALSE(apply_chain(run_through({"first", "final"}), &value));
  EXPECT_EQ(value, "other");
}

TEST(PatchChain, CutOrMisfitBytesAreIllFormed) {
  const std::string head = run_through({"abc"});
  const std::string chain = run_through({"abc", "abcd"});
  EXPECT_EQ(chain_base_bytes(chain), 3U);
  for (size_t bytes = 0; bytes <= chain.size(); ++bytes)
    EXPECT_EQ(is_well_formed_chain(chain.substr(0, bytes)),
              bytes == head.size() || bytes == chain.size())
        << bytes;
  EXPECT_FALSE(is_well_formed_chain(run_through({"ab"}) + chain.substr(head.size())));
  EXPECT_FALSE(is_well_formed_chain(chain + "?"));
}

TEST(PatchChain, FoldKeepsTheOutcomeAndNeverLengthensTheChain) {
  std::mt19937 random(1);
  int folds = 0;
  for (int round = 0; round < 300; ++round) {
    const std::string base = testing::repeats(1 + random() % 400);
    std::string value = base;
    std::string chain = run_through({"an older base", base});
    begin_chain_run(base, &chain);
    for (size_t step = random() % 60; step != 0; --step) {
      const size_t offset = random() % (value.size() + 1);
      const std::string added(random() % 6, static_cast<char>('a' + step % 26));
      const Splice splice{offset, std::min<size_t>(random() % 6, value.size() - offset), added};
      std::string patch(max_patch_bytes({&splice, 1}), '\0');
      patch.resize(write_patch(value, {&splice, 1}, patch.data()).bytes);
      add_to_chain_run(patch, &chain);
      splice_string({&splice, 1}, &value);
      if (random() % 8 != 0) continue;
      const size_t bytes = chain.size();
      fold_chain_run(value, &chain);
      ASSERT_LE(chain.size(), bytes);
      folds += chain.size() < bytes ? 1 : 0;
    }
    ASSERT_TRUE(is_well_formed_chain(chain)) << round;
    ASSERT_EQ(after_chain(chain, "an older base"), value) << round;
  }
  EXPECT_GT(folds, 300);
}

// The tables have rows of 10 kB, which are eight times as large as the buffer together.
class ChainedEngineTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kBufferBytes = 250'000;
  static constexpr size_t kRowBytes = 10'000;
  static constexpr int kRows = 200;

  ChainedEngineTest() {
    disk_.kill();
    disk_.options().buffer_bytes = kBufferBytes;
    EXPECT_TRUE(disk_.open().ok());
    for (int row = 0; row < kRows; ++row) add_row(row);
    EXPECT_TRUE(disk_.engine().flush().ok());
  }

  void add_row(int row, size_t bytes = kRowBytes) {
    const std::string key = std::to_string(row);
    cache_[row] = RowBlock::make(XXH3_64bits(key.data(), key.size()), key, testing::repeats(bytes));
    cache_[row]->set_cached(RowBlock::Cached::kHidden);
    EXPECT_TRUE(testing::put(disk_.engine(), key, cache_[row]->value()).ok());
  }
  // Whether the engine has made a chain of it.
  bool change(int row, size_t offset, std::string_view bytes, bool is_cold = false) {
    const Splice splice{offset, bytes.size(), bytes};
    BlockChange change{cache_[row], cache_[row]->make_partial({&splice, 1}), are_bases_kept_,
                       is_cold};
    const std::unique_ptr<EngineBatch> batch = disk_.engine().new_batch();
    batch->replace_block(&change, PriorValue::kSimilar);
    EXPECT_TRUE(testing::write_stored(disk_.engine(), *batch).ok());
    cache_[row] = change.current;
    cache_[row]->set_cached(RowBlock::Cached::kHidden);
    return change.current->log_number() == kChainedNumber;
  }
  // Changes rows until one gets a chain, and returns that one.
  int begin_chain() {
    int row = 0;
    while (!change(row, 0, "changed")) ++row;
    return row;
  }
  void expect_rows_as_cached() {
    for (const auto& [row, block] : cache_)
      EXPECT_TRUE(testing::get(disk_.engine(), block->key()) == block->value()) << row;
  }

  // It takes every row for dead whose first bytes were never changed.
  struct Unchanged final : PurgeFilter {
    bool may_drop(std::string_view, std::string_view value) const override {
      return is_on && value.starts_with("rrr");
    }
    bool is_on = false;
  } unchanged_;
  testing::MemoryDisk disk_{1, &unchanged_};
  std::map<int, RowRef> cache_;
  bool are_bases_kept_ = true;
};

TEST_F(ChainedEngineTest, RowsThatOutgrowTheBufferLogTheirChangesAndEndNoSegment) {
  const uint64_t logged_bytes = disk_.log().appended_bytes();
  const std::vector<uint64_t> segments = *disk_.log().list();
  for (size_t round = 0; round < 10; ++round) {
    for (int row = 0; row < kRows / 2; ++row) change(row, 100 * round, "new bytes");
  }
  EXPECT_LT(disk_.log().appended_bytes() - logged_bytes, kBufferBytes);
  EXPECT_EQ(*disk_.log().list(), segments) << "a write-back has begun";
  disk_.kill();
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, VeryLongRowGetsAChainThoughItIsColdAndTheBufferHasRoom) {
  add_row(kRows, ChainWriter::kBaseReadBytes);
  ASSERT_TRUE(disk_.engine().flush().ok());
  const uint64_t logged_bytes = disk_.log().appended_bytes();
  EXPECT_TRUE(change(kRows, 0, "changed", /*is_cold=*/true));
  EXPECT_LT(disk_.log().appended_bytes() - logged_bytes, 500U);
  disk_.kill();
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, ChainedRowChangesInPlace) {
  const int row = begin_chain();
  const RowBlock* const block = cache_[row].get();
  EXPECT_TRUE(change(row, 50, "again"));
  EXPECT_EQ(cache_[row].get(), block);

  const RowRef reader = cache_[row];
  EXPECT_TRUE(change(row, 50, "third"));
  EXPECT_EQ(reader->value().substr(50, 5), "again");
}

TEST_F(ChainedEngineTest, RowThatChangesInTheSamePlacesKeepsItsChain) {
  const int row = begin_chain();
  const uint64_t logged_bytes = disk_.log().appended_bytes();
  constexpr size_t kChanges = 1000;
  for (size_t number = 0; number < kChanges; ++number)
    ASSERT_TRUE(change(row, number % 2 * 5000, std::to_string(number * 7919))) << number;
  EXPECT_LT(disk_.log().appended_bytes() - logged_bytes, 150 * kChanges);
  expect_rows_as_cached();
  disk_.kill();
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, RowThatChangesInManyPlacesLeavesItsChain) {
  const int row = begin_chain();
  size_t changes = 0;
  while (change(row, 100 * changes, std::string(100, 'a'))) ++changes;
  EXPECT_LE(changes, ChainWriter::kMaxChainBytes / 100);
  EXPECT_EQ(disk_.chained_bytes(), 0U);
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, SegmentEndsBeforeItsWriteBackGrowsTooLarge) {
  for (int row = kRows; row < 6 * kRows; ++row) add_row(row);
  uint64_t most = 0;
  for (int row = 0; row < 6 * kRows; ++row) {
    change(row, 0, "changed");
    most = std::max(most, disk_.chained_bytes());
  }
  EXPECT_GT(most, CommitWriter::kChainedBuffers * kBufferBytes / 2);
  EXPECT_LE(most, CommitWriter::kChainedBuffers * kBufferBytes);
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, RowsThatTheCacheKeepsLosingGetNoChains) {
  for (int row = 0; row < kRows; ++row)
    EXPECT_TRUE(!change(row, 0, "changed", /*is_cold=*/row % 2 == 0) || row < kRows / 10) << row;
}

TEST_F(ChainedEngineTest, ChangesBecomeCostlyOnlyWhenManyRowsHaveChains) {
  for (int row = kRows; row < 2 * kRows; ++row) add_row(row);
  ASSERT_TRUE(disk_.engine().flush().ok());
  const RowBlock& last = *cache_.rbegin()->second.get();
  int row = 0;
  while (row < 2 * kRows - 1 && !disk_.engine().is_costly_to_change(last))
    change(row++, 0, "changed");
  EXPECT_NEAR(static_cast<double>(disk_.chained_bytes()), 8 * kBufferBytes, kRowBytes);
}

TEST_F(ChainedEngineTest, ReadOfMemoryAloneNeedsTheBaseThere) {
  const int row = begin_chain();
  disk_.tables().set_cold(true);
  std::string value;
  EXPECT_TRUE(disk_.engine()
                  .get(cache_[row]->key(), ReadTier::kMemory, &value)
                  .is(StatusCode::kIncomplete));
}

TEST_F(ChainedEngineTest, BaseIsNotPurgedWhileALogOrASnapshotNeedsIt) {
  const std::string key = std::to_string(begin_chain());
  const std::string base = testing::repeats(kRowBytes);
  const std::shared_ptr<PurgeGuard> guard = disk_.options().purge;
  unchanged_.is_on = true;
  EXPECT_FALSE(guard->may_drop(key, base));
  EXPECT_TRUE(guard->may_drop("not dirty", base));

  disk_.kill();
  EXPECT_FALSE(guard->may_drop(key, base)) << "no engine runs";
  ASSERT_TRUE(disk_.open().ok());
  std::unique_ptr<EngineSnapshot> snapshot = disk_.engine().snapshot();
  ASSERT_TRUE(disk_.engine().flush().ok());
  EXPECT_FALSE(guard->may_drop(key, base));

  snapshot.reset();
  ASSERT_TRUE(disk_.engine().flush().ok());
  EXPECT_TRUE(guard->may_drop(key, base));
}

TEST_F(ChainedEngineTest, WriteBackThatCannotReadABaseIsTriedAgain) {
  const int row = begin_chain();
  disk_.tables().fail_next_read(Status::io_error("the disk fails"));
  EXPECT_TRUE(disk_.engine().flush().is(StatusCode::kIoError));
  EXPECT_FALSE(disk_.engine().health().ok());
  ASSERT_TRUE(disk_.engine().recover().ok());
  EXPECT_TRUE(testing::get(disk_.tables(), cache_[row]->key()) == cache_[row]->value());
}

// The restart's chain begins at the tables' value, and not where the chain on the disk was cut off.
TEST_F(ChainedEngineTest, RestartOfTheLogCompletesAChainThatWasCutShort) {
  const int row = begin_chain();
  ASSERT_TRUE(disk_.engine().sync().ok());
  disk_.log().fail_next_sync(Status::io_error("the disk fails"));
  ASSERT_TRUE(change(row, 50, "not synced"));
  ASSERT_FALSE(disk_.engine().sync().ok());
  disk_.tables().fail_next_write(Status::io_error("so that no write-back follows"));
  ASSERT_FALSE(disk_.engine().recover().ok());
  disk_.lose_all_unsynced();
  expect_rows_as_cached();
  ASSERT_TRUE(disk_.open().ok() && disk_.engine().flush().ok());
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, DamagedBaseStopsNeitherWritesNorOtherChains) {
  const int damaged = begin_chain();
  ASSERT_TRUE(change(damaged + 1, 0, "changed"));
  disk_.tables().fail_next_read(Status::corruption("a block is damaged"));
  ASSERT_TRUE(disk_.engine().flush().ok());
  ASSERT_LT(std::to_string(damaged), std::to_string(damaged + 1));
  cache_.erase(damaged);
  expect_rows_as_cached();
  EXPECT_EQ(disk_.figure("unapplied_chains"), 1U);
}

TEST_F(ChainedEngineTest, NoChainBeginsWhileAFileIsDamaged) {
  const int row = begin_chain() + 1;
  ASSERT_TRUE(testing::erase(disk_.tables(), cache_[row]->key()).ok());
  disk_.tables().report_damage({DamagedFile()});
  disk_.engine().tend(1);
  EXPECT_FALSE(change(row, 0, "changed"));

  disk_.tables().report_damage({});
  disk_.engine().tend(2);
  EXPECT_TRUE(change(row + 1, 0, "changed"));
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, RowThatTheTablesMayHaveDroppedIsLoggedWhole) {
  const int row = begin_chain() + 1;
  ASSERT_TRUE(testing::erase(disk_.tables(), cache_[row]->key()).ok());
  are_bases_kept_ = false;
  change(row, 0, "changed");
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, MendingBeginsNoChain) {
  const int row = begin_chain();
  const ReadAroundDamage around;
  EXPECT_FALSE(change(row + 1, 0, "changed"));
}

// Each commit gives a row a greater number, and write-backs change the bases under the reader.
TEST_F(ChainedEngineTest, ReaderBesideTheWriteBackNeverGoesBack) {
  disk_.kill();
  disk_.options().background = true;
  disk_.options().buffer_bytes = kBufferBytes / 4;
  ASSERT_TRUE(disk_.open().ok());
  std::array<std::atomic<int>, kRows> written{};
  std::atomic<bool> is_done = false;
  std::thread reader([&] {
    for (int row = 0; !is_done; row = (row + 7) % kRows) {
      const int least = written[row];
      const std::string key = std::to_string(row);
      const std::string value = row % 2 == 0
                                    ? testing::get(disk_.engine(), key).value()
                                    : testing::scan(disk_.engine(), key, key + '\0').at(0).second;
      ASSERT_GE(std::atoi(value.c_str()), least);
    }
  });
  size_t chained = 0;
  for (int number = 100'000; number < 110'000; ++number) {
    chained += change(number % kRows, 0, std::to_string(number)) ? 1 : 0;
    written[number % kRows] = number;
  }
  is_done = true;
  reader.join();
  EXPECT_GT(chained, 5000U);
  EXPECT_EQ(disk_.figure("unapplied_chains"), 0U);
  expect_rows_as_cached();
}

TEST_F(ChainedEngineTest, IllFormedChainInTheLogIsNamed) {
  disk_.kill();
  ASSERT_TRUE(disk_.open().ok());  // so that the last file is that of the newest segment
  const uint64_t file = disk_.log().list()->back();
  const uint64_t offset = disk_.engine().log()->state().end;
  std::string& bytes = disk_.log().bytes(file);
  disk_.kill();
  bytes += testing::commit_bytes({.offset = offset}, testing::chain_new_change("key", "no chain"),
                                 {}, {file, bytes.size()});
  EXPECT_THAT(std::string(disk_.open().message()),
              ::testing::HasSubstr("ill-formed commit at offset " + std::to_string(offset)));
}

}  // namespace
}  // namespace syntropy

// PageReadAhead gives the pages that lookups would give, and needs few seeks for them.
#include "storage/keyspace/large/page_read_ahead.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "storage/base/random.h"
#include "storage/row/part_records.h"
#include "tests/support/counting_engine.h"

namespace syntropy::testing {
namespace {

class PageReadAheadTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kPages = 2000;

  static std::string page_key(uint64_t number) {
    std::string key = std::string(1, kPartPagePrefix) + "owner....";
    renumber_record_key(&key, number);
    return key;
  }
  std::string page(uint64_t number) const { return std::to_string(number) + padding_; }

  void store_pages(std::optional<uint64_t> missing = std::nullopt) {
    const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
    for (uint64_t number = 0; number < kPages; ++number) {
      if (number != missing) batch->put(page_key(number), page(number));
    }
    ASSERT_TRUE(engine_.write(*batch).ok());
    snapshot_ = engine_.snapshot();
    rows_.read_from(snapshot_.get());
    engine_.work = {};
  }
  std::string read(uint64_t number) {
    const RowRef record = pages_.read(number, kPages);
    return record ? std::string(record->value()) : "none";
  }
  void expect_pages(uint64_t from, uint64_t to) {
    for (uint64_t number = from; number < to; ++number) ASSERT_EQ(read(number), page(number));
  }

  CountingEngine engine_;
  RowCache cache_{0};
  std::unique_ptr<EngineSnapshot> snapshot_;
  TickRows rows_{engine_, cache_};
  PageReadAhead pages_{rows_, page_key(0)};
  std::string padding_;
};

TEST_F(PageReadAheadTest, PagesInARowShareTheirSeeks) {
  store_pages();
  expect_pages(0, kPages);
  EXPECT_LT(engine_.work.seeks, 2 * PageReadAhead::kMinRun);
  EXPECT_LT(engine_.work.reads, kPages + 2 * PageReadAhead::kMinRun);
}

TEST_F(PageReadAheadTest, ReadsAtMostTwiceWhatWasAskedFor) {
  store_pages();
  SeededRandom random(1);
  for (int run = 0; run < 200; ++run) {
    const uint64_t length = 1 + random.below(100);
    const uint64_t from = random.below(kPages - length);
    PageReadAhead pages(rows_, page_key(0));
    engine_.work = {};
    for (uint64_t number = from; number < from + length; ++number)
      ASSERT_EQ(pages.read(number, kPages)->value(), page(number));
    ASSERT_LE(engine_.work.reads, 2 * length + 2) << "from " << from;
  }
}

TEST_F(PageReadAheadTest, AReaderThatJumpsAroundGetsNoMoreThanItsPages) {
  store_pages();
  for (uint64_t number = 0; number < kPages; number += 7) ASSERT_EQ(read(number), page(number));
  EXPECT_EQ(engine_.work.reads, kPages / 7 + 1);
}

TEST_F(PageReadAheadTest, TakesFewLongPagesAtATime) {
  padding_.assign(PageReadAhead::kMaxBytes / 8, ' ');
  store_pages();
  expect_pages(0, 8 * PageReadAhead::kMinRun + 1);
  EXPECT_LE(engine_.work.reads, 9 * PageReadAhead::kMinRun);
}

TEST_F(PageReadAheadTest, NoOtherPageStandsInForAMissingOne) {
  store_pages(/*missing=*/100);
  expect_pages(0, 100);
  EXPECT_EQ(read(100), "none");
  expect_pages(101, kPages);
}

TEST_F(PageReadAheadTest, DamageFailsOnlyAReaderThatNeedsThePage) {
  store_pages();
  engine_.damage(page_key(100));
  expect_pages(0, 100);
  EXPECT_TRUE(rows_.ok()) << rows_.error().message();
  EXPECT_EQ(read(100), "none");
  EXPECT_EQ(rows_.error().code(), Status::corruption("").code());
}

TEST_F(PageReadAheadTest, KeepsAnEarlierErrorOfTheCommand) {
  store_pages();
  rows_.fail(Status::io_error("earlier"));
  expect_pages(0, 100);
  EXPECT_EQ(rows_.error().message(), "earlier");
}

TEST_F(PageReadAheadTest, ShowsAPageThatTheTickHasWrittenSince) {
  store_pages();
  expect_pages(0, 100);
  rows_.set_record(page_key(100), "new");
  EXPECT_EQ(read(100), "new");
  expect_pages(101, kPages);
}

}  // namespace
}  // namespace syntropy::testing

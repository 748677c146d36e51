// Two sites were stopped during a cut, before they had histories. This version merges what they have stored.
#include "tests/sites/stored_counters.h"

#include <gtest/gtest.h>

#include "storage/row/sites/history_format.h"
#include "tests/support/manual_clock.h"

namespace syntropy::testing {
namespace {

// The parameter is the number of elements that a hash keeps in one row.
class StoredCountersTest : public ::testing::TestWithParam<size_t> {
 protected:
  using Command = std::function<void(Tick&)>;

  // The site gets the rows that its earlier version would have stored for these commands.
  void store_at(LinkedStore& site, WriterId writer, const Command& command) {
    clock_.advance_ms(100);
    LoneStore earlier(clock_, writer, GetParam());
    earlier.run(command);
    ASSERT_TRUE(site.merge(rows_with_sinces(earlier)).ok());
  }
  void store_deletion_at(LinkedStore& site) {
    clock_.advance_ms(100);
    ASSERT_TRUE(site.merge({deletion_by_time({hlc_stamp(clock_.wall_ms(), 0), 9})}).ok());
  }
  static Command add(int64_t delta) {
    return [delta](Tick& tick) { ASSERT_TRUE(tick.increment(0, "key", delta).ok()); };
  }

  void exchange() {
    clock_.advance_ms(100);
    for (int turn = 0; turn < 2; ++turn) {
      const std::vector<SiteRow> of_eu = eu_.rows();
      ASSERT_TRUE(eu_.merge(us_.rows()).ok() && us_.merge(of_eu).ok());
    }
  }
  // Of the key, or of its field. The sites must agree. -1: there is none.
  int64_t sum(std::string_view field = {}) {
    std::vector<int64_t> sums;
    for (LinkedStore* const site : {&eu_, &us_}) {
      site->run([&](Tick& tick) {
        CollectionReader hash(tick, 0, "key", RowKind::kHash);
        const std::optional<RowView> row = field.empty() ? tick.get(0, "key") : hash.find(field);
        sums.push_back(row ? *counter_value(*row) : -1);
      });
    }
    EXPECT_EQ(sums[0], sums[1]);
    return sums[0];
  }

  ManualClock clock_;
  LinkedStore eu_{clock_, 1, GetParam()};
  LinkedStore us_{clock_, 3, GetParam()};
};

TEST_P(StoredCountersTest, IncrementsAddUpAndTheNextOneGetsAHistory) {
  store_at(eu_, 5, add(10));
  store_at(us_, 7, add(200));
  eu_.run(add(3000));
  EXPECT_TRUE(has_histories(*decode_row(eu_.rows().at(0).value)));
  exchange();
  EXPECT_EQ(sum(), 3210);
  EXPECT_EQ(eu_.rows(), us_.rows());
}

TEST_P(StoredCountersTest, AnIncrementOutlastsAnOlderDeletionAndIsNoLoser) {
  store_deletion_at(us_);
  store_at(eu_, 5, add(10));
  exchange();
  EXPECT_EQ(sum(), 10);
  us_.run([](Tick& tick) { EXPECT_TRUE(list_set_aside(tick)->empty()); });
}

TEST_P(StoredCountersTest, AnIncrementOfAFieldOutlastsAnOlderDeletionOfItsHash) {
  store_deletion_at(us_);
  store_at(eu_, 5, [](Tick& tick) {
    ElementChange changes[] = {{"m", ElementChange::What::kCount, {}, 0, 1},
                               {"n", ElementChange::What::kCount, {}, 0, 10}};
    tick.change_elements(0, "key", RowKind::kHash, changes);
  });
  exchange();
  EXPECT_EQ(sum("n"), 10);
}

TEST_P(StoredCountersTest, AnExpiryThatHasPassedTakesNoLaterIncrement) {
  store_at(us_, 7, [](Tick& tick) {
    add(200)(tick);
    tick.set_expiry(0, "key", tick.now_ms() + 50);
  });
  store_at(eu_, 5, add(10));
  exchange();
  EXPECT_EQ(sum(), 10);
}

INSTANTIATE_TEST_SUITE_P(InOneRowAndInParts, StoredCountersTest, ::testing::Values(100, 0));

TEST(StoredMarksTest, MarksWithoutTheLastByteMeanTheSame) {
  const SiteMarks marks{SlotStamps(7), SlotStamps(5)};
  std::string bytes = encode_site_marks(marks);
  bytes.pop_back();
  EXPECT_EQ(*decode_site_marks(bytes), marks);
}

}  // namespace
}  // namespace syntropy::testing

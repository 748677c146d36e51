// What a store remembers of its clock is in the same write as the rows that it stamps: so no stamp
// is ever given twice or out of order, however writes fail, the process ends, or the date is set.
#include <gtest/gtest.h>

#include "storage/merge/row_merger.h"
#include "storage/row/counter.h"
#include "tests/storage/merge/purge_store.h"

namespace syntropy {
namespace {

using testing::encoded;
using testing::PurgeStore;
using testing::row_key_of;
using testing::stamp_of;

constexpr uint64_t kHourMs = 3'600'000;

// Whether the write that would have said it for the first time fails.
class ClockRecords : public ::testing::TestWithParam<bool> {
 protected:
  /// A step that commits; as the parameter says it fails once before.
  template <class Step>
  void commit(Step&& step) {
    if (GetParam()) {
      store_.engine().fail_next_write(Status::io_error("injected"));
      EXPECT_FALSE(step().ok());
      ASSERT_TRUE(store_.engine().recover().ok());
    }
    ASSERT_TRUE(step().ok());
  }

  PurgeStore store_{100};
};

TEST_P(ClockRecords, StampsGrowOverARestartThoughTheDateIsSetBack) {
  commit([&] {
    return store_.run([](Tick& tick) { tick.put(0, "first", RowKind::kString, "v", 0); });
  });
  store_.put("before", "v");
  store_.clock.set_wall_ms(store_.clock.wall_ms() - kHourMs);
  store_.open();
  store_.put("after", "v");
  EXPECT_GT(stamp_of(*store_.row("after")), stamp_of(*store_.row("before")));
}

TEST_P(ClockRecords, AFlushKillsWhatWasStampedFarAheadBeforeTheRestart) {
  const HlcStamp ahead = hlc_stamp(store_.clock.wall_ms() + kHourMs, 0);
  const std::string row = encoded({RowKind::kString, {ahead, 7}, 0, "v"});
  commit([&] {
    return store_.run(
        [&](Tick& tick) { EXPECT_TRUE(RowMerger(tick).merge_row(row_key_of("k"), row).ok()); });
  });
  store_.open();
  ASSERT_TRUE(store_.get("k"));
  ASSERT_TRUE(store_.run([](Tick& tick) { tick.flush_db(0); }).ok());
  EXPECT_FALSE(store_.get("k"));
}

INSTANTIATE_TEST_SUITE_P(, ClockRecords, ::testing::Bool(),
                         [](const auto& param) { return param.param ? "FailedOnce" : "AtOnce"; });

// It is done now and then, without any row; whether that was stored is nobody's concern but the clock's.
TEST(ClockOfAStore, CountsOnNoRefreshThatCouldNotBeStored) {
  PurgeStore store(100);
  store.clock.advance_ms(9000);
  store.engine().fail_next_write(Status::io_error("injected"));
  store.keyspace().refresh_clock();
  ASSERT_TRUE(store.engine().recover().ok());
  store.clock.advance_ms(3000);
  store.put("before", "v");
  store.clock.set_wall_ms(store.clock.wall_ms() - kHourMs);
  store.open();
  store.put("after", "v");
  EXPECT_GT(stamp_of(*store.row("after")), stamp_of(*store.row("before")));
}

TEST(ClockOfAStore, IsNotSetBackByTheBoundOfAWriteThatCameToNothing) {
  PurgeStore store(100);
  store.clock.advance_ms(kHourMs);
  const auto write_nothing = [](Tick& tick) {
    tick.put(0, "k", RowKind::kString, "v", 0);
    tick.rollback_command();
  };
  ASSERT_TRUE(store.run(write_nothing).ok());
  store.clock.advance_ms(kHourMs);
  store.keyspace().refresh_clock();
  store.put("before", "v");
  store.clock.set_wall_ms(store.clock.wall_ms() - kHourMs);
  store.open();
  store.put("after", "v");
  EXPECT_GT(stamp_of(*store.row("after")), stamp_of(*store.row("before")));
}

// The clock doesn't follow such a stamp, so it would give each increment the same one.
TEST(ClockOfAStore, KnowsEachIncrementOfACounterThatIsFarAhead) {
  PurgeStore store(100);
  const Version ahead{hlc_stamp(store.clock.wall_ms() + kHourMs, 0), 7};
  const std::string row = encoded({RowKind::kString, ahead, 0, "5"});
  const auto merge = [&](Tick& tick) {
    EXPECT_TRUE(*RowMerger(tick).merge_row(row_key_of("n"), row));
  };
  ASSERT_TRUE(store.run(merge).ok());
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(store.run([](Tick& tick) { EXPECT_TRUE(tick.increment(0, "n", 1).ok()); }).ok());
    const std::string counter = *store.row("n");
    EXPECT_LE(*newest_stamp_of(*decode_row(counter)), store.keyspace().latest_stamp()) << i;
  }
}

TEST(ClockOfAStore, FollowsWhateverIsStampedInARow) {
  for (int part = 0; part < 3; ++part) {
    SCOPED_TRACE(part);
    PurgeStore store(100);
    const HlcStamp later = hlc_stamp(store.clock.wall_ms() + 30'000, 0);
    Counter counter{5, {}, {}};
    if (part == 1) counter.expiry_version = {later, 7};
    if (part == 2) counter.entries = {{7, later, 1}};
    std::string payload;
    encode_counter(counter, &payload);
    const std::string row = encoded({RowKind::kCounter, {part == 0 ? later : 1, 7}, 0, payload});
    ASSERT_TRUE(
        store
            .run([&](Tick& tick) { EXPECT_TRUE(*RowMerger(tick).merge_row(row_key_of("n"), row)); })
            .ok());
    store.put("k", "v");
    EXPECT_GT(stamp_of(*store.row("k")), later);
  }
}

}  // namespace
}  // namespace syntropy

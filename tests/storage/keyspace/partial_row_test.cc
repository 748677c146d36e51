#include "storage/keyspace/partial_row.h"

#include <gtest/gtest.h>

#include <string>

#include "storage/types/collection_reader.h"
#include "tests/storage/keyspace/in_place_store.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

class PartialRowTest : public ::testing::Test {
 protected:
  static constexpr size_t kRowBytes = 8000;

  PartialRowTest() {
    EXPECT_TRUE(store_.write([](Tick& tick) {
      tick.put(0, "string", RowKind::kString, std::string(kRowBytes, 's'), 0);
      for (int i = 0; i < 40; ++i)
        put_field(tick, "hash", std::to_string(i), std::string(kRowBytes / 40, 'h'));
    }));
  }

  static std::string first_field(Tick& tick) {
    return std::string(CollectionReader(tick, 0, "hash", RowKind::kHash).find("0")->payload);
  }

  testing::ManualClock clock_;
  testing::MemoryDisk disk_{1, nullptr};
  InPlaceStore store_{disk_.engine(), clock_, size_t{64} << 20};
  const uint64_t later_ms_ = clock_.wall_ms() + 1000;
};

TEST_F(PartialRowTest, AnExpiryBehindAChangeCopiesNoRow) {
  ASSERT_TRUE(store_.write([&](Tick& tick) {
    put_field(tick, "hash", "0", "new");
    EXPECT_TRUE(tick.set_expiry(0, "string", later_ms_ + 5));
    EXPECT_EQ(tick.expiry_of(0, "hash"), 0U);
    EXPECT_EQ(tick.expiry_of(0, "string"), later_ms_ + 5);
    EXPECT_TRUE(tick.set_expiry(0, "hash", later_ms_));
    EXPECT_TRUE(tick.set_expiry(0, "string", later_ms_));
    EXPECT_LT(tick.pending_bytes(), kRowBytes);
  }));
  ASSERT_TRUE(store_.write([&](Tick& tick) {
    EXPECT_EQ(tick.expiry_of(0, "hash"), later_ms_);
    EXPECT_EQ(tick.expiry_of(0, "string"), later_ms_);
    EXPECT_EQ(first_field(tick), "new");
    EXPECT_EQ(tick.get(0, "string")->payload, std::string(kRowBytes, 's'));
    EXPECT_EQ(tick.expiring_count(0), 2U);
  }));
}

TEST_F(PartialRowTest, ARollbackBringsBackTheChangeBefore) {
  ASSERT_TRUE(store_.write([&](Tick& tick) {
    Overlay& overlay = tick.store().rows().overlay();
    put_field(tick, "hash", "0", "new");
    store_.begin(tick);
    tick.set_expiry(0, "hash", later_ms_);
    overlay.make_whole();
    tick.rollback_command();
    overlay.for_each(
        [](const Overlay::Entry& entry) { EXPECT_FALSE(entry.current->is_partial()); });
    EXPECT_EQ(tick.expiry_of(0, "hash"), 0U);
    EXPECT_EQ(first_field(tick), "new");
  }));
}

TEST_F(PartialRowTest, AKeyThatHasExpiredWithinTheTickStaysDead) {
  ASSERT_TRUE(store_.write([&](Tick& tick) {
    tick.set_expiry(0, "string", later_ms_);
    clock_.advance_ms(1000);
    store_.begin(tick);
    EXPECT_FALSE(tick.set_expiry(0, "string", 0));
    EXPECT_FALSE(tick.get(0, "string"));
  }));
}

TEST_F(PartialRowTest, AReadOfTheExpiryDependsOnTheCommit) {
  ASSERT_TRUE(store_.write([&](Tick& tick) {
    tick.set_expiry(0, "string", later_ms_);
    store_.begin(tick);
    EXPECT_EQ(tick.expiry_of(0, "string"), later_ms_);
    EXPECT_TRUE(tick.touched_uncommitted());
  }));
}

}  // namespace
}  // namespace syntropy

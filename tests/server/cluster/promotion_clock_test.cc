// The stamps of a replica that replaces its primary.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/server/cluster/cluster_scene.h"

namespace syntropy::testing {
namespace {

class PromotionClockTest : public ClusterScene {
 protected:
  static constexpr TimeMs kLongMs = 30'000;

  PromotionClockTest() { form(3, 4); }

  static HlcStamp stamp_of_a_write(SimNode& node, const std::string& key) {
    EXPECT_TRUE(put(node, key).ok());
    return decode_row(get(node.engine(), row_key_of(key)).value())->version.stamp;
  }
  void fail_over() {
    primary().kill();
    ASSERT_TRUE(run_until([&] { return replica().log().writer(); }, kLongMs));
    ASSERT_TRUE(run_until([&] { return replica().serves(0); }, kLongMs));
  }

  SimNode& primary() { return node(0); }
  SimNode& other() { return node(1); }
  SimNode& replica() { return node(3); }

  const std::string key_ = keys_in({{0, 99}}, 1).front();
};

TEST_F(PromotionClockTest, WritesWinOverALeadThatCameWithSlotsAndNeverReachedTheReplica) {
  const SlotRanges slots{{6000, 6099}};
  const std::string moved_key = keys_in(slots, 1).front();
  other().kill();
  other().clock().jump_to_ms(10'000);
  other().start();
  ASSERT_TRUE(run_until([&] { return at_rest() && other().log().writer(); }, kLongMs));
  ASSERT_TRUE(put(other(), moved_key).ok());
  other().kill();
  other().clock().jump_to_ms(0);
  other().start();
  ASSERT_TRUE(run_until([&] { return at_rest() && other().log().writer(); }, kLongMs));
  const HlcStamp lead = stamp_of_a_write(other(), moved_key);

  network_.cut(primary().host(), replica().host());
  other().cluster().mover().start(slots, primary().id());
  ASSERT_TRUE(run_until([&] { return has_row(primary(), moved_key); }, kLongMs));
  const HlcStamp old_write = stamp_of_a_write(primary(), key_);
  ASSERT_GT(old_write, lead);

  fail_over();
  ASSERT_GT(hlc_ms(old_write), replica().clock().wall_ms()) << "the lead has not yet passed";
  EXPECT_GT(stamp_of_a_write(replica(), key_), old_write);
}

TEST_F(PromotionClockTest, WritesWinOverAClockThatWasSeenThroughASlowLink) {
  network_.set_link(primary().host(), replica().host(), 10, 0);
  primary().clock().jump_to_ms(3000);
  run(5000);
  ASSERT_TRUE(put(primary(), key_).ok());
  run(100);
  primary().kill();
  ASSERT_TRUE(run_until([&] { return replica().log().writer(); }, kLongMs));
  const uint64_t former_ms = primary().clock().wall_ms();
  ASSERT_TRUE(run_until([&] { return replica().serves(0); }, kLongMs));
  EXPECT_GT(hlc_ms(stamp_of_a_write(replica(), key_)), former_ms);
}

TEST_F(PromotionClockTest, AfterATakeoverWritesWinOverAFasterClockThatGoesOn) {
  primary().clock().jump_to_ms(200);
  ASSERT_TRUE(put(primary(), key_).ok());
  run(100);
  cut_off(3);
  ASSERT_TRUE(replica().membership().fail_over(FailoverMode::kTakeover, replica().now()).ok());
  replica().cluster().obey_membership();
  run(2000);
  const HlcStamp earlier = stamp_of_a_write(primary(), key_);
  run(10);
  EXPECT_GT(stamp_of_a_write(replica(), key_), earlier);
}

TEST_F(PromotionClockTest, AWrongDateInAnotherShardIsNotFollowed) {
  constexpr int64_t kHourMs = 3'600'000;
  other().clock().jump_to_ms(kHourMs);
  ASSERT_TRUE(run_until([&] { return at_rest(); }, kLongMs));
  (void)put(other(), keys_in({{6000, 6099}}, 1).front());
  run(3000);
  ASSERT_GT(hlc_ms(highest_published_clock(replica().membership().members(), {}, UINT64_MAX)),
            replica().clock().wall_ms() + kHourMs / 2);

  fail_over();
  EXPECT_LT(hlc_ms(stamp_of_a_write(replica(), key_)), replica().clock().wall_ms() + 1000);
}

}  // namespace
}  // namespace syntropy::testing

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
    ASSERT_TRUE(run_until([&] { return replica().is_writer(); }, kLongMs));
    ASSERT_TRUE(run_until([&] { return replica().serves(0); }, kLongMs));
  }

  SimNode& primary() { return node(0); }
  SimNode& other() { return node(1); }
  SimNode& replica() { return node(3); }

  const std::string key_ = keys_in({{0, 99}}, 1).front();
};

TEST_F(PromotionClockTest, WritesWinOverAClockThatWasSeenThroughASlowLink) {
  network_.set_link(primary().host(), replica().host(), 10, 0);
  primary().clock().jump_to_ms(3000);
  run(5000);
  ASSERT_TRUE(put(primary(), key_).ok());
  run(100);
  primary().kill();
  ASSERT_TRUE(run_until([&] { return replica().is_writer(); }, kLongMs));
  const uint64_t former_ms = primary().clock().wall_ms();
  ASSERT_TRUE(run_until([&] { return replica().serves(0); }, kLongMs));
  EXPECT_GT(hlc_ms(stamp_of_a_write(replica(), key_)), former_ms);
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

// The clock of a node is set back while the node waits for another one to take its slots.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/server/cluster/cluster_scene.h"

namespace syntropy::testing {
namespace {

class GivenSlotsClockTest : public ClusterScene {};

// The source keeps a key dead that has expired by a clock that was ahead. But the target of the move has all
// rows already, and goes by its own clock.
TEST_F(GivenSlotsClockTest, AKeyOfSlotsThatWereGivenAwayOutlivesTheWrongClockOfTheSource) {
  constexpr int64_t kHourMs = 3'600'000;
  constexpr TimeMs kLongMs = 30'000;
  form(3, 3);
  SimNode& source = node(0);
  SimNode& target = node(1);
  const SlotRanges slots{{100, 199}};
  const std::string key = keys_in(slots, 1).front();
  const auto put_for_an_hour = [&](Tick& tick) {
    tick.put(0, key, RowKind::kString, "v", source.clock().wall_ms() + kHourMs);
  };
  ASSERT_TRUE(source.write(source.generation(), put_for_an_hour).ok());
  source.cluster().mover().start(slots, target.id());
  ASSERT_TRUE(run_until([&] { return !source.membership().epochs().given.empty(); }, kLongMs));
  cut_off(target.index());
  ASSERT_TRUE(has_row(target, key));

  source.clock().jump_to_ms(2 * kHourMs);
  run(250);
  ASSERT_EQ(source.keyspace().key_count(0), 0u) << "the key has expired by this clock";
  source.clock().jump_to_ms(0);
  run(250);
  ASSERT_FALSE(source.membership().epochs().given.empty());

  heal(target.index());
  ASSERT_TRUE(run_until([&] { return target.serves(slot_of(key)); }, kLongMs));
  run(1000);
  EXPECT_TRUE(has_key(target, key));
}

}  // namespace
}  // namespace syntropy::testing

// The sweep of a store without peers.
#include "storage/upkeep/part_sweeper.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy::testing {
namespace {

TEST(PartSweeperTest, RemovesThePartsOfADeletedValueAndNoOthers) {
  MemoryEngine engine;
  ManualClock clock;
  PurgePolicy purge(PurgePolicy::Mode::kImmediate);
  KeyspaceOptions options;
  options.new_writer_id = 1;
  const std::unique_ptr<Keyspace> keyspace =
      std::move(*Keyspace::open(engine, clock, purge, options));
  const auto count_rows = [&] { return scan(engine, {}, kRowKeysEnd).size(); };
  PartSweeper sweeper(*keyspace);
  EXPECT_FALSE(sweeper.has_work());

  Tick tick(*keyspace);
  tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  const std::string value(2 * options.part_limits.string_bytes, 'x');
  for (const char* key : {"{t}kept", "{t}deleted"}) tick.put(0, key, RowKind::kString, value, 0);
  ASSERT_TRUE(tick.commit().ok());
  const uint64_t parts_of_one = (count_rows() - 2) / 2;
  ASSERT_GT(parts_of_one, 1U);
  tick.begin_write();
  tick.erase(0, "{t}deleted");
  ASSERT_TRUE(tick.commit().ok());

  EXPECT_TRUE(sweeper.has_work());
  for (int step = 0; step < 20; ++step) ASSERT_TRUE(sweeper.step().ok());
  EXPECT_EQ(count_rows(), parts_of_one + 2);  // with a head and a tombstone
  EXPECT_EQ(*count_listed_parts(*keyspace), parts_of_one);
  EXPECT_FALSE(sweeper.has_work());
}

}  // namespace
}  // namespace syntropy::testing

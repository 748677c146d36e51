// The sweep of a store without peers.
#include "storage/upkeep/part_sweeper.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"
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

// Deletes sets of one slot that have just enough members for bulk work together, and sweeps them.
void expect_small_dirty_set(const std::vector<std::string_view>& keys) {
  constexpr size_t kMembers = 5000;
  MemoryDisk disk(1, nullptr);
  disk.kill();
  disk.options().buffer_bytes = 16 << 20;
  ASSERT_TRUE(disk.open().ok());
  ManualClock clock;
  PurgePolicy purge(PurgePolicy::Mode::kImmediate);
  KeyspaceOptions options;
  options.new_writer_id = 1;
  const std::unique_ptr<Keyspace> keyspace =
      std::move(*Keyspace::open(disk.engine(), clock, purge, options));

  std::vector<std::string> names(kMembers);
  std::vector<ElementChange> members(kMembers);
  for (size_t i = 0; i < kMembers; ++i) members[i].name = names[i] = std::to_string(i);
  Tick tick(*keyspace);
  tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  const size_t share = kMembers / keys.size();
  for (size_t i = 0; i < keys.size(); ++i)
    tick.put_elements(0, keys[i], RowKind::kSet, std::span(members).subspan(i * share, share), 0);
  ASSERT_TRUE(tick.commit().ok());
  tick.begin_write();
  for (const std::string_view key : keys) tick.erase(0, key);
  ASSERT_TRUE(tick.commit().ok() && disk.engine().flush().ok());

  uint64_t most_bytes = 0;
  for (PartSweeper sweeper(*keyspace, kMembers); sweeper.has_work();) {
    ASSERT_TRUE(sweeper.step().ok());
    most_bytes = std::max(most_bytes, disk.dirty_bytes());
  }
  EXPECT_EQ(scan(disk.engine(), {}, kRowKeysEnd).size(), keys.size());  // the tombstones
  EXPECT_LT(most_bytes, kMembers * 30);  // in one segment, each erased part would take 100 bytes
}

TEST(PartSweeperTest, LongSweepKeepsTheDirtySetSmall) { expect_small_dirty_set({"set"}); }

TEST(PartSweeperTest, SweepOfSeveralShorterValuesKeepsTheDirtySetSmall) {
  expect_small_dirty_set({"{t}a", "{t}b"});
}

}  // namespace
}  // namespace syntropy::testing

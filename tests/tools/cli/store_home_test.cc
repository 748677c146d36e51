// A copy of a store must not write under the id of its original.
#include "storage/keyspace/store_home.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "storage/engine/rocks/rocks_engine.h"
#include "storage/keyspace/keyspace.h"
#include "tests/support/manual_clock.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

/// Starts and stops as a node does; its writer id. `snapshot`: where it makes one.
WriterId writer_after_start(const std::string& dir, WriterId new_id,
                            const std::string& snapshot = {}) {
  ManualClock clock;
  PurgePolicy purge(PurgePolicy::Mode::kImmediate);
  RocksOptions rocks;
  rocks.dir = dir;
  const std::unique_ptr<Engine> engine = std::move(*open_rocks_engine(rocks, &purge));
  EXPECT_TRUE(forget_writer_of_copy(*engine, dir).ok());
  KeyspaceOptions options;
  options.new_writer_id = new_id;
  const std::unique_ptr<Keyspace> keyspace =
      std::move(*Keyspace::open(*engine, clock, purge, options));
  EXPECT_TRUE(snapshot.empty() || engine->checkpoint(snapshot).ok());
  EXPECT_TRUE(keyspace->mark_clean().ok());
  return keyspace->stats().writer_id;
}

TEST(StoreHome, OnlyTheOriginalKeepsItsWriterId) {
  const TempDir dir;
  EXPECT_EQ(writer_after_start(dir / "node", 1, dir / "snapshot"), 1u);
  std::filesystem::copy(dir / "node", dir / "copy");
  EXPECT_EQ(writer_after_start(dir / "node", 2), 1u);
  EXPECT_EQ(writer_after_start(dir / "snapshot", 3), 3u);
  EXPECT_EQ(writer_after_start(dir / "copy", 4), 4u);
  EXPECT_EQ(writer_after_start(dir / "copy", 5), 4u);
}

TEST(StoreHome, ACopyInThePlaceOfTheOriginalGetsANewWriterId) {
  const TempDir dir;
  EXPECT_EQ(writer_after_start(dir / "node", 1), 1u);
  std::filesystem::copy(dir / "node", dir / "copy");
  std::filesystem::remove_all(dir / "node");
  std::filesystem::rename(dir / "copy", dir / "node");
  EXPECT_EQ(writer_after_start(dir / "node", 2), 2u);
}

}  // namespace
}  // namespace syntropy::testing

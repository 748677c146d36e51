// Writes over ghosts (storage/keyspace/cache/ghost_rows.h). The plain path is a node without a cache.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "storage/base/random.h"
#include "storage/keyspace/commit/size_changes.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/row/local_keys.h"
#include "storage/types/hash.h"
#include "storage/upkeep/size_census.h"
#include "tests/server/cluster/trees/tree_node.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

constexpr size_t kGhostCacheBytes = size_t{256} << 10;

uint64_t ghost_hits(TreeNode& node) { return node.keyspace().stats().row_cache.ghost_hits; }

// The second write has to read its row, which is too long for the cache.
void make_ghost(TreeNode& node, const std::string& key) {
  node.keyspace().set_row_cache_bytes(kGhostCacheBytes);
  for (int i = 0; i < 2; ++i) node.put(key, std::string(3000, 'v'));
  ASSERT_EQ(node.keyspace().stats().row_cache.ghosts, 1U);
}

// One command of a tick. Of `draws` it takes the same on both nodes.
void change_any_key(Tick& tick, SeededRandom& draws) {
  const auto db = static_cast<uint16_t>(draws.below(2));
  const std::string key = "key" + std::to_string(draws.below(150));
  const uint64_t later = tick.now_ms() + 1 + draws.below(20'000);
  const uint64_t draw = draws.below(1000);
  if (draw < 600) {
    const size_t bytes = draws.one_in(200) ? 300'000 : draws.below(3000);
    tick.put(db, key, RowKind::kString, std::string(bytes, 'v'), draws.one_in(2) ? later : 0);
  } else if (draw < 700) {
    tick.set_expiry(db, key, later);
  } else if (draw < 780) {
    (void)tick.get(db, key);
  } else if (draw < 850) {
    tick.erase(db, key);
  } else if (draw < 900) {
    const std::string_view field[] = {"field", "value"};
    tick.erase(db, key);
    set_fields(tick, db, key, field);
  } else if (draw < 998) {
    tick.drain_expired(10);
  } else {
    tick.flush_db(db);
  }
}

void run_any_tick(TreeNode& node, uint64_t seed) {
  SeededRandom draws(seed);
  node.clock().advance_ms(draws.below(50));
  EXPECT_TRUE(node.run([&](Tick& tick) {
    for (uint64_t left = 1 + draws.below(5); left != 0; --left) {
      tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
      change_any_key(tick, draws);
      if (draws.one_in(20)) tick.rollback_command();
    }
  }));
}

// The rows, the expiry index and the part records.
Pairs stored_data(TreeNode& node) {
  Pairs pairs = scan(node.keyspace().engine());
  std::erase_if(pairs, [](const auto& pair) { return pair.first.starts_with(meta_key("")); });
  return pairs;
}

void compare_with_plain_path(TreeNode& blind, TreeNode& plain) {
  blind.keyspace().set_row_cache_bytes(kGhostCacheBytes);
  plain.keyspace().set_row_cache_bytes(0);
  for (uint64_t round = 0; round < soak_rounds(5); ++round) {
    for (uint64_t i = 0; i < 500; ++i) {
      run_any_tick(blind, round << 16 | i);
      run_any_tick(plain, round << 16 | i);
    }
    ASSERT_TRUE(stored_data(blind) == stored_data(plain)) << "round " << round;
    for (uint16_t db = 0; db < 2; ++db) {
      EXPECT_EQ(blind.keyspace().key_count(db), plain.keyspace().key_count(db));
      EXPECT_EQ(blind.keyspace().expiring_count(db), plain.keyspace().expiring_count(db));
    }
    blind.expect_right();
  }
  EXPECT_GT(ghost_hits(blind), 300U);
  EXPECT_EQ(ghost_hits(plain), 0U);
}

TEST(BlindWrites, LeaveWhatThePlainPathLeavesOnAStandaloneNode) {
  TreeNode blind(/*is_site=*/false);
  TreeNode plain(/*is_site=*/false);
  compare_with_plain_path(blind, plain);
}

TEST(BlindWrites, LeaveWhatThePlainPathLeavesAtASite) {
  TreeNode blind(/*is_site=*/true);
  TreeNode plain(/*is_site=*/true);
  compare_with_plain_path(blind, plain);
}

TEST(BlindWrites, GhostGivesTheMarkOfTheRowThatItStandsFor) {
  TreeNode node(/*is_site=*/false);
  make_ghost(node, "key");
  node.keyspace().set_row_cache_bytes(size_t{128} << 20);
  node.put("key", std::string(3000, 'v'));
  ASSERT_TRUE(node.run([](Tick& tick) { tick.set_expiry(0, "key", tick.now_ms() + 500); }));
  ASSERT_TRUE(node.engine().flush().ok());
  node.keyspace().set_row_cache_bytes(size_t{64} << 10);
  const uint64_t hits = ghost_hits(node);
  node.put("key", "new");
  EXPECT_EQ(ghost_hits(node), hits + 1);
  EXPECT_EQ(node.expect_right(), 1U);
}

TEST(BlindWrites, AreNotMadeWhileSizesAreKept) {
  TreeNode node(/*is_site=*/false);
  make_ghost(node, "key");
  node.keyspace().sizes().set_wanted(true);
  node.put("key", "new");
  EXPECT_EQ(ghost_hits(node), 0U);
}

TEST(BlindWrites, LeaveExactSizesIfTheseAreFirstWantedWithinTheTick) {
  TreeNode node(/*is_site=*/false);
  make_ghost(node, "key");
  SizeLedger& sizes = node.keyspace().sizes();
  ASSERT_TRUE(node.run([&](Tick& tick) {
    tick.put(0, "key", RowKind::kString, "new", 0);
    sizes.set_wanted(true);
  }));
  ASSERT_EQ(ghost_hits(node), 1U);
  SizeCensus census(node.keyspace());
  while (*census.advance(100)) {
  }
  const auto [row_key, row] = stored_data(node).front();
  EXPECT_EQ(sizes.bytes(), static_cast<uint64_t>(size_of_row(row_key, row)));
}

TEST(BlindWrites, NewKeysAndWritesThatReadFirstLeaveTheCacheToRows) {
  TreeNode node(/*is_site=*/false);
  node.keyspace().set_row_cache_bytes(kGhostCacheBytes);
  const std::string value(3000, 'v');
  node.put("key", value);
  EXPECT_TRUE(node.run([&](Tick& tick) {
    if (tick.get(0, "key")) tick.put(0, "key", RowKind::kString, value, 0);
  }));
  EXPECT_EQ(node.keyspace().stats().row_cache.ghosts, 0U);
}

}  // namespace
}  // namespace syntropy::testing

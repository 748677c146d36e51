#include "server/cluster/trees/tree_file.h"

#include <gtest/gtest.h>

#include "server/cluster/trees/migrate/old_tree_file.h"
#include "storage/base/coding.h"
#include "storage/base/random.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

Tree tree_of(uint64_t rows) {
  Tree tree;
  SeededRandom random(7);
  std::vector<RowMark> crowded;
  for (uint64_t i = 0; i < rows; ++i) {
    const auto slot = static_cast<uint16_t>(i % 3 == 0 ? 5 : random.below(kSlotCount));
    const auto hash = static_cast<uint32_t>(random.next());
    const RowMark mark = mark_row(slot, hash, std::to_string(i), "value");
    if (slot == 5) {
      crowded.push_back(mark);
    } else {
      tree.add(mark);
    }
  }
  tree.rebuild(5, crowded);
  tree.sum_up();
  return tree;
}

StoredTree stored_tree_of(uint64_t rows) {
  SeededRandom random(1);
  StoredTree stored{.point = {LineageId::random(random), 42}};
  stored.sums.tree = std::make_unique<Tree>(tree_of(rows));
  return stored;
}

TEST(TreeFile, GivesTheSameTreeBack) {
  StoredTree given = stored_tree_of(1000);
  given.totals.dead_rows = true;
  given.totals.databases = 5;
  given.totals.stale.set(9);
  given.totals.keys[7] = 12;
  given.sums.index_sums[8] = 77;
  Result<StoredTree> stored = decode_tree(encode_tree(given));
  ASSERT_TRUE(stored.ok());
  EXPECT_TRUE(stored->point == given.point);
  EXPECT_TRUE(stored->totals.dead_rows);
  EXPECT_EQ(stored->totals.databases, 5u);
  EXPECT_TRUE(stored->totals.stale == given.totals.stale);
  EXPECT_EQ(stored->totals.keys, given.totals.keys);
  EXPECT_EQ(stored->sums.index_sums, given.sums.index_sums);
  const Tree& tree = *given.sums.tree;
  Tree& read = *stored->sums.tree;
  read.sum_up();
  EXPECT_EQ(read.depth(5), tree.depth(5));
  EXPECT_GT(tree.depth(5), 0u);
  for (uint64_t i = 0; i < nodes_of_level(kSlotLevel + 2); ++i) {
    if (i >> 2 == 9 || !tree.reaches(kSlotLevel + 2, i)) continue;
    ASSERT_EQ(read.node(kSlotLevel + 2, i), tree.node(kSlotLevel + 2, i)) << i;
  }
  const SlotRanges all = SlotRanges::all().difference(SlotRanges{{9, 9}});
  EXPECT_EQ(read.root(all), tree.root(all));
}

TEST(TreeFile, OfAnOlderVersionTellsItsRowsAfterACleanStop) {
  std::string bytes = "SYNTREE2" + std::string(16, '\0');
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    const bool is_deep = slot == 5;
    bytes.push_back(is_deep ? 2 : 0);
    put_fixed64_le(&bytes, 1);
    for (int leaf = 0; leaf < (is_deep ? 4 : 1); ++leaf) {
      put_fixed64_le(&bytes, 3);
      bytes.append(40, 'x');
    }
  }
  append_file_check(&bytes);
  const TempDir dir;
  EXPECT_TRUE(is_old_tree_file(bytes));
  EXPECT_FALSE(decode_tree(bytes).ok());
  EXPECT_EQ(count_old_tree_rows(bytes, dir / "."), 3U * (kSlotCount + 3));
  ASSERT_TRUE(write_tree_file(dir / "journal-0000000000000007", "changes").ok());
  EXPECT_EQ(count_old_tree_rows(bytes, dir / "."), std::nullopt);
}

TEST(TreeFile, RefusesWhatIsNotOne) {
  const std::string bytes = encode_tree(stored_tree_of(50));
  SeededRandom random(3);
  for (int i = 0; i < 200; ++i) {
    std::string damaged = bytes;
    damaged[random.below(damaged.size())] ^= static_cast<char>(1 << random.below(8));
    EXPECT_TRUE(decode_tree(damaged).status().is(StatusCode::kCorruption));
    EXPECT_FALSE(decode_tree(bytes.substr(0, random.below(bytes.size()))).ok());
  }
  EXPECT_FALSE(decode_tree("").ok());
  EXPECT_FALSE(decode_tree(bytes + "x").ok());
}

TEST(TreeFile, ReplacesTheOneBefore) {
  const TempDir dir;
  const std::string path = dir / "sums";
  EXPECT_TRUE(read_tree_file(path).status().is(StatusCode::kNotFound));
  ASSERT_TRUE(write_tree_file(path, "first").ok());
  ASSERT_TRUE(write_tree_file(path, "second").ok());
  EXPECT_EQ(*read_tree_file(path), "second");
  EXPECT_FALSE(write_tree_file(dir / "absent/sums", "x").ok());
}

}  // namespace
}  // namespace syntropy::testing

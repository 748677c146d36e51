// The tree that a site builds of the rows that pass a filter.
#include "server/sites/compared_rows.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/server/cluster/trees/tree_node.h"

namespace syntropy::testing {
namespace {

void put_keys(TreeNode& node, const std::string& prefix, int count) {
  ASSERT_TRUE(node.run([&](Tick& tick) {
    for (int i = 0; i < count; ++i)
      tick.put(0, prefix + std::to_string(i), RowKind::kString, "value", 0);
  }));
}

TEST(ComparedRows, TreeHasTheRowsThatPassAndTheDepthThatTheyAskFor) {
  TreeNode node(/*is_site=*/true);
  put_keys(node, "in{few}", 3);
  put_keys(node, "in{many}", 2000);
  const Summary passing = node.root();
  for (const char* prefix : {"out{few}", "out{many}", "out{none}"}) put_keys(node, prefix, 2000);

  const RowFilter filter{.slots = SlotRanges::all(), .databases = 1, .prefixes = {{"in"}}};
  const Result<std::unique_ptr<ComparedRows>> rows = ComparedRows::freeze(node.trees(), filter, {});
  ASSERT_TRUE(rows.ok()) << rows.status().message();
  ASSERT_TRUE((*rows)->prepare().ok());

  const Tree& tree = (*rows)->tree();
  EXPECT_EQ(tree.node(0, 0), passing);
  EXPECT_EQ(tree.slot(slot_of("none")).rows, 0u);
  EXPECT_EQ(tree.depth(slot_of("few")), depth_for(3));
  EXPECT_EQ(tree.depth(slot_of("many")), depth_for(2000));
  EXPECT_GT(depth_for(2000), depth_for(3));
}

}  // namespace
}  // namespace syntropy::testing

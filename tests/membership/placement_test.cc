#include "membership/formation/placement.h"

#include <gtest/gtest.h>

#include <set>

#include "membership/formation/declaration.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

TEST(Placement, NoShardHasTwoNodesInOneZoneOrOnOneHost) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SeededRandom random(seed);
    const size_t shards = 1 + random.below(6);
    const size_t places = 2 + random.below(2);
    std::vector<PlacedNode> nodes;
    for (size_t i = 0; i < shards * places; ++i) {
      const std::string place = std::to_string(i % places);
      nodes.push_back(seed % 2 == 0 ? PlacedNode{place, "host"} : PlacedNode{"", place});
      std::swap(nodes.back(), nodes[random.below(nodes.size())]);
    }
    place_nodes(shards, places, &nodes);
    std::set<std::pair<size_t, std::string>> pairs;
    for (const PlacedNode& node : nodes) pairs.emplace(node.shard.value(), node.zone + node.host);
    EXPECT_EQ(pairs.size(), nodes.size()) << "seed " << seed;
  }
}

TEST(SeedDeclaration, OnlyWholeOnesAreRead) {
  const std::string bytes = encode(Declaration{.token = 7,
                                               .shape = {"shop", 1, 2, 16},
                                               .bus_port = 1,
                                               .has_keys = true,
                                               .assignment = {.slots = {{3, 9}}}});
  ASSERT_TRUE(decode_declaration(bytes).ok());
  EXPECT_EQ(encode(*decode_declaration(bytes)), bytes);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_declaration(bytes.substr(0, size)).ok()) << size;
  }
}

}  // namespace
}  // namespace syntropy

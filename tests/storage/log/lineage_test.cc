#include "storage/engine/lineage.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace syntropy {
namespace {

LineageId id(char letter) { return *LineageId::from_bytes(std::string(LineageId::kBytes, letter)); }

LogPosition at(History history, uint64_t offset) { return {std::move(history), offset}; }

// As a promotion does: the lineages that the node has never reached are forgotten.
void promote(LogPosition* position, const LineageId& lineage) {
  std::erase_if(position->history,
                [&](const Lineage& known) { return known.start > position->offset; });
  position->history.push_back({lineage, position->offset});
}

TEST(Lineage, IdsAreRandomAndWrittenAsHex) {
  SeededRandom random(1);
  const LineageId a = LineageId::random(random);
  EXPECT_NE(a, LineageId::random(random));
  EXPECT_EQ(a.hex().size(), 40u);
  std::string hex;
  for (int i = 0; i < 20; ++i) hex += "1f";
  EXPECT_EQ(id('\x1f').hex(), hex);
  EXPECT_FALSE(LineageId::from_bytes("short"));
  EXPECT_FALSE(LineageId());
}

TEST(Lineage, CheckVector) {
  std::string bytes;
  for (char i = 1; i <= 20; ++i) bytes.push_back(i);
  std::string encoded;
  encode_history({{*LineageId::from_bytes(bytes), 5}}, &encoded);
  EXPECT_EQ(encoded, "\x01" + bytes + std::string("\x05\0\0\0\0\0\0\0", 8));
}

TEST(Lineage, DecodesWhatItEncodesAndNothingElse) {
  const History history{{id('a'), 0}, {id('b'), 7}, {id('c'), 7}};
  std::string bytes;
  encode_history(history, &bytes);
  EXPECT_EQ(*decode_history(bytes), history);
  for (size_t cut = 0; cut < bytes.size(); ++cut) {
    EXPECT_FALSE(decode_history(bytes.substr(0, cut)).ok()) << cut;
  }
  EXPECT_FALSE(decode_history(bytes + "x").ok());
  std::string descending;
  encode_history({{id('a'), 8}, {id('b'), 7}}, &descending);
  EXPECT_FALSE(decode_history(descending).ok());
  std::string none;
  encode_history({{LineageId(), 8}}, &none);
  EXPECT_FALSE(decode_history(none).ok());
}

TEST(Lineage, ReplicaBehindThePromotionHasItsWholeLogInCommon) {
  const LogPosition primary = at({{id('a'), 0}, {id('b'), 100}}, 150);
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}}, 80)), 80u);
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}}, 100)), 100u);
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}, {id('b'), 100}}, 120)), 120u);
}

TEST(Lineage, ReplicaAheadOfThePromotionHasOnlyUpToItInCommon) {
  const LogPosition primary = at({{id('a'), 0}, {id('b'), 100}}, 150);
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}}, 120)), 100u);
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}, {id('x'), 130}}, 140)), 100u);
  // Two promotions apart from each other.
  EXPECT_EQ(primary.common_offset(at({{id('a'), 0}, {id('x'), 60}}, 140)), 60u);
}

TEST(Lineage, StrangersHaveNothingInCommon) {
  const LogPosition primary = at({{id('a'), 0}}, 150);
  EXPECT_EQ(primary.common_offset(at({{id('x'), 0}}, 150)), std::nullopt);
  EXPECT_EQ(primary.common_offset(at({}, 0)), std::nullopt);
}

TEST(Lineage, FollowerThatHasNotReachedItsPrimarysLineageCountsByItsOffset) {
  // It follows b, which began at 100, and stands at 40.
  const LogPosition follower = at({{id('a'), 0}, {id('b'), 100}}, 40);
  EXPECT_EQ(follower.common_offset(at({{id('a'), 0}, {id('c'), 60}}, 90)), 40u);
  EXPECT_EQ(follower.lineage(), id('a'));
  EXPECT_FALSE(follower.contains({id('b'), 101}));
  EXPECT_FALSE(follower.contains({id('a'), 41}));
  EXPECT_TRUE(follower.contains({id('a'), 40}));
}

// Nodes that write, follow, are promoted and cut off, each with its log as the names of the
// lineages that wrote its bytes: what positions say of each other is what these logs say.
class Logs {
 public:
  explicit Logs(uint64_t seed) : random_(seed), nodes_(4) {}

  void step() {
    Node& node = any();
    if (random_.one_in(4) && next_ <= 'a' + static_cast<int>(kMaxLineages) - 1) {
      promote(&node.position, id(next_));
      node.writes = next_++;
    } else if (node.writes != 0 && random_.one_in(2)) {
      node.log.append(random_.below(4), node.writes);
    } else {
      follow(node, any());
    }
    node.position.offset = node.log.size();
  }

  void check() {
    for (const Node& a : nodes_) {
      if (!a.log.empty()) {
        EXPECT_EQ(a.position.lineage(), id(a.log.back()));
      }
      for (const Node& b : nodes_) {
        const size_t common = static_cast<size_t>(
            std::mismatch(a.log.begin(), a.log.end(), b.log.begin(), b.log.end()).first -
            a.log.begin());
        EXPECT_EQ(a.position.common_offset(b.position).value_or(0), common);
        for (size_t offset = 1; offset <= b.log.size(); ++offset) {
          const LogPoint point{id(b.log[offset - 1]), offset};
          EXPECT_EQ(a.position.contains(point), offset <= common) << offset;
        }
      }
    }
  }

 private:
  struct Node {
    LogPosition position;
    std::string log;
    char writes = 0;  // the lineage; 0: it follows
  };

  Node& any() { return nodes_[random_.below(nodes_.size())]; }

  void follow(Node& node, const Node& primary) {
    if (&node == &primary || primary.writes == 0) return;
    const size_t common = primary.position.common_offset(node.position).value_or(0);
    node.writes = 0;
    node.log.resize(common);
    node.log += primary.log.substr(common, random_.below(6));
    node.position.history = primary.position.history;
  }

  SeededRandom random_;
  std::vector<Node> nodes_;
  char next_ = 'a';
};

TEST(Lineage, PositionsHaveInCommonWhatTheirLogsHave) {
  for (uint64_t seed = 1; seed <= 300 && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Logs logs(seed);
    for (int step = 0; step < 60; ++step) logs.step();
    logs.check();
  }
}

TEST(Lineage, HistoryOfTooManyLineagesIsRefused) {
  SeededRandom random(1);
  History history;
  for (size_t count = 1; count <= kMaxLineages + 1; ++count) {
    history.push_back({LineageId::random(random), 10 * count});
    std::string bytes;
    encode_history(history, &bytes);
    EXPECT_EQ(decode_history(bytes).ok(), count <= kMaxLineages) << count;
  }
}

}  // namespace
}  // namespace syntropy

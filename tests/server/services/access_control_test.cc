// The users of several nodes, whose messages are lost, repeated and reordered.
#include "server/services/access/access_control.h"

#include <gtest/gtest.h>

#include "server/config/config_store.h"
#include "server/services/access/user_files.h"
#include "storage/base/random.h"
#include "tests/support/manual_clock.h"
#include "tests/support/soak.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

struct NodeWithUsers {
  void start(std::vector<std::string>* sent) {
    config.storage.dir = dir / ".";
    access.emplace(store.emplace(config), clock);
    ASSERT_TRUE(
        access->open({}, [sent](std::string message) { sent->push_back(std::move(message)); })
            .ok());
  }

  void hear(NodeWithUsers& from, const std::string& message) {
    if (message.empty()) return;
    const auto answers = access->hear(message);
    for (const std::string& answer : *answers) from.hear(*this, answer);
  }

  std::string listed() {
    std::string text;
    for (const auto& [name, user] : access->users()) text += user_line(*user) + '\n';
    return text;
  }

  TempDir dir;
  ManualClock clock{1000};
  Config config;
  std::optional<ConfigStore> store;
  std::optional<AccessControl> access;
};

TEST(SharedUsers, AllNodesEndWithTheSame) {
  for (uint64_t seed = 1; seed <= soak_rounds(10); ++seed) {
    SeededRandom random(seed);
    std::vector<std::string> sent;
    std::array<NodeWithUsers, 3> nodes;
    for (NodeWithUsers& node : nodes) node.start(&sent);
    for (int step = 0; step < 30; ++step) {
      NodeWithUsers& node = nodes[random.below(3)];
      const std::string name = std::to_string(random.below(3));
      node.clock.advance_ms(random.below(3));
      if (random.one_in(8)) node.start(&sent);
      if (!sent.empty()) node.hear(node, sent[random.below(sent.size())]);
      const Status changed =
          random.one_in(3) ? node.access->delete_users(split_words(name)).status()
                           : node.access->set_user(name, split_words('~' + std::to_string(step)));
      ASSERT_TRUE(changed.ok());
    }
    for (const size_t other : {1, 2, 1}) nodes[other].hear(nodes[0], nodes[0].access->probe());
    for (NodeWithUsers& node : nodes) EXPECT_EQ(node.listed(), nodes[0].listed()) << seed;
  }
}

TEST(SharedUsers, ADeletionOutlivesTheFileUntilThatIsEdited) {
  std::vector<std::string> sent;
  NodeWithUsers node;
  node.config.security.users = {{"ann", "on", ">old"}};
  node.start(&sent);
  ASSERT_EQ(*node.access->delete_users(split_words("ann")), 1U);
  node.start(&sent);
  EXPECT_EQ(node.access->find("ann"), nullptr);
  node.config.security.users = {{"ann", "on", ">new"}};
  node.start(&sent);
  EXPECT_TRUE(node.access->find("ann")->accepts("new"));
}

TEST(SharedUsers, ANodeThatWasStandaloneSharesWhatDiffersFromItsFiles) {
  std::vector<std::string> sent;
  NodeWithUsers first;
  NodeWithUsers other;
  first.config.security.users = other.config.security.users = {{"ann", "on"}, {"bob", "on"}};
  first.config.security.require_pass = "only here";
  first.config.storage.dir = first.dir / ".";
  first.access.emplace(first.store.emplace(first.config), first.clock);
  ASSERT_TRUE(first.access->open({}, nullptr).ok());
  ASSERT_TRUE(first.access->set_user("cat", split_words("on")).ok());
  ASSERT_EQ(*first.access->delete_users(split_words("bob")), 1U);
  other.start(&sent);
  ASSERT_TRUE(first.access->share([](const std::string&) {}).ok());
  other.hear(first, first.access->probe());
  EXPECT_NE(other.access->find("ann"), nullptr);
  EXPECT_EQ(other.access->find("bob"), nullptr);
  EXPECT_NE(other.access->find("cat"), nullptr);
  EXPECT_TRUE(other.access->default_user()->is_open());
}

TEST(SharedUsers, ARuleOfANewerVersionTurnsTheUserOff) {
  std::vector<std::string> sent;
  NodeWithUsers node;
  node.start(&sent);
  ASSERT_TRUE(node.access->hear("!5 ann on nopass +@all -future\n").ok());
  EXPECT_FALSE(node.access->find("ann")->accepts(""));
}

}  // namespace
}  // namespace syntropy::testing

// The users and options of several nodes, whose messages are lost and whose processes restart. Each node
// runs the server's own keeper and exchange, in virtual time.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <fstream>
#include <sstream>

#include "server/services/access/user_files.h"
#include "server/services/clients/client.h"
#include "server/services/settings/settings_keeper.h"
#include "storage/base/random.h"
#include "tests/support/manual_clock.h"
#include "tests/support/soak.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

constexpr size_t kNodes = 3;
constexpr uint64_t kTimeoutMs = 2000;

struct SettingsProcess {
  SettingsProcess(const Config& files, Clock& clock)
      : config(files), keeper(config, access, clients, clock) {}

  ConfigStore config;
  AccessControl access{config};
  ClientRegistry clients;
  SettingsKeeper keeper;
  SettingsExchange exchange{keeper.table()};
};

struct SettingsNode {
  NodeId id;
  TempDir dir;
  ManualClock clock{100'000};
  Config files;
  std::optional<SettingsProcess> process;
  bool is_cut = false;
};

class SharedSettingsTest : public ::testing::Test {
 protected:
  struct Letter {
    size_t from;
    NodeId to;
    std::string message;
  };

  SharedSettingsTest() {
    for (SettingsNode& node : nodes_) {
      node.id = NodeId::random(random_);
      node.files.storage.dir = node.dir / ".";
      node.files.cluster.replica_set = "shop";
    }
  }

  SettingsProcess& at(size_t index) { return *nodes_.at(index).process; }
  Config& files(size_t index) { return nodes_.at(index).files; }

  void start(size_t index) {
    SettingsNode& node = nodes_.at(index);
    node.clock.advance_ms(1);
    node.process.emplace(node.files, node.clock);
    ASSERT_TRUE(at(index).access.open({}).ok());
    const Result<StartSettings> settings =
        read_start_settings(node.files, at(index).access.users(), {}, node.clock.wall_ms());
    ASSERT_TRUE(settings.ok()) << settings.status().message();
    const auto await = [this, index](SettingsGoal goal) {
      std::optional<SettingsOutcome> outcome;
      at(index).exchange.await(goal, [&outcome](SettingsOutcome found) { outcome = found; });
      while (!outcome) step();
      return *outcome;
    };
    at(index).keeper.open(*settings, await, guard_);
  }

  std::string stored_bytes(size_t index) {
    std::ostringstream bytes;
    bytes << std::ifstream(nodes_.at(index).dir / "settings").rdbuf();
    return bytes.str();
  }

  void start_all() {
    for (size_t index = 0; index < kNodes; ++index) start(index);
    settle();
  }

  void use_a_cluster() {
    for (SettingsNode& node : nodes_) {
      node.files.cluster.replica_set.clear();
      node.files.cluster.enabled = true;
    }
  }

  // 50 ms, in which each message that is under way arrives or is lost.
  void step() {
    now_ms_ += 50;
    for (const Letter& letter : std::exchange(letters_, {})) {
      for (SettingsNode& node : nodes_) {
        const bool is_lost = node.is_cut || nodes_.at(letter.from).is_cut ||
                             (loses_one_in_ != 0 && random_.one_in(loses_one_in_));
        if (node.id != letter.to || !node.process || is_lost) continue;
        ASSERT_TRUE(node.process->exchange.step(nodes_.at(letter.from).id, letter.message).ok());
      }
    }
    for (size_t index = 0; index < kNodes; ++index) {
      if (nodes_.at(index).process) tick(index);
    }
  }

  void tick(size_t index) {
    nodes_.at(index).clock.advance_ms(50);
    SettingsExchange::View view{.needs_majority = files(index).cluster.is_set(),
                                .leads = index == primary_,
                                .primary = index == primary_ ? NodeId() : nodes_.at(primary_).id,
                                .reaches_primary = index != primary_ && !nodes_.at(index).is_cut,
                                .timeout_ms = kTimeoutMs};
    for (const SettingsNode& other : nodes_) {
      if (other.id != nodes_.at(index).id) view.others.push_back({other.id});
    }
    at(index).exchange.tick(view, now_ms_);
    for (auto& [to, message] : at(index).exchange.take_sends()) {
      sent_bytes_ += message;
      letters_.push_back({index, to, std::move(message)});
    }
    at(index).keeper.tend();
  }

  void settle() {
    for (int steps = 0; steps < 100; ++steps) step();
  }

  Status set_user(size_t index, std::string_view name, std::string_view rules) {
    return at(index).keeper.change_users(
        [&] { return at(index).access.plan_set_user(name, split_words(rules)); });
  }
  Status delete_user(size_t index, std::string_view name) {
    return at(index).keeper.change_users(
        [&] { return at(index).access.plan_delete_users(split_words(name)); });
  }
  Status set_option(size_t index, const std::string& name, const std::string& value) {
    return at(index).keeper.set_options({{name, value}});
  }
  std::string option(size_t index, const std::string& name) {
    return at(index).config.get({name}).front().second;
  }
  bool accepts(size_t index, std::string_view name, std::string_view password) {
    const UserPtr user = at(index).access.find(name);
    return user && user->accepts(password);
  }
  std::string listed(size_t index) {
    std::string text = option(index, "timeout");
    for (const auto& [name, user] : at(index).access.users()) text += '\n' + user_line(*user);
    return text;
  }

  SeededRandom random_{1};
  std::array<SettingsNode, kNodes> nodes_;
  std::deque<Letter> letters_;
  SettingsKeeper::Guard guard_;
  std::string sent_bytes_;  // of all messages
  size_t primary_ = 0;
  uint64_t loses_one_in_ = 0;
  uint64_t now_ms_ = 0;
};

using Keys = std::vector<std::string>;

TEST_F(SharedSettingsTest, APrimaryServesOnlyWithEveryAcknowledgedChange) {
  nodes_[1].clock.advance_ms(3'600'000);
  start_all();
  loses_one_in_ = 10;
  uint64_t acknowledged = 0;
  for (uint64_t round = 1; round <= soak_rounds(100); ++round) {
    const size_t away = random_.below(kNodes);
    const size_t changer = (away + 1 + random_.below(2)) % kNodes;
    nodes_.at(away).is_cut = true;
    if (!set_option(changer, "timeout", std::to_string(round)).ok()) continue;
    ++acknowledged;
    // The member that has missed the change is elected, and only the third one can tell it.
    nodes_.at(changer).process.reset();
    letters_.clear();
    if (primary_ == away || random_.one_in(2)) start(away);
    if (random_.one_in(2)) start(kNodes - away - changer);
    nodes_.at(away).is_cut = false;
    primary_ = away;
    do {
      step();
    } while (!at(away).exchange.is_current());
    ASSERT_EQ(option(away, "timeout"), std::to_string(round));
    start(changer);
  }
  EXPECT_GT(acknowledged, soak_rounds(100) / 2);
}

TEST_F(SharedSettingsTest, AMemberThatWasCutOffServesOnlyWithWhatItHasMissed) {
  start_all();
  nodes_[2].is_cut = true;
  ASSERT_TRUE(set_option(0, "timeout", "7").ok());
  letters_.clear();
  nodes_[2].is_cut = false;
  do {
    step();
  } while (!at(2).exchange.is_current());
  EXPECT_EQ(option(2, "timeout"), "7");
}

TEST_F(SharedSettingsTest, AllNodesOfAClusterEndWithTheSameUsers) {
  use_a_cluster();
  start_all();
  for (uint64_t round = 1; round <= soak_rounds(5); ++round) {
    loses_one_in_ = 2;
    for (int change = 0; change < 20; ++change) {
      const size_t index = random_.below(kNodes);
      const std::string name = std::to_string(random_.below(3));
      if (random_.one_in(8)) start(index);
      ASSERT_TRUE((random_.one_in(3)
                       ? delete_user(index, name)
                       : set_user(index, name, "resetkeys ~" + std::to_string(change)))
                      .ok());
      step();
    }
    loses_one_in_ = 0;
    settle();
    for (size_t index = 1; index < kNodes; ++index) ASSERT_EQ(listed(index), listed(0)) << round;
  }
}

TEST_F(SharedSettingsTest, AnOptionOfAClusterStaysAtItsNode) {
  use_a_cluster();
  start_all();
  ASSERT_TRUE(set_option(0, "requirepass", "mine").ok());
  settle();
  EXPECT_FALSE(accepts(0, "default", ""));
  EXPECT_TRUE(accepts(1, "default", ""));
  start_all();
  EXPECT_FALSE(accepts(0, "default", ""));
  EXPECT_TRUE(accepts(1, "default", ""));
}

TEST_F(SharedSettingsTest, ANodeWithoutPeersKeepsItsChangesUntilItsFilesAreEdited) {
  files(0).cluster.replica_set.clear();
  files(0).security.users = {{"ann", "on", ">pw"}};
  start(0);
  ASSERT_TRUE(set_option(0, "requirepass", "later").ok());
  ASSERT_TRUE(set_option(0, "timeout", "7").ok());
  ASSERT_TRUE(delete_user(0, "ann").ok());
  ASSERT_TRUE(set_user(0, "bob", "on >pw").ok());
  const std::string before = listed(0);
  start(0);
  EXPECT_EQ(listed(0), before);
  EXPECT_FALSE(accepts(0, "default", "wrong"));
  files(0).security.require_pass = "edited";
  files(0).clients.timeout_s = 9;
  start(0);
  EXPECT_TRUE(accepts(0, "default", "edited"));
  EXPECT_EQ(option(0, "timeout"), "9");
  files(0).security.require_pass.clear();
  start(0);
  EXPECT_FALSE(accepts(0, "default", "wrong")) << "only a command removes a password";
  ASSERT_TRUE(set_option(0, "requirepass", "").ok());
  start(0);
  EXPECT_TRUE(at(0).access.default_user()->is_open());
}

TEST_F(SharedSettingsTest, AMemberThatHasLeftItsSetKeepsThePassword) {
  files(0).security.require_pass = "first";
  start_all();
  files(1).cluster.replica_set.clear();
  start(1);
  EXPECT_FALSE(accepts(1, "default", "wrong"));
  ASSERT_TRUE(set_option(1, "requirepass", "own").ok());
  start(1);
  EXPECT_TRUE(accepts(1, "default", "own"));
}

TEST_F(SharedSettingsTest, ANodesOwnChangesDoNotOverruleTheSetThatItJoins) {
  files(2).cluster.replica_set.clear();
  start(2);
  ASSERT_TRUE(set_user(2, "eve", "on >pw").ok());
  files(2).cluster.replica_set = "shop";
  start_all();
  EXPECT_EQ(at(0).access.find("eve"), nullptr);
  EXPECT_EQ(listed(2), listed(0));
}

TEST_F(SharedSettingsTest, AclLoadKeepsAPasswordThatIsKnownOnlyByItsHash) {
  files(0).cluster.replica_set.clear();
  files(0).security.require_pass = "old";
  files(0).security.acl_file = nodes_[0].dir / "users";
  std::ofstream(files(0).security.acl_file) << "user ann on >pw\n";
  start(0);
  ASSERT_TRUE(set_option(0, "requirepass", "new").ok());
  for (int starts = 0; starts < 2; ++starts) {
    start(0);
    EXPECT_TRUE(accepts(0, "default", "new"));
    ASSERT_TRUE(at(0).keeper.load_users().ok());
    EXPECT_TRUE(accepts(0, "default", "new"));
    EXPECT_FALSE(accepts(0, "default", "old"));
  }
}

TEST_F(SharedSettingsTest, OnlyTheHashOfAPasswordIsStoredAndSent) {
  files(0).security.require_pass = "from-a-file";
  start_all();
  ASSERT_TRUE(set_option(1, "requirepass", "from-a-command").ok());
  start_all();
  EXPECT_FALSE(sent_bytes_.contains("from-a-"));
  for (size_t index = 0; index < kNodes; ++index) {
    EXPECT_FALSE(stored_bytes(index).contains("from-a-"));
    EXPECT_NE(at(index).keeper.node_login(), nullptr);
  }
  const std::string shown = at(2).keeper.shown_password();
  EXPECT_EQ(shown, "#" + sha256_hex("from-a-command"));
  ASSERT_TRUE(set_option(2, "requirepass", shown).ok());
  EXPECT_TRUE(accepts(2, "default", "from-a-command"));
  // The option has this value at the first member, and the user has another.
  ASSERT_TRUE(set_option(0, "requirepass", "from-a-file").ok());
  EXPECT_TRUE(accepts(0, "default", "from-a-file"));
}

TEST_F(SharedSettingsTest, APlainPasswordOfTheLastReleaseIsReadAndReplaced) {
  User user = User::open_default();
  user.require("plain-text");
  SettingTable old;
  old.by_key[std::string(kPasswordKey)] = {5, "plain-text"};
  old.by_key[user_key(kDefaultUser)] = {5, user.text()};
  ASSERT_TRUE(store_settings(files(0).storage.dir, {old, {}}).ok());
  start_all();
  settle();
  EXPECT_FALSE(sent_bytes_.contains("plain-text"));
  for (size_t index = 0; index < kNodes; ++index) {
    EXPECT_FALSE(stored_bytes(index).contains("plain-text"));
    EXPECT_TRUE(accepts(index, "default", "plain-text"));
    EXPECT_FALSE(accepts(index, "default", "wrong"));
  }
}

TEST_F(SharedSettingsTest, AChangeThatTheGuardRefusesLeavesNoTrace) {
  guard_ = [](const Config&, const Users& users) {
    return users.at("default")->is_open() ? Status() : Status::invalid_argument("unguarded");
  };
  start_all();
  EXPECT_EQ(set_option(1, "requirepass", "pw").message(), "unguarded");
  EXPECT_EQ(set_user(1, "default", "off").message(), "unguarded");
  start_all();
  for (size_t index = 0; index < kNodes; ++index)
    EXPECT_TRUE(at(index).access.default_user()->is_open());
}

TEST_F(SharedSettingsTest, AClusterThatHasGrownFromASetKeepsItsSettings) {
  files(0).security.require_pass = "first";
  start(0);
  start(1);
  settle();
  ASSERT_TRUE(set_option(1, "timeout", "7").ok());
  for (SettingsNode& node : nodes_) node.files.cluster.enabled = true;
  start_all();
  ASSERT_TRUE(set_option(1, "maxclients", "99").ok());
  settle();
  EXPECT_FALSE(accepts(2, "default", "wrong"));
  EXPECT_EQ(option(2, "timeout"), "7");
  EXPECT_EQ(option(2, "maxclients"), "99");
}

TEST_F(SharedSettingsTest, AChangeWithoutAMajorityIsNoSuccess) {
  start_all();
  nodes_[1].is_cut = true;
  EXPECT_TRUE(set_option(1, "timeout", "7").is(StatusCode::kUnavailable));
  nodes_[1].is_cut = false;
  settle();
  EXPECT_EQ(option(0, "timeout"), "7");
}

TEST_F(SharedSettingsTest, TheFilesOfTheFirstPrimaryWinAndOthersSaySo) {
  files(0).security.require_pass = "first";
  files(1).security.require_pass = "first";
  files(1).security.users = {{"extra", "on", ">pw"}};
  files(1).clients.timeout_s = 9;
  files(1).clients.max_clients = 99;
  start_all();
  for (size_t index = 0; index < kNodes; ++index) {
    EXPECT_TRUE(accepts(index, "default", "first"));
    EXPECT_FALSE(accepts(index, "default", "wrong"));
    EXPECT_FALSE(accepts(index, "extra", "pw"));
    EXPECT_EQ(option(index, "timeout"), "0");
  }
  EXPECT_EQ(option(1, "maxclients"), "99");
  EXPECT_EQ(at(0).keeper.differing_keys(), Keys());
  EXPECT_EQ(at(1).keeper.differing_keys(), (Keys{"option timeout", "user extra"}));
  EXPECT_EQ(at(2).keeper.differing_keys(), (Keys{"option requirepass", "user default"}));
  ASSERT_TRUE(set_option(2, "requirepass", "first").ok());
  EXPECT_EQ(at(2).keeper.differing_keys(), Keys());
}

TEST_F(SharedSettingsTest, APasswordInAnyFileWinsOverNone) {
  files(2).security.require_pass = "right";
  for (size_t index = 0; index < kNodes; ++index) start(index);
  for (int steps = 0; steps < 100; ++steps) {
    step();
    ASSERT_FALSE(accepts(2, "default", "wrong"));
  }
  EXPECT_TRUE(accepts(0, "default", "right"));
  EXPECT_FALSE(accepts(0, "default", "wrong"));
  EXPECT_EQ(at(0).keeper.differing_keys(), (Keys{"option requirepass", "user default"}));
}

TEST_F(SharedSettingsTest, AnEditChangesAPasswordAndOnlyACommandRemovesIt) {
  for (SettingsNode& node : nodes_) node.files.security.require_pass = "old";
  start_all();
  files(1).security.require_pass.clear();
  start(1);
  EXPECT_FALSE(accepts(1, "default", "wrong"));
  files(2).security.require_pass = "new";
  start(2);
  settle();
  EXPECT_TRUE(accepts(0, "default", "new"));
  EXPECT_FALSE(accepts(0, "default", "old"));
  ASSERT_TRUE(set_option(1, "requirepass", "").ok());
  start_all();
  EXPECT_TRUE(at(2).access.default_user()->is_open());
}

TEST_F(SharedSettingsTest, AnOlderRequirepassDoesNotUndoAChangeOfTheUser) {
  for (SettingsNode& node : nodes_) node.files.security.require_pass = "old";
  start_all();
  nodes_[2].is_cut = true;
  ASSERT_TRUE(set_option(0, "requirepass", "").ok());
  ASSERT_TRUE(set_user(0, "default", ">later").ok());
  nodes_[2].is_cut = false;
  settle();
  EXPECT_FALSE(accepts(2, "default", "wrong"));
}

TEST_F(SharedSettingsTest, ADeletionOutlivesTheFileUntilThatIsEdited) {
  for (SettingsNode& node : nodes_) node.files.security.users = {{"ann", "on", ">old"}};
  start_all();
  ASSERT_TRUE(delete_user(0, "ann").ok());
  start_all();
  EXPECT_EQ(at(1).access.find("ann"), nullptr);
  files(1).security.users = {{"ann", "on", ">new"}, {"bob", "on", ">pw"}};
  start_all();
  EXPECT_TRUE(accepts(0, "ann", "new"));
  EXPECT_TRUE(accepts(0, "bob", "pw"));
}

TEST_F(SharedSettingsTest, AMemberIsNotCurrentWhileAClientHasAPasswordThatItMissed) {
  for (SettingsNode& node : nodes_) node.files.security.require_pass = "old";
  start(0);
  start(1);
  settle();
  ASSERT_TRUE(set_option(0, "requirepass", "new").ok());
  nodes_[2].clock.advance_ms(60'000);
  start(2);
  bool is_closing = false;
  const auto client = std::make_shared<Client>();
  client->shared.user = "default";
  client->request_close = [&is_closing] { is_closing = true; };
  at(2).clients.add(client);
  settle();
  EXPECT_TRUE(is_closing);
  EXPECT_FALSE(at(2).exchange.is_current());
  at(2).clients.remove(client->id);
  settle();
  EXPECT_TRUE(at(2).exchange.is_current());
}

TEST_F(SharedSettingsTest, ANodeThatWasStandaloneFoundsTheSetWithWhatItHas) {
  for (SettingsNode& node : nodes_) node.files.security.users = {{"ann", "on"}, {"bob", "on"}};
  files(0).cluster.replica_set.clear();
  start(0);
  ASSERT_TRUE(set_user(0, "cat", "on").ok());
  ASSERT_TRUE(delete_user(0, "bob").ok());
  ASSERT_TRUE(set_option(0, "timeout", "7").ok());
  Config member = *at(0).config.current();
  member.cluster.replica_set = files(0).cluster.replica_set = "shop";
  at(0).keeper.share(member);
  start(1);
  settle();
  EXPECT_EQ(listed(1), listed(0));
  EXPECT_NE(at(1).access.find("cat"), nullptr);
  EXPECT_EQ(at(1).access.find("bob"), nullptr);
  EXPECT_EQ(option(1, "timeout"), "7");
}

TEST_F(SharedSettingsTest, TheFilesOfAnOlderVersionStillCount) {
  files(0).security.users = {{"ann", "on", ">pw"}};
  const std::string ann = read_users(files(0), {})->at("ann")->text();
  std::ofstream(nodes_[0].dir / "user-changes") << "5 ann \n6 bob on nopass\n";
  std::ofstream(nodes_[0].dir / "users-configured") << "0 ann " << ann << '\n';
  start_all();
  EXPECT_EQ(at(1).access.find("ann"), nullptr);
  EXPECT_TRUE(accepts(1, "bob", ""));
}

TEST_F(SharedSettingsTest, AnUpgradeThatTakesTheChannelsOfADefaultLineIsNoEdit) {
  use_a_cluster();
  files(0).security.users = {{"default", "on", "nopass", "~*", "+@all"}};
  // The older version took the line for the open default, so it noted no user.
  std::ofstream(nodes_[0].dir / "user-changes")
      << "5 default on #" << sha256_hex("pw") << " ~* &* +@all\n";
  for (int starts = 0; starts < 2; ++starts) {
    start(0);
    EXPECT_FALSE(accepts(0, "default", "wrong"));
  }
}

// What version 1 has stored of a set whose files name only the mode, after these calls of CONFIG SET.
StoredSettings settings_of_version_1(const Config& config, const std::string& mode,
                                     const SettingValues& commands) {
  SettingValues files = values_of(config);
  files.merge(values_of(*read_users(config, {})));
  files["option cluster-consistency"] = mode;
  files["option redis-compatibility"] = "7.0";
  files["option cluster-write-acks"] = "1";
  files["option cluster-node-timeout"] = "15000";
  StoredSettings stored{founding_settings(files), digests_of(files)};
  for (const auto& [name, value] : commands) stored.table.by_key["option " + name] = {5, value};
  return stored;
}

TEST_F(SharedSettingsTest, AnUpgradeBringsTheNewDefaultsAndUndoesNoCommand) {
  const struct {
    std::string mode;
    SettingValues commands;
    std::string write_acks;
    std::string node_timeout = "2000";
  } cases[] = {
      {"strict", {}, "majority"},
      {"merge", {}, "majority"},
      {"strict", {{"cluster-write-acks", "all"}, {"cluster-node-timeout", "700"}}, "all", "700"},
      {"strict", {{"cluster-write-acks", "1"}}, "majority"},
      {"strict", {{"cluster-write-acks", "1"}, {"cluster-consistency", "merge"}}, "1"},
  };
  for (const auto& [mode, commands, write_acks, node_timeout] : cases) {
    letters_.clear();
    for (const SettingsNode& node : nodes_) {
      const StoredSettings stored = settings_of_version_1(node.files, mode, commands);
      ASSERT_TRUE(store_settings(node.files.storage.dir, stored).ok());
    }
    for (int starts = 0; starts < 2; ++starts) {
      start_all();
      EXPECT_EQ(option(1, "cluster-write-acks"), write_acks) << mode;
      EXPECT_EQ(option(1, "cluster-node-timeout"), node_timeout) << mode;
      EXPECT_EQ(at(1).keeper.differing_keys(), Keys());
    }
  }
}

TEST_F(SharedSettingsTest, AnUpgradeKeepsTheEarlyRepliesThatTheFilesAskFor) {
  for (SettingsNode& node : nodes_) {
    node.files.cluster.write_acks = WriteAcks::kOne;
    const StoredSettings stored = settings_of_version_1(node.files, "strict", {});
    ASSERT_TRUE(store_settings(node.files.storage.dir, stored).ok());
  }
  start_all();
  EXPECT_EQ(option(1, "cluster-write-acks"), "1");
}

TEST_F(SharedSettingsTest, ARuleOfALaterVersionTurnsItsUserOff) {
  start_all();
  SettingTable later;
  later.by_key[user_key("ann")] = {5, "on nopass +@all -future"};
  ASSERT_TRUE(at(1).exchange.step(nodes_[0].id, "t" + later.encode()).ok());
  settle();
  ASSERT_NE(at(1).access.find("ann"), nullptr);
  EXPECT_FALSE(accepts(1, "ann", ""));
}

}  // namespace
}  // namespace syntropy::testing

// One ShardGroup, with the other members played by the test.
#include "membership/shard/shard_group.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace syntropy {
namespace {

NodeId named(char name) { return *NodeId::from_bytes(std::string(NodeId::kBytes, name)); }

std::vector<NodeId> all_named(const std::string& names) {
  std::vector<NodeId> nodes;
  for (const char name : names) nodes.push_back(named(name));
  return nodes;
}

constexpr uint64_t kLeaseMs = 1000;

ShardConfig config_of(const std::string& members, const std::string& former = "", Term term = 1) {
  return {{term, 0}, all_named(members), all_named(former), kLeaseMs};
}

// This node is 'a', in a shard whose stored members are a, b and c.
class ShardGroupTest : public ::testing::Test {
 protected:
  ShardGroupTest() {
    group_.set_wishes({.lease_ms = kLeaseMs});
    group_.set_mark(LogMark{1, 100, true});
  }

  void know(const std::string& names, char primary, const std::string& silent = "") {
    KnownShard known{shard_, primary == 'a' ? NodeId() : named(primary)};
    for (const char name : names) {
      known.nodes.push_back({named(name), name == primary ? NodeId() : named(primary),
                             silent.find(name) != std::string::npos});
    }
    group_.set_known(known);
    tick();
  }
  void lead(const std::string& names) {
    progress_.leading = true;
    know(names, 'a');
  }
  /// As the node does: the log commits by a config only after the group has handed it out.
  void tick() {
    for (int i = 0; i < 2; ++i) {
      progress_.stamp = group_.leadership().config.stamp;
      progress_.term = group_.lineage_term().value_or(0);
      group_.set_progress(progress_);
      group_.tick(++now_);
    }
    ready_ = group_.take_ready();
    for (const auto& [to, message] : ready_.send) {
      if (const auto* call = std::get_if<ShardCall>(&message)) term_ = call->term;
    }
  }
  void answer(char from, const ShardConfig& config, bool recovering = false) {
    group_.step(named(from), ShardAnswer{shard_, term_, config, 0, recovering, now_ + 1}, now_);
    tick();
  }
  void store(char from) { answer(from, ShardConfig(group_.state().config)); }
  void follow(char name, uint64_t offset, bool recovering = false) {
    std::erase_if(progress_.followers, [&](const auto& other) { return other.id == named(name); });
    progress_.followers.push_back({named(name), 1, {term_, recovering}, true, offset});
    tick();
  }
  /// What this node has promised after the call.
  Term call(char from, Term term, uint64_t epoch = 0) {
    group_.step(named(from), ShardCall{.shard = shard_, .term = term, .epoch = epoch, .log = log_},
                now_);
    tick();
    return std::get<ShardAnswer>(ready_.send.front().second).promised;
  }
  const ShardConfig& config() const { return group_.state().config; }

  const NodeId shard_ = named('s');
  ShardGroup group_{named('a'), {shard_, 1, 0, false, config_of("abc")}, 0};
  LogProgress progress_{false, {}, 100};
  ShardReady ready_;
  LogMark log_{1, 100, true};  // of the nodes that call
  Term term_ = 0;
  TimeMs now_ = kLeaseMs;  // a lease that it may have granted before its start has ended
};

TEST_F(ShardGroupTest, LeaderAdmitsOnlyWhenAMajorityFollowsInItsTerm) {
  lead("abc");
  EXPECT_TRUE(group_.leadership().config.empty());
  EXPECT_EQ(group_.state().promised, 1u) << "a candidate promises itself nothing";
  answer('b', config_of("abc"));
  EXPECT_TRUE(ready_.store);
  EXPECT_EQ(config().stamp.term, term_);
  EXPECT_FALSE(group_.leadership().has_majority);
  progress_.followers = {{named('c'), 1, {1, false}, true, 100}};
  tick();
  EXPECT_FALSE(group_.leadership().has_majority) << "c follows under an older promise";
  follow('b', 100);
  store('b');
  EXPECT_TRUE(group_.leadership().has_majority);
  EXPECT_FALSE(group_.leadership().has_all);
  EXPECT_EQ(group_.leadership().missing, all_named("c"));
}

TEST_F(ShardGroupTest, CandidateNeedsTheVotesOfTheNewestConfig) {
  lead("abcde");
  answer('b', config_of("abcde", "", 2));
  EXPECT_TRUE(group_.leadership().config.empty()) << "two of five";
  answer('d', config_of("abc"));
  EXPECT_EQ(group_.leadership().config.members, all_named("abcde"));
}

TEST_F(ShardGroupTest, RecoveringMemberCountsOnlyWithAllOthers) {
  lead("abc");
  answer('b', {}, /*recovering=*/true);
  EXPECT_TRUE(group_.leadership().config.empty());
  answer('c', {}, /*recovering=*/true);
  follow('b', 100, /*recovering=*/true);
  EXPECT_FALSE(group_.leadership().has_majority);
  follow('c', 100, /*recovering=*/true);
  store('b');
  store('c');
  EXPECT_TRUE(group_.leadership().has_all);
}

TEST_F(ShardGroupTest, EachStepOfAChangeWaitsForTheConfigAndTheLog) {
  lead("abcd");
  answer('b', config_of("abc"));
  follow('b', 100);
  follow('d', 100);
  EXPECT_FALSE(config().is_joint()) << "b hasn't stored the config of this term";
  progress_.offset = 200;
  store('b');
  ASSERT_EQ(config().members, all_named("abcd"));
  ASSERT_EQ(config().former, all_named("abc"));
  store('b');
  store('d');
  follow('b', 200);
  EXPECT_TRUE(config().is_joint()) << "only two of four hold what the former members committed";
  follow('d', 200);
  EXPECT_FALSE(config().is_joint());
}

// Without c, a next leader could not vouch for d: two of four are no majority.
TEST_F(ShardGroupTest, ANewReplicaJoinsOnlyWhenItKnowsThatItHasCaughtUp) {
  lead("abcd");
  answer('b', config_of("abc"));
  follow('b', 100);
  follow('d', 100, /*recovering=*/true);
  store('b');
  store('b');
  const auto tells_d = [](const auto& sent) {
    return sent.first == named('d') && std::get<ShardCall>(sent.second).caught_up;
  };
  now_ += 10'000;
  tick();
  EXPECT_TRUE(std::ranges::any_of(ready_.send, tells_d));
  EXPECT_EQ(config().members, all_named("abc"));
  follow('d', 100);
  EXPECT_EQ(config().members, all_named("abcd"));
}

TEST_F(ShardGroupTest, LeaderThatSeesAHigherPromiseAsksAgain) {
  lead("abc");
  answer('b', config_of("abc"));
  const Term rival = next_term(term_, named('c'));
  progress_.followers = {{named('b'), 1, {rival, false}, true, 100}};
  tick();
  EXPECT_TRUE(group_.leadership().config.empty());
  EXPECT_GT(term_, rival);
}

TEST_F(ShardGroupTest, ReplicaPromisesItsPrimaryAndASiblingOnlyWithAsLongALog) {
  know("abc", 'b');
  EXPECT_EQ(call('b', 5), 5u);
  EXPECT_TRUE(ready_.store);
  EXPECT_EQ(call('b', 4), 5u);
  log_.offset = 99;
  EXPECT_EQ(call('c', 6, 1024), 5u);
  log_.offset = 100;
  EXPECT_EQ(call('c', 6), 5u) << "c doesn't ask for the slots";
  EXPECT_EQ(call('c', 6, 1024), 6u);
  EXPECT_EQ(call('c', 7, 1024), 6u) << "one vote for each epoch";
  EXPECT_EQ(group_.promise(), (Promise{6, false}));
}

TEST(ShardBirth, PrimaryLeadsAloneWithItsClaimOnceItMay) {
  ShardGroup group(named('a'), {}, 0);
  group.set_known({named('s'), NodeId(), {{named('a')}}});
  ShardWishes wishes{.lease_ms = kLeaseMs, .claimed = {SlotRanges{{0, 9}}}, .may_found = false};
  group.set_wishes(wishes);
  group.tick(1);
  EXPECT_FALSE(group.lineage_term());
  wishes.may_found = true;
  group.set_wishes(wishes);
  group.tick(2);
  EXPECT_TRUE(group.lineage_term());
  EXPECT_EQ(group.state().config.members, all_named("a"));
  EXPECT_EQ(*group.committed_slots(), wishes.claimed);
  EXPECT_EQ(group.lease_until(), UINT64_MAX);
}

TEST_F(ShardGroupTest, RecoveryIsAResetUntilItsLineageHasBegun) {
  group_.set_known({shard_, NodeId(), {{named('a')}}});
  group_.recover();
  group_.tick(++now_);
  ASSERT_TRUE(group_.lineage_term());
  EXPECT_TRUE(group_.is_reset());
  lead("a");
  EXPECT_FALSE(group_.is_reset());
}

TEST(ShardState, OfAShardThatMergedKeepsItsPromiseAndHasNoConfig) {
  std::string bytes = encode(ShardState{named('s'), 7, 1024, false});
  bytes.resize(bytes.size() - 4);
  bytes += "\7\1\2" + std::string(named('a').bytes()) + std::string(named('b').bytes()) + '\0';
  EXPECT_EQ(*decode_shard_state(bytes), (ShardState{named('s'), 7, 1024, false}));
}

TEST(ShardState, IsReadAsWrittenAndEveryCutIsRefused) {
  const ShardState state{named('s'), 7, 1024, false, config_of("abc", "ab")};
  const std::string bytes = encode(state);
  EXPECT_EQ(*decode_shard_state(bytes), state);
  EXPECT_EQ(*decode_shard_state(encode(ShardState())), ShardState());
  const size_t end_of_members = bytes.rfind('b') + 1;
  for (size_t size = 0; size < bytes.size(); ++size) {
    // A shard that merged wrote nothing behind its members.
    EXPECT_EQ(decode_shard_state(bytes.substr(0, size)).ok(), size == end_of_members) << size;
  }
  EXPECT_FALSE(decode_shard_state(bytes + '\0').ok());
  std::string twice = bytes;
  twice.replace(end_of_members - NodeId::kBytes, NodeId::kBytes, named('a').bytes());
  EXPECT_FALSE(decode_shard_state(twice).ok()) << "a member may count only once";
}

}  // namespace
}  // namespace syntropy

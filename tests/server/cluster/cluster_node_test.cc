#include "server/cluster/cluster_node.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "rpc/codec.h"
#include "server/cluster/redirect.h"
#include "tests/server/cluster/cluster_scene.h"

namespace syntropy {
namespace {

using testing::SimNode;

class ClusterNodeTest : public testing::ClusterScene {
 protected:
  /// A replica of one of three owners asks them for its primary's place, though that is alive.
  void ask_for_votes(size_t index = 3) {
    ASSERT_TRUE(node(index).membership().fail_over(FailoverMode::kForce, node(index).now()).ok());
    node(index).cluster().obey_membership();
  }
  /// The epoch of the vote, if the message is one.
  static std::optional<uint64_t> vote_in(uint8_t type, std::string_view payload) {
    const Result<Message> message = decode_message(type, payload);
    if (!message.ok()) return std::nullopt;
    const auto* election = std::get_if<ElectionMessage>(&*message);
    const auto* vote = election == nullptr ? nullptr : std::get_if<Vote>(election);
    return vote == nullptr ? std::nullopt : std::optional(vote->epoch);
  }
  /// What await() tells within `ms`.
  Status await(SimNode& node, WriteAcks acks, uint64_t ms) {
    std::optional<Status> told;
    const Copies copies{acks, node.cluster().gate().routing()->quorum.term, node.last_write_end()};
    node.cluster().await(copies, ms, [&told](const Status& status) { told = status; });
    run_until([&told] { return told.has_value(); }, ms + 100);
    return told.value_or(Status::unavailable("nothing is told"));
  }
  bool leads(SimNode& node) { return node.up() && !node.membership().primary(); }
};

// --- what is stored before it is told ------------------------------------------------------------

TEST_F(ClusterNodeTest, RestartedPrimarySaysOkOnlyOnceItServes) {
  form(3, 3);
  SimNode& primary = node(0);
  primary.kill();
  primary.start();
  const auto says_ok = [&] {
    const ClusterHealth health = primary.membership().health(primary.now());
    return health_for_clients(health, primary.cluster().gate().routing().get(),
                              primary.may_serve()) == ClusterHealth::kOk;
  };
  ASSERT_TRUE(run_until(says_ok, 30'000));
  EXPECT_TRUE(primary.serves(0));
  EXPECT_TRUE(primary.is_writer());
}

TEST_F(ClusterNodeTest, VoteIsOnDiskBeforeItLeaves) {
  form(3, 4);
  int votes = 0;
  sent_ = [&](SimNode& from, const NodeId& to, uint8_t type, std::string_view payload) {
    const std::optional<uint64_t> epoch = vote_in(type, payload);
    if (!epoch) return;
    ++votes;
    const OwnershipState own = remembered(from).ownership;
    EXPECT_EQ(own.last_vote_epoch, *epoch) << from.name();
    EXPECT_EQ(own.voted_for, to) << from.name();
  };
  ask_for_votes();
  EXPECT_TRUE(run_until([&] { return leads(node(3)); }, 10'000));
  EXPECT_GE(votes, 2);
}

TEST_F(ClusterNodeTest, VoterGivesOneVotePerEpoch) {
  form(3, 7);                                           // 3 and 6 replicate 0
  std::map<std::pair<size_t, uint64_t>, NodeId> votes;  // by voter and epoch
  sent_ = [&](SimNode& from, const NodeId& to, uint8_t type, std::string_view payload) {
    const std::optional<uint64_t> epoch = vote_in(type, payload);
    if (!epoch) return;
    EXPECT_EQ(votes.try_emplace({from.index(), *epoch}, to).first->second, to) << from.name();
  };
  ask_for_votes(3);
  ask_for_votes(6);
  EXPECT_TRUE(run_until([&] { return leads(node(3)) || leads(node(6)); }, 10'000));
  run(100);
  EXPECT_GE(votes.size(), 2u);
  EXPECT_NE(leads(node(3)), leads(node(6)));
}

// After an OK the operator gives the slot to another node.
TEST_F(ClusterNodeTest, SlotThatIsNotStoredIsNotConfirmed) {
  form(3, 3);
  SimNode& target = node(1);
  target.disk().log().fail_next_sync(Status::io_error("the disk fails"));
  ASSERT_TRUE(drop_slot(target, 6000).ok());
  EXPECT_FALSE(target.cluster().commit_membership().ok());
  EXPECT_FALSE(target.cluster().commit_membership().ok()) << "nor when it is asked again";
  EXPECT_TRUE(remembered(target).ownership.slots.contains(6000));
  target.disk().mend();
  EXPECT_TRUE(target.cluster().commit_membership().ok());
  EXPECT_FALSE(remembered(target).ownership.slots.contains(6000));
}

TEST_F(ClusterNodeTest, WhoCannotStoreItsVoteGivesNone) {
  form(3, 4);
  for (size_t i = 0; i < 3; ++i) fail_disk(node(i));
  int votes = 0;
  sent_ = [&](SimNode&, const NodeId&, uint8_t type, std::string_view payload) {
    votes += vote_in(type, payload).has_value();
  };
  ask_for_votes();
  run(900);
  EXPECT_EQ(votes, 0);
  EXPECT_FALSE(leads(node(3)));
  EXPECT_TRUE(run_until([&] { return leads(node(3)); }, 10'000)) << "once the disks are well";
  EXPECT_GE(votes, 2);
}

TEST_F(ClusterNodeTest, NothingLeavesWhileItsStateCannotBeStored) {
  form(3, 3);
  int sent = 0;
  sent_ = [&](SimNode& from, const NodeId&, uint8_t, std::string_view) {
    sent += &from == &node(1);
  };
  run(300);
  ASSERT_GT(sent, 0);
  fail_disk(node(1));
  ASSERT_TRUE(drop_slot(node(1), 6000).ok());
  node(1).cluster().obey_membership();
  sent = 0;
  run(900);
  EXPECT_EQ(sent, 0);
  run(3000);
  EXPECT_GT(sent, 0);
  EXPECT_FALSE(remembered(node(1)).ownership.slots.contains(6000));
}

TEST_F(ClusterNodeTest, SlotThatWasGivenUpLingersWhileTheNodeCannotAskWhoHasIt) {
  form(3, 3);
  SimNode& mute = node(1);
  const TimeMs linger_ms = MembershipOptions().linger_ms;
  const auto keep_mute = [&](TimeMs ms) {
    for (TimeMs at = 0; at < ms; at += 100) {
      fail_disk(mute);
      run(100);
    }
  };
  ASSERT_TRUE(drop_slot(node(0), 0).ok());
  node(0).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return !mute.membership().slots().complete(); }, 1000));
  fail_disk(mute);
  ASSERT_TRUE(drop_slot(mute, 6000).ok());
  mute.cluster().obey_membership();
  keep_mute(2 * linger_ms);
  EXPECT_EQ(mute.membership().slots().owner(0), node(0).id());
  EXPECT_FALSE(node(2).membership().slots().owner(0));
  mute.disk().mend();
  EXPECT_TRUE(run_until([&] { return !mute.membership().slots().owner(0); }, 3 * linger_ms));
}

TEST_F(ClusterNodeTest, SlotThatWasGivenUpLingersWhileASlowDiskHoldsTheNodeUp) {
  form(3, 3);
  SimNode& slow = node(1);
  const TimeMs linger_ms = MembershipOptions().linger_ms;
  ASSERT_TRUE(drop_slot(node(0), 0).ok());
  node(0).cluster().obey_membership();
  slow.set_sync_delay(2 * linger_ms);
  ASSERT_TRUE(run_until([&] { return slow.process().is_blocked(); }, 1000));
  slow.set_sync_delay(0);
  run(2 * linger_ms + linger_ms / 4);
  ASSERT_FALSE(slow.process().is_blocked() || slow.membership().slots().complete());
  EXPECT_EQ(slow.membership().slots().owner(0), node(0).id());
  EXPECT_TRUE(run_until([&] { return !slow.membership().slots().owner(0); }, 2 * linger_ms));
}

TEST_F(ClusterNodeTest, RowsThatWereToGoBeforeItFollowedGoAfterARestartToo) {
  form(2, 2);
  nodes_.push_back(std::make_unique<SimNode>(2, network_, settings_, 3, watch_));
  SimNode& newcomer = node(2);
  newcomer.start();
  run(100);
  ASSERT_TRUE(newcomer.membership().meet(node(0).host(), SimNode::kBusPort, newcomer.now()).ok());
  newcomer.cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return all_have_met() && at_rest(); }, 30'000));
  ASSERT_TRUE(put(newcomer, "stray").ok());
  ASSERT_TRUE(newcomer.engine().sync().ok());
  ASSERT_TRUE(newcomer.membership().replicate(node(0).id(), newcomer.now()).ok());
  newcomer.cluster().obey_membership();
  newcomer.lose_power();
  ASSERT_TRUE(has_row(newcomer, "stray"));
  newcomer.start();
  ASSERT_TRUE(run_until([&] { return newcomer.membership().primary() && at_rest(); }, 30'000));
  EXPECT_FALSE(has_row(newcomer, "stray"));
  EXPECT_FALSE(has_row(node(0), "stray")) << "it was nobody's";
}

// Elections go by whose copy is complete, and that of another shard is none of this one.
TEST_F(ClusterNodeTest, CopyOfAnotherShardIsWorthNothing) {
  form(2, 4);
  SimNode& moved = node(3);
  const auto told = [&] { return moved.membership().member(moved.id())->replication; };
  ASSERT_TRUE(run_until([&] { return told().complete; }, 5000));
  fail_disk(moved);  // so that its log stays as it was
  ASSERT_TRUE(moved.membership().replicate(node(0).id(), moved.now()).ok());
  moved.cluster().obey_membership();
  run(500);
  EXPECT_FALSE(told().complete);
  EXPECT_TRUE(run_until(
      [&] { return told().complete && told().lineage == node(0).log().position().lineage(); },
      30'000));
}

// --- who serves ----------------------------------------------------------------------------------

TEST_F(ClusterNodeTest, PrimaryThatIsCutOffHasStoppedWhenItsReplicaServes) {
  form(3, 4);
  ASSERT_TRUE(node(0).serves(0));
  cut_off(0);
  ASSERT_TRUE(run_until(
      [&] {
        EXPECT_FALSE(node(0).serves(0) && node(3).serves(0));
        EXPECT_TRUE(node(0).with_majority() || !node(0).may_serve()) << "its clients know at once";
        return node(3).serves(0);
      },
      30'000));
  EXPECT_FALSE(node(0).serves(0));
}

// The disk works again before the node tries anew to change its role.
TEST_F(ClusterNodeTest, ReplacedPrimaryWhoseDiskFailsExecutesNothingThatWasJudgedBefore) {
  form(3, 6);
  SimNode& old = node(0);
  const std::string key = keys_in({{0, 5460}}, 1).front();
  const uint64_t judged = old.generation();
  ASSERT_TRUE(put(old, key).ok());
  run(100);
  fail_disk(old);
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kTakeover, node(3).now()).ok());
  node(3).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return old.membership().primary() == node(3).id(); }, 5000));
  run(10);
  ASSERT_TRUE(old.engine().recover().ok() || old.engine().recover().ok());
  EXPECT_FALSE(
      old.write(judged, [&](Tick& tick) { tick.put(0, key, RowKind::kString, "late", 0); }).ok());
  EXPECT_TRUE(run_until([&] { return !old.is_writer(); }, 5000));
}

TEST_F(ClusterNodeTest, CopyOfANodeNeitherServesNorSpeaks) {
  form(3, 3);
  nodes_.push_back(std::make_unique<SimNode>(3, network_, settings_, 4, watch_));
  SimNode& copy = node(3);
  copy.replace_disk(node(0).copy_disk());
  copy.start();
  ASSERT_EQ(copy.id(), node(0).id());
  run(3000);
  int sent = 0;
  sent_ = [&](SimNode& from, const NodeId&, uint8_t, std::string_view) { sent += &from == &copy; };
  run(3000);
  EXPECT_EQ(sent, 0);
  EXPECT_FALSE(copy.serves(0));
  EXPECT_TRUE(node(0).serves(0));
}

// No third node can tell it that its id is heard elsewhere.
TEST_F(ClusterNodeTest, CopyOfANodeYieldsThoughItReachesOnlyTheOriginal) {
  form(3, 3);
  nodes_.push_back(std::make_unique<SimNode>(3, network_, settings_, 4, watch_));
  SimNode& copy = node(3);
  cut_off(3);
  network_.heal(copy.host(), node(0).host());
  network_.heal(node(0).host(), copy.host());
  copy.replace_disk(node(0).copy_disk());
  copy.start();
  EXPECT_TRUE(run_until([&] { return copy.membership().yields_to_twin(); }, 1000));
  EXPECT_FALSE(node(0).membership().yields_to_twin());
}

TEST_F(ClusterNodeTest, PrimaryThatStartsAgainServesOnceTheOthersHaveAnswered) {
  form(3, 3);
  node(0).kill();
  cut_off(0);
  node(0).start();
  run(5000);
  EXPECT_FALSE(node(0).serves(0));
  EXPECT_FALSE(put(node(0), "k").ok()) << "its log is nobody's yet";
  heal(0);
  ASSERT_TRUE(run_until([&] { return node(0).serves(0); }, 30'000));
  EXPECT_TRUE(put(node(0), "k").ok());
}

// --- what replicas have --------------------------------------------------------------------------

TEST_F(ClusterNodeTest, ReplicasThatAreAwayCountAmongAllAndAmongTheMajority) {
  form(3, 7);  // 3 and 6 replicate 0
  const std::string key = keys_in({{0, 100}}, 1).front();
  ASSERT_TRUE(put(node(0), key).ok());
  EXPECT_TRUE(await(node(0), WriteAcks::kAll, 300).ok());
  node(6).kill();
  ASSERT_TRUE(put(node(0), key).ok());
  EXPECT_TRUE(await(node(0), WriteAcks::kMajority, 300).ok()) << "two of three";
  EXPECT_FALSE(await(node(0), WriteAcks::kAll, 300).ok());
  node(3).kill();
  ASSERT_TRUE(put(node(0), key).ok());
  EXPECT_FALSE(await(node(0), WriteAcks::kMajority, 300).ok()) << "one of three";
  run(5000);
  ASSERT_EQ(node(0).membership().liveness(node(3).id()), Liveness::kFailed);
  EXPECT_FALSE(await(node(0), WriteAcks::kMajority, 300).ok()) << "nor when they are FAIL";
}

// A snapshot carries no tombstone, and the log that had the deletion is gone.
TEST_F(ClusterNodeTest, DeletedKeyDoesNotComeBackWithAPrimaryThatWasReplaced) {
  form(3, 7);  // 3 and 6 replicate 0
  const std::vector<std::string> keys = keys_in({{0, 100}}, 2);
  ASSERT_TRUE(put(node(0), keys[0]).ok());
  ASSERT_TRUE(await(node(0), WriteAcks::kAll, 300).ok());
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).is_writer() || node(6).is_writer(); }, 30'000));
  SimNode& heir = node(3).is_writer() ? node(3) : node(6);
  ASSERT_TRUE(has_key(heir, keys[0]));
  ASSERT_TRUE(erase(heir, keys[0]).ok());
  outrun_backlog(heir, keys[1]);
  node(0).start();
  ASSERT_TRUE(run_until([&] { return is_in_sync(node(0), heir); }, 30'000));
  EXPECT_FALSE(has_key(node(0), keys[0]) || has_key(heir, keys[0]));
  EXPECT_TRUE(heir.set_aside().empty());
}

}  // namespace
}  // namespace syntropy

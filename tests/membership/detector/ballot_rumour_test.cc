// What a BallotBox tells others, when, and how much at once.
#include <gtest/gtest.h>

#include <algorithm>

#include "membership/detector/failure_ballot.h"
#include "tests/membership/detector/ballot_view.h"

namespace syntropy {
namespace {

TEST(BallotBox, TellsTheOtherObserversOfItsOwnSuspicionAtOnce) {
  View view;
  size_t index = 1;
  const auto observes = [&](size_t i) {
    const auto all = view.ring.observers(view.roster, {}, view.roster.id(i));
    return std::find(all.begin(), all.end(), view.roster.id(0)) != all.end();
  };
  while (!observes(index)) ++index;
  const NodeId subject = view.roster.id(index);
  view.box.set_own(subject, true, view.now);
  ASSERT_EQ(view.events.send.size(), 7u);
  const Ballot told = std::get<BallotNews>(view.events.send[0].message).ballots[0];
  EXPECT_EQ(told.accusers, std::vector<uint64_t>{digest_id(view.roster.id(0))});
  view.events.send.clear();
  view.box.set_own(subject, true, view.now);
  EXPECT_TRUE(view.events.send.empty());
  // Nobody else can say it, or keep saying it, for this node.
  view.box.set_own(subject, false, view.now);
  EXPECT_EQ(view.box.accusers(subject), 0u);
  view.receive(told);
  EXPECT_EQ(view.box.accusers(subject), 0u);
}

TEST(BallotBox, PassesNewsOnAtOnceAndThenInBatches) {
  View view(100, 51);
  view.look_at(80);
  view.receive(view.ballot(3, {1}));
  EXPECT_LE(view.box.next_deadline(), view.now);
  view.box.tick(view.now);
  EXPECT_EQ(view.events.send.size(), 3u);
  view.events.send.clear();
  view.receive(view.ballot(0, {2}));
  view.receive(view.ballot(0, {3}));
  EXPECT_EQ(view.box.next_deadline(), view.now + 20);
  view.tick_to(view.now + 21);
  ASSERT_EQ(view.events.send.size(), 3u);
  const Ballot& passed = std::get<BallotNews>(view.events.send[0].message).ballots[0];
  EXPECT_EQ(passed.votes.count(), 4u);
  EXPECT_EQ(passed.age_ms, 20u);
  // Nothing new, nothing sent, until it is repeated.
  view.events.send.clear();
  view.receive(view.ballot(0, {2}));
  view.tick_to(view.now + 40);
  EXPECT_TRUE(view.events.send.empty());
  view.tick_to(view.now + 100);
  EXPECT_EQ(view.events.send.size(), 2u);
}

TEST(BallotBox, RepeatsAnOpenCaseLessAndLessOften) {
  View view;
  view.publish(3);
  view.tick_to(view.now + 1'000);
  const size_t first = view.events.send.size();
  view.tick_to(view.now + 10'000);
  view.events.send.clear();
  view.tick_to(view.now + 1'000);
  const size_t last = view.events.send.size();
  EXPECT_GE(first, 8u);
  EXPECT_GT(last, 0u);
  EXPECT_LT(last, first);
}

TEST(BallotBox, AnswersALateBallotWithTheDecision) {
  View view;
  view.receive(view.ballot(0, {1, 2, 3, 4, 5}));
  ASSERT_TRUE(view.box.is_failed(view.subject));
  view.tick_to(view.now + 500);
  view.events.send.clear();
  view.receive(view.ballot(0, {1}));
  ASSERT_EQ(view.events.send.size(), 1u);
  EXPECT_EQ(view.events.send[0].to, view.roster.id(3));
  EXPECT_TRUE(std::get<BallotNews>(view.events.send[0].message).ballots[0].decided);
  view.events.send.clear();
  view.box.inform(view.subject, view.now);
  ASSERT_EQ(view.events.send.size(), 1u);
  EXPECT_EQ(view.events.send[0].to, view.subject);
  view.box.inform(view.roster.id(4), view.now);
  EXPECT_EQ(view.events.send.size(), 1u);
}

TEST(BallotBox, KnowsWhenItIsItselfAccused) {
  View view;
  view.look_at(0);
  view.publish(2);
  EXPECT_FALSE(view.box.accused_at().has_value());
  view.publish(3);
  EXPECT_EQ(view.box.accused_at(), 0u);
  EXPECT_FALSE(view.voted());
  View voted;
  voted.look_at(0);
  voted.receive(voted.ballot(0, {1}));
  EXPECT_EQ(voted.box.accused_at(), 0u);
  voted.roster.members[0].incarnation = 1;
  voted.box.incarnation_changed(voted.subject);
  EXPECT_FALSE(voted.box.accused_at().has_value());
}

TEST(BallotBox, SpeaksOfManySuspectsInOneMessage) {
  View view(60, 31);
  for (size_t i = 20; i < 50; ++i) {
    view.look_at(i);
    view.receive(view.ballot(3, {}));
    EXPECT_TRUE(view.box.is_suspect(view.subject)) << i;
  }
  EXPECT_EQ(view.box.suspects(), 30u);
  // All go out, in as many messages as the budget asks for.
  view.events.send.clear();
  view.tick_to(view.now + 50);
  std::set<NodeId> told;
  for (const auto& out : view.events.send) {
    for (const Ballot& b : std::get<BallotNews>(out.message).ballots) told.insert(b.subject);
  }
  EXPECT_EQ(told.size(), 30u);
}

TEST(BallotBox, SendsNothingToTheFailedAndNothingTwice) {
  View view(20, 9);
  for (size_t i = 1; i < 12; ++i) {
    Ballot decided;
    decided.subject = view.roster.id(i);
    decided.decided = true;
    view.receive(decided);
  }
  view.tick_to(view.now + 200);
  view.events.send.clear();
  view.receive(view.ballot(1, {15}));
  view.tick_to(view.now + 1'000);
  ASSERT_FALSE(view.events.send.empty());
  for (const auto& out : view.events.send) {
    EXPECT_FALSE(view.box.is_failed(out.to));
    // The decisions were news before.
    EXPECT_EQ(std::get<BallotNews>(out.message).ballots.size(), 1u);
  }
}

TEST(BallotBox, AMessageHasABudget) {
  View view(10'000, 5'001);
  for (size_t i = 1'000; i < 1'100; ++i) {
    const std::vector<Suspect> list{{view.roster.id(i), 0}};
    view.box.set_published(view.roster.id(1), list, view.now);
  }
  const uint64_t hash = view.roster_hash();
  for (size_t i = 1'000; i < 1'100; ++i) {
    Ballot b;
    b.subject = view.roster.id(i);
    b.roster_hash = hash;
    b.votes.add(9'999);
    view.receive(b);
  }
  view.events.send.clear();
  std::set<NodeId> told;
  for (size_t i = 0; i < 400; ++i) {
    view.tick_to(view.now + 1);
    // There is always news of the first forty; the others have their turn all the same.
    for (size_t j = 1'000; j < 1'040; ++j) {
      Ballot b;
      b.subject = view.roster.id(j);
      b.roster_hash = hash;
      b.votes.add(2'000 + i);
      view.receive(b);
    }
    for (const auto& out : view.events.send) {
      EXPECT_LE(wire_size(out.message), 50'000u);
      for (const Ballot& b : std::get<BallotNews>(out.message).ballots) told.insert(b.subject);
    }
    view.events.send.clear();
  }
  EXPECT_EQ(told.size(), 100u);
}

}  // namespace
}  // namespace syntropy

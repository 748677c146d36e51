#include "membership/detector/failure_ballot.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/membership/detector/ballot_view.h"

namespace syntropy {
namespace {

TEST(AccusersNeeded, IsThreeOfEightAndSixWhereMuchIsLost) {
  EXPECT_EQ(accusers_needed(8, 0), 3u);
  EXPECT_EQ(accusers_needed(8, 0.15), 5u);
  EXPECT_EQ(accusers_needed(8, 0.3), 6u);
  EXPECT_EQ(accusers_needed(8, 0.9), 6u);
  EXPECT_EQ(accusers_needed(0, 0), 0u);
  EXPECT_EQ(accusers_needed(1, 0.9), 1u);
  EXPECT_EQ(accusers_needed(2, 0), 2u);
  for (size_t observers = 3; observers <= 8; ++observers) {
    EXPECT_GE(accusers_needed(observers, 0), 2u);
    EXPECT_LE(accusers_needed(observers, 1), observers);
  }
}

TEST(BallotBox, SuspectsWhenEnoughObserversDo) {
  View view;
  view.publish(2);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  EXPECT_EQ(view.box.accusers(view.subject), 2u);
  EXPECT_FALSE(view.voted());
  view.publish(3);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  EXPECT_TRUE(view.voted());
}

TEST(BallotBox, WantsMoreAccusersWhereMessagesAreLost) {
  View view;
  view.witness.lost = 0.3;
  view.publish(5);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  view.publish(6);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, CountsOnlyMembersThatAreNotFailed) {
  View view;
  Ballot strange = view.ballot(2, {});
  strange.accusers = {1, strange.accusers[0], strange.accusers[1], ~uint64_t{0}};
  view.receive(strange);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  view.publish(3);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  Ballot decided;
  decided.subject = view.observers[0];
  decided.decided = true;
  view.receive(decided);
  view.tick_to(view.now + 50);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, NeedsFewerWhereFewAreAlive) {
  View view(6, 3);
  view.look_at(5);
  view.publish(1);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  for (size_t i = 1; i < 5; ++i) {
    if (view.roster.id(i) == view.observers[0]) continue;
    Ballot decided;
    decided.subject = view.roster.id(i);
    decided.decided = true;
    view.receive(decided);
  }
  // Only this node and the accuser are left; two of two.
  view.tick_to(view.now + 50);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  view.box.set_own(view.subject, true, view.now);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, AnEntryTakesBackWhatItSaid) {
  View view;
  view.publish(3);
  view.withdraw(1);
  view.tick_to(view.now + 200);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  view.withdraw(0);
  view.withdraw(2);
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
}

TEST(BallotBox, AnEntryTakesBackWhatABallotSaid) {
  View view;
  view.receive(view.ballot(3, {}));
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  view.withdraw(1);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, DoubtsAccuseNobodyAndAreTold) {
  View view;
  const std::vector<Suspect> list{{view.subject, 0 | kDoubtful}};
  for (const NodeId& observer : view.observers) view.box.set_published(observer, list, view.now);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  EXPECT_EQ(view.box.doubts(), view.observers.size());
  const auto silences = view.box.silences();
  const std::pair said(digest_id(view.observers[0]), digest_id(view.subject));
  EXPECT_NE(std::find(silences.begin(), silences.end(), said), silences.end());
  // At a higher incarnation they are void; and each list replaces the one before.
  const uint64_t revision = view.box.revision();
  view.roster.members[15].incarnation = 1;
  view.box.incarnation_changed(view.subject);
  EXPECT_TRUE(view.box.silences().empty());
  EXPECT_NE(view.box.revision(), revision);
  for (const NodeId& observer : view.observers) view.box.set_published(observer, {}, view.now);
  EXPECT_EQ(view.box.doubts(), 0u);
}

TEST(BallotBox, APrimaryThatHearsTheSuspectDoesNotVote) {
  View view;
  view.witness.sights[view.subject] = Sight::kHears;
  view.publish(6);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  EXPECT_FALSE(view.voted());
}

TEST(BallotBox, APrimaryThatSuspectsItselfVotesWithOneOther) {
  View view;
  view.witness.sights[view.subject] = Sight::kSilent;
  view.publish(1);
  EXPECT_FALSE(view.voted());
  view.publish(2);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  EXPECT_TRUE(view.voted());
}

TEST(BallotBox, WhoOwnsNoSlotsDoesNotVote) {
  View view;
  view.roster.members[0].votes = false;
  view.box.electorate_changed({&view.roster.members[0].id, 1});
  view.publish(6);
  EXPECT_FALSE(view.voted());
  view.roster.members[0].votes = true;
  view.box.electorate_changed({&view.roster.members[0].id, 1});
  EXPECT_TRUE(view.voted());
}

TEST(BallotBox, DecidesByAMajorityOfTheVotersOnly) {
  View view;  // voters 0 .. 8: five make a majority
  view.receive(view.ballot(0, {1, 2, 3, 4, 9, 10, 11, 12}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
  view.receive(view.ballot(0, {5}));
  EXPECT_TRUE(view.box.is_failed(view.subject));
  EXPECT_EQ(view.events.failed, (std::vector<Suspect>{{view.subject, 0}}));
  EXPECT_FALSE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, ItsOwnVoteCompletesAMajority) {
  View view;
  view.receive(view.ballot(3, {1, 2, 3, 4}));
  EXPECT_TRUE(view.box.is_failed(view.subject));
}

TEST(BallotBox, CannotDecideWithoutVoters) {
  View view(20, 0);
  view.receive(view.ballot(8, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
}

TEST(BallotBox, TakesADecisionAsItIs) {
  View view;
  Ballot decided;
  decided.subject = view.subject;
  decided.decided = true;
  view.receive(decided);
  EXPECT_TRUE(view.box.is_failed(view.subject));
  const uint64_t hash = view.box.failed_hash();
  EXPECT_NE(hash, 0u);
  view.receive(decided);
  EXPECT_EQ(view.events.failed.size(), 1u);
  EXPECT_EQ(view.box.failed_hash(), hash);
  ASSERT_TRUE(view.box.failures().has_value());
  EXPECT_EQ(view.box.failures()->ballots, std::vector<Ballot>{decided});
  View other;
  other.receive(view.box.failures()->ballots[0]);
  EXPECT_EQ(other.box.failed_hash(), hash);
}

TEST(BallotBox, AHigherIncarnationVoidsAll) {
  View view;
  view.receive(view.ballot(3, {1, 2, 3}));
  view.roster.members[15].incarnation = 1;
  view.box.incarnation_changed(view.subject);
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
  view.receive(view.ballot(3, {1, 2}));  // of the incarnation before
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
  view.receive(view.ballot(3, {1, 2, 3, 4, 5}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
  view.publish(8);
  EXPECT_FALSE(view.box.is_suspect(view.subject));
  view.publish(7, 1);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
}

TEST(BallotBox, AHigherIncarnationClearsADecision) {
  View view;
  view.receive(view.ballot(0, {1, 2, 3, 4, 5}));
  ASSERT_TRUE(view.box.is_failed(view.subject));
  view.box.incarnation_changed(view.subject);  // it didn't
  EXPECT_TRUE(view.box.is_failed(view.subject));
  view.roster.members[15].incarnation = 1;
  view.box.incarnation_changed(view.subject);
  EXPECT_FALSE(view.box.is_failed(view.subject));
  EXPECT_EQ(view.box.failed_hash(), 0u);
  EXPECT_EQ(view.events.refuted, std::vector<NodeId>{view.subject});
  EXPECT_FALSE(view.box.failures().has_value());
}

TEST(BallotBox, ABallotOfAHigherIncarnationReplacesTheCase) {
  View view;
  view.receive(view.ballot(0, {1, 2, 3, 4}));
  Ballot later = view.ballot(0, {5});
  later.incarnation = 4;
  view.receive(later);
  EXPECT_FALSE(view.box.is_failed(view.subject));  // the four votes were on another incarnation
  Ballot more = view.ballot(2, {6});
  more.incarnation = 4;
  view.receive(more);
  view.receive(view.ballot(3, {7}));  // of the earlier one: changes nothing
  EXPECT_EQ(view.box.accusers(view.subject), 2u);
  later.incarnation = kDoubtful;  // nonsense
  later.decided = true;
  view.receive(later);
  EXPECT_FALSE(view.box.is_failed(view.subject));
}

TEST(BallotBox, VotesOfAnotherMemberListAreNotCounted) {
  View view;
  Ballot foreign = view.ballot(1, {1, 2, 3, 4, 5, 6});
  foreign.roster_hash ^= 1;
  view.receive(foreign);
  EXPECT_FALSE(view.box.is_failed(view.subject));
  EXPECT_EQ(view.box.accusers(view.subject), 1u);  // who accuses is said by name
}

TEST(BallotBox, VotesOfMoreThanAllMembersAreNonsense) {
  View view;
  view.receive(view.ballot(0, {1, 2, 3, 4, 5, 100'000}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
}

TEST(BallotBox, VotesFollowTheMembersThatComeAndGo) {
  View view;
  view.receive(view.ballot(0, {1, 3, 5, 10}));
  const NodeId fresh = TestRoster::make_id(2.5);
  view.roster.add(fresh);
  view.box.member_added(fresh);
  const NodeId gone = view.roster.id(2);
  view.roster.remove(gone);
  view.box.member_removed(gone);
  // Ranks: 0, 1, fresh, 3 and so on. A vote by 3, 5, 1 are there; 2, 4 and 6 are wanted.
  view.receive(view.ballot(0, {4}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
  view.receive(view.ballot(0, {6}));
  EXPECT_TRUE(view.box.is_failed(view.subject));
}

TEST(BallotBox, WhoHasAVoteFollowsTheMembersThatCome) {
  View view;  // voters 0 .. 8
  view.receive(view.ballot(0, {1, 2, 3, 4}));
  const NodeId fresh = TestRoster::make_id(2.5);
  view.roster.add(fresh, true);
  view.box.member_added(fresh);
  // Now 0 .. 9, and six make a majority: the vote of 9, who was 8 before, and of the one who came.
  view.receive(view.ballot(0, {9}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
  view.receive(view.ballot(0, {10}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
  view.receive(view.ballot(0, {3}));
  EXPECT_TRUE(view.box.is_failed(view.subject));
}

TEST(BallotBox, AForgottenMemberTakesItsCaseAndItsWordAlong) {
  View view;
  view.publish(3);
  const NodeId observer = view.observers[0];
  view.roster.remove(observer);
  view.box.member_removed(observer);
  EXPECT_EQ(view.box.accusers(view.subject), 2u);
  view.roster.remove(view.subject);
  view.box.member_removed(view.subject);
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
  view.receive(view.ballot(3, {}));
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
}

TEST(BallotBox, WhatCameByBallotEnds) {
  View view;
  view.receive(view.ballot(3, {1, 2}, 1'000));
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  view.tick_to(view.now + 4'500);
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
  EXPECT_EQ(view.box.next_deadline(), BallotBox::kNever);
}

TEST(BallotBox, WhatWasPublishedStaysAndIsVotedOnAnew) {
  View view;
  view.publish(3);
  view.receive(view.ballot(0, {1, 2}));
  view.tick_to(view.now + 5'500);
  EXPECT_TRUE(view.box.is_suspect(view.subject));
  EXPECT_TRUE(view.voted());
  // The votes of the first time are gone.
  view.receive(view.ballot(0, {3, 4}));
  EXPECT_FALSE(view.box.is_failed(view.subject));
}

TEST(BallotBox, TakesNothingInThatIsOld) {
  View view;
  view.receive(view.ballot(3, {1}, 2'000));
  EXPECT_EQ(view.box.accusers(view.subject), 0u);
  view.receive(view.ballot(1, {1}, 1'999));
  EXPECT_EQ(view.box.accusers(view.subject), 1u);
  // While a case is open, older ballots still complete it.
  view.receive(view.ballot(2, {2}, 3'000));
  EXPECT_EQ(view.box.accusers(view.subject), 2u);
  view.receive(view.ballot(3, {3}, 4'000));
  EXPECT_EQ(view.box.accusers(view.subject), 2u);
}

TEST(BallotBox, TwoNodesDoNotKeepAnOldBallotAlive) {
  View a, b;
  a.receive(a.ballot(3, {1, 2}));
  for (int i = 0; i < 300 && a.now < 1'020'000; ++i) {
    a.tick_to(a.now + 100);
    b.tick_to(a.now);
    for (auto& out : std::exchange(a.events.send, {})) {
      b.receive(std::get<BallotNews>(out.message).ballots[0]);
    }
    for (auto& out : std::exchange(b.events.send, {})) {
      a.receive(std::get<BallotNews>(out.message).ballots[0]);
    }
  }
  EXPECT_EQ(a.box.accusers(a.subject), 0u);
  EXPECT_EQ(b.box.accusers(b.subject), 0u);
}

}  // namespace
}  // namespace syntropy

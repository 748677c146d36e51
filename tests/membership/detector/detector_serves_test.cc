// When a node may serve: its leases, and whether it is with the majority.
#include <gtest/gtest.h>

#include <algorithm>

#include "membership/detector/failure_detector.h"
#include "tests/membership/detector/detector_world.h"

namespace syntropy {
namespace {

using World = DetectorWorld;

TEST(FailureDetector, MayNotServeAfterAPause) {
  World world(6, 3);
  world.run_for(3'000);
  ASSERT_TRUE(world.detector.may_serve(world.now));
  EXPECT_LE(world.detector.serve_until(), world.now + 1'000);
  EXPECT_FALSE(world.detector.may_serve(world.now + 1'000));  // before anything was called
  world.now += 1'500;
  world.detector.tick(world.now);
  world.take();
  world.run_for(100);
  EXPECT_FALSE(world.detector.may_serve(world.now));  // heard again, but not for long enough
  world.run_for(1'000);
  EXPECT_TRUE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, LeaseEndsBeforeWhomeverItIsFromLosesPatience) {
  World world(3, 3);
  world.run_for(3'000);
  for (int i = 0; i < 1'000; ++i) {
    world.run_for(1);
    const TimeMs heard = std::max(world.peer(1).beat->heard_at(), world.peer(2).beat->heard_at());
    ASSERT_GT(world.detector.serve_until(), world.now);
    ASSERT_LE(world.detector.serve_until(), heard + 1'000 - 15) << "clocks drift";
  }
}

// Though all others hear it.
TEST(FailureDetector, LeasesEndWhenThoseWhoFellSilentCouldDecide) {
  struct Silence {
    size_t size, voters, silent;
  };
  for (const Silence& c : {Silence{9, 3, 2}, Silence{6, 5, 3}}) {
    World world(c.size, c.voters);
    world.run_for(3'000);
    const TimeMs cut = world.now;
    for (size_t i = 1; i <= c.silent; ++i) world.peer(i).alive = false;
    world.run_for(900);
    EXPECT_LE(world.detector.serve_until(), cut + 1'000) << c.silent << " of " << c.voters;
  }
}

// Who begins to watch this node when others have left may vote to replace it at once.
TEST(FailureDetector, ANewObserverIsNoReasonToServeOn) {
  World world(12, 1);
  const std::vector<NodeId> observers =
      ObserverRing(DetectorConfig().ring_seed, 8).observers(world.roster, {}, world.roster.id(0));
  std::vector<NodeId> voters;
  for (TestRoster::Member& member : world.roster.members) {
    const bool observes = std::count(observers.begin(), observers.end(), member.id) != 0;
    if (member.id == world.roster.id(0) || observes || voters.size() == 2) continue;
    member.votes = true;
    voters.push_back(member.id);
  }
  world.detector.electorate_changed(voters, world.now);
  world.run_for(3'000);
  ASSERT_TRUE(world.detector.may_serve(world.now));
  const TimeMs cut = world.now;
  for (size_t i = 1; i < 12; ++i) world.peer(i).alive = false;
  world.run_for(600);
  for (size_t i = 0; i < 3; ++i) {
    world.roster.remove(observers[i]);
    world.detector.member_removed(observers[i], world.now);
    EXPECT_LE(world.detector.serve_until(), cut + 1'000);
  }
}

TEST(FailureDetector, WhoIsFailDoesNotServeWhateverLeasesItHas) {
  World world(6, 3);
  world.run_for(3'000);
  ASSERT_TRUE(world.detector.may_serve(world.now));
  Ballot ballot;
  ballot.subject = world.roster.id(0);
  ballot.incarnation = world.roster.members[0].incarnation;
  ballot.decided = true;
  world.detector.step(world.roster.id(1), BallotNews{{ballot}}, world.now);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  EXPECT_EQ(world.detector.serve_until(), 0u);
}

TEST(FailureDetector, LeasesRunOnWhileTimeGoesByUnseen) {
  World world(6, 3);
  world.run_for(3'000);
  ASSERT_TRUE(world.detector.may_serve(world.now));
  const TimeMs until = world.detector.serve_until();
  world.detector.lose_time(100, world.now);
  EXPECT_EQ(world.detector.serve_until(), until - 100) << "they end earlier";
  EXPECT_TRUE(world.detector.may_serve(world.now));
  world.detector.lose_time(1'500, world.now);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  world.run_for(100);
  EXPECT_FALSE(world.detector.may_serve(world.now)) << "heard again, but not for long enough";
  world.run_for(1'000);
  EXPECT_TRUE(world.detector.may_serve(world.now));
  EXPECT_TRUE(world.suspects.empty()) << "nobody else is blamed";
}

TEST(FailureDetector, ServesAgainAfterMoreTimeWasLostThanItHasBeenUp) {
  World world(6, 3);
  world.run_for(3'000);
  world.detector.lose_time(86'400'000, world.now);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  world.run_for(3'000);
  EXPECT_TRUE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, ServesOnlyOnceEnoughHaveHeardIt) {
  World world(6, 3);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  for (size_t i = 1; i < 6; ++i) world.peer(i).alive = false;
  world.run_for(3'000);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  // One of two other primaries is enough: without it no majority can vote.
  world.peer(1).alive = true;
  world.run_for(1'500);
  EXPECT_TRUE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, DoesNotServeWithoutALeaseAlthoughItIsHeard) {
  World world(6, 3);
  world.peer(1).no_lease = world.peer(2).no_lease = true;
  world.run_for(3'000);
  EXPECT_FALSE(world.detector.may_serve(world.now));
  EXPECT_TRUE(world.suspects.empty());
  EXPECT_LT(world.count<Ping>(world.roster.id(1)), 3'000u / 40) << "it asks faster, with a bound";
  world.peer(1).no_lease = false;
  world.run_for(1'500);
  EXPECT_TRUE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, SaysInEachMessageThatItWithholdsItsLease) {
  World world(6, 3);
  world.roster.members[1].lease_withheld = true;
  world.run_for(3'000);
  size_t others = 0;
  for (const DetectorOutgoing& out : world.sent) {
    const bool withheld = out.to == world.roster.id(1);
    if (const auto* ping = std::get_if<Ping>(&out.message)) {
      EXPECT_EQ(ping->no_lease, withheld);
      others += !withheld;
    } else if (const auto* ack = std::get_if<Ack>(&out.message)) {
      EXPECT_EQ(ack->no_lease, withheld);
    }
  }
  EXPECT_GT(world.count<Ping>(world.roster.id(1)), 0u);
  EXPECT_GT(others, 0u);
}

TEST(FailureDetector, StopsServingWhenTheOtherPrimariesFallSilent) {
  World world(6, 3);
  world.run_for(3'000);
  world.peer(1).alive = false;
  world.run_for(3'000);
  EXPECT_TRUE(world.detector.may_serve(world.now));
  world.peer(2).alive = false;
  world.run_for(550);
  EXPECT_TRUE(world.detector.may_serve(world.now));
  world.run_for(460);
  EXPECT_FALSE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, AloneOrWithoutSlotsItServes) {
  World alone(1, 1);
  EXPECT_TRUE(alone.detector.may_serve(alone.now));
  EXPECT_EQ(alone.detector.serve_until(), BallotBox::kNever);
  World empty(4, 0);
  EXPECT_TRUE(empty.detector.may_serve(empty.now));
}

TEST(FailureDetector, AJoiningMemberDoesNotTakeTheLeaseAway) {
  World world(12, 12);
  world.run_for(3'000);
  for (double number : {1.5, 3.5, 5.5, 7.5, 9.5}) {
    const NodeId fresh = TestRoster::make_id(number);
    world.roster.add(fresh, true);
    world.detector.member_added(fresh, world.now);
    EXPECT_TRUE(world.detector.may_serve(world.now));
  }
  world.run_for(100);
  EXPECT_TRUE(world.detector.may_serve(world.now));
  // They never answer, though.
  world.run_for(1'100);
  EXPECT_FALSE(world.suspects.empty());
}

TEST(FailureDetector, ForgottenMembersThatReturnHaveGivenNoLease) {
  World world(3, 2);
  world.run_for(3'000);
  world.peer(1).alive = false;
  world.run_for(100);
  for (const double number : {0.5, 1.5}) {
    const NodeId back = TestRoster::make_id(number);
    world.roster.add(back, true);
    world.detector.member_returned(back, world.now);
  }
  // Now the others are a majority, and two of them may have voted already.
  EXPECT_LT(world.detector.serve_until(), world.now + 1'000);
  world.run_for(900);
  EXPECT_FALSE(world.detector.may_serve(world.now));
}

TEST(FailureDetector, ServesAgainWhenAllThatItDidNotHearWereRestarted) {
  World world(6, 3);
  world.run_for(3'000);
  for (size_t i = 1; i < 6; ++i) world.peer(i).alive = false;
  world.run_for(3'000);
  ASSERT_FALSE(world.detector.with_majority());
  // That they were restarted comes before their first heartbeat.
  for (size_t i = 1; i < 6; ++i) {
    world.roster.members[i].incarnation = 1;
    world.detector.incarnation_changed(world.roster.id(i), world.now);
    world.peer(i).alive = true;
  }
  world.take();
  world.run_for(2'000);
  EXPECT_TRUE(world.detector.with_majority());
  EXPECT_TRUE(world.detector.may_serve(world.now));
}

}  // namespace
}  // namespace syntropy

// When replies may leave, for every way in which a commit, its copies and its sync can end.
#include "server/execution/reply_gate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

namespace syntropy::testing {
namespace {

using GateState = ReplyGate::State;

Commit write_with_sync_point(Durability::Point point) { return {Status(), true, true, point}; }

TEST(ReplyGate, OpensAtOnceIfNothingIsWanted) {
  EXPECT_TRUE(ReplyGate(write_with_sync_point(0)).is_open());
}

TEST(ReplyGate, AWriteWaitsForItsCopiesAndItsSync) {
  ReplyGate gate(write_with_sync_point(7), {WriteAcks::kMajority});
  ASSERT_EQ(gate.state(), GateState::kAwaitsCopies);
  gate.copied(Status());
  ASSERT_EQ(gate.state(), GateState::kAwaitsSync);
  EXPECT_EQ(gate.sync_point(), 7u);
  gate.synced(Status());
  EXPECT_TRUE(gate.is_open());
}

TEST(ReplyGate, MissingCopiesFailIt) {
  ReplyGate gate(write_with_sync_point(7), {WriteAcks::kAll});
  gate.copied(Status::unavailable("too few"));
  ASSERT_EQ(gate.state(), GateState::kNotCopied);
  EXPECT_EQ(gate.error(), "NOREPLICAS too few");
}

TEST(ReplyGate, AFailedSyncFailsAWriteAndNoRead) {
  ReplyGate write(write_with_sync_point(7));
  write.synced(Status::io_error("no sync"));
  ASSERT_EQ(write.state(), GateState::kNotStored);
  EXPECT_THAT(write.error(), ::testing::StartsWith("MISCONF Errors writing to disk: no sync"));

  ReplyGate read({Status(), true, /*wrote=*/false, 7}, {WriteAcks::kAll});
  ASSERT_EQ(read.state(), GateState::kAwaitsCopies);
  read.copied(Status());
  ASSERT_EQ(read.state(), GateState::kAwaitsSync);
  read.synced(Status::io_error("no sync"));
  EXPECT_TRUE(read.is_open());
}

TEST(ReplyGate, TellsACommitThatWasRefusedFromOneThatIsNotStored) {
  const ReplyGate refused({Status::unavailable("replaced")}, {WriteAcks::kAll});
  ASSERT_EQ(refused.state(), GateState::kNotApplied);
  EXPECT_EQ(refused.error(), "CLUSTERDOWN replaced");
  EXPECT_EQ(ReplyGate({Status::io_error("full"), true, true}, {WriteAcks::kAll}).state(),
            GateState::kNotStored);
}

TEST(ReplyGate, IsAwaitedOneWaitAfterTheOther) {
  GateWaits::Done copied;
  GateWaits::Done synced;
  const GateWaits waits{[&](const Copies&, GateWaits::Done done) { copied = std::move(done); },
                        [&](Durability::Point, GateWaits::Done done) { synced = std::move(done); }};
  std::optional<GateState> ended;
  await_gate(ReplyGate(write_with_sync_point(1), {WriteAcks::kAll}), waits,
             [&](const ReplyGate& gate) { ended = gate.state(); });
  ASSERT_TRUE(copied && !synced);
  copied(Status());
  ASSERT_TRUE(synced && !ended);
  synced(Status());
  EXPECT_EQ(ended, GateState::kOpen);
}

}  // namespace
}  // namespace syntropy::testing

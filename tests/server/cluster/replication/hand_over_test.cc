// A primary that was replaced comes back: what it wrote alone reaches the others, and until it does
// nobody takes its log for theirs.
#include <string>
#include <utility>
#include <vector>

#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy {
namespace {

using testing::id;
using testing::Store;

// How much it wrote meanwhile: what its backlog has, or more, so that rows have to be compared.
class HandOverTest : public testing::SessionTest, public ::testing::WithParamInterface<bool> {
 protected:
  /// Both have five rows and the same log; then the replica writes behind a cut.
  void SetUp() override {
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(primary_.put("k" + std::to_string(i), "v").ok());
    settle();
    primary_session_.reset();
    ASSERT_TRUE(replica_.applier->begin_lineage(id('b')).ok());
    replica_.clock.advance_ms(10);
    ASSERT_TRUE(replica_.put("alone", "v").ok());
  }
  void come_back() {
    for (int i = 0; GetParam() && i < 60; ++i) {
      ASSERT_TRUE(replica_.put("busy", std::string(150, 'x')).ok());
    }
    ASSERT_TRUE(replica_.applier->stop_writing().ok());
    new_replica();
  }
  static bool alive(Store& store, std::string_view key) {
    Tick tick(*store.keyspace);
    tick.begin_command(store.clock.wall_ms(), ReadTier::kDisk);
    return tick.get(0, key).has_value();
  }
  /// Its log is a part of the primary's.
  bool follows() { return replica_.log().position().history == primary_.log().position().history; }
};

INSTANTIATE_TEST_SUITE_P(, HandOverTest, ::testing::Bool(),
                         [](const auto& param) { return param.param ? "Rows" : "Log"; });

TEST_P(HandOverTest, IsOwedUntilTheLogHasIt) {
  come_back();
  while (!follows()) {
    ASSERT_LT(now_++, 5000u);
    turn_replica();
    turn_primary();
  }
  EXPECT_TRUE(alive(primary_, "alone"));
  const std::optional<LogPoint> owed = replica_.log().position().owed;
  ASSERT_TRUE(owed) << "or it would be taken for a node that has the log alone";
  EXPECT_EQ(owed->lineage, id('a'));
  EXPECT_GT(owed->offset, replica_.log().offset());
  EXPECT_LE(owed->offset, primary_.log().offset());
  settle();
  expect_equal();
  EXPECT_FALSE(replica_.log().position().owed);
}

// Its next primary may lack the rows that it has handed over.
TEST_P(HandOverTest, WhatIsOwedIsToldInTheNextSession) {
  come_back();
  while (!follows()) {
    ASSERT_LT(now_++, 5000u);
    turn_replica();
    turn_primary();
  }
  const std::optional<LogPoint> owed = replica_.log().position().owed;
  ASSERT_TRUE(owed);
  new_replica();
  ASSERT_TRUE(replica_session_->take_ready(now_).connect);
  replica_session_->connected(now_);
  const ReplicaSession::Ready ready = replica_session_->take_ready(now_);
  ASSERT_EQ(ready.send.size(), 1u);
  EXPECT_EQ(std::get<Follow>(ready.send.front()).position.owed, owed);
}

// Offsets of one are none of the other.
TEST_P(HandOverTest, NothingOfItsOwnLogCountsAsAcknowledged) {
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(primary_.put("more", std::string(150, 'x')).ok());
  come_back();
  for (; !follows() || replica_.log().offset() != primary_.log().offset(); ++now_) {
    ASSERT_LT(now_, 5000u);
    turn_replica();
    if (primary_session_ && primary_session_->applied() != 0) {
      ASSERT_TRUE(follows());
      ASSERT_LE(primary_session_->applied(), replica_.log().offset());
    }
    turn_primary();
  }
  settle();
  expect_equal();
}

// Nobody waited for its proof: it had been forgotten.
TEST_P(HandOverTest, WhatWasPurgedMeanwhileGoesFromTheOneWhoReturnsAsWell) {
  primary_.clock.advance_ms(1000);
  ASSERT_TRUE(primary_.put("later", "v").ok());
  ASSERT_TRUE(primary_.applier->purge(primary_.keyspace->freeze({}).clock, {}).ok());
  come_back();
  settle();
  expect_equal();
  EXPECT_FALSE(alive(replica_, "alone"));
}

TEST_P(HandOverTest, AFlushIsHandedOverToo) {
  {
    Tick tick(*replica_.keyspace);
    tick.begin_command(replica_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.flush_db(0);
    ASSERT_TRUE(tick.commit().ok());
  }
  ASSERT_TRUE(replica_.put("after", "v").ok());
  come_back();
  pass(1000);
  EXPECT_EQ(replica_session_->state(), ReplicaSession::State::kFollowing);
  for (Store* const store : {&primary_, &replica_}) {
    EXPECT_FALSE(alive(*store, "k1"));
    EXPECT_FALSE(alive(*store, "alone"));
    EXPECT_TRUE(alive(*store, "after"));
    EXPECT_EQ(store->keyspace->key_count(0), GetParam() ? 2u : 1u);
  }
}

}  // namespace
}  // namespace syntropy

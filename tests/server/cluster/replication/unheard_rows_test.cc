// What is deleted while its former writer is away stays deleted when that one comes back, though the
// row had never come to the node that deletes it.
#include <functional>
#include <string>
#include <vector>

#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy {
namespace {

constexpr uint64_t kLongPast = 1;  // Unix milliseconds

// `replica_` was the primary, until `primary_` took its place.
class UnheardRows : public testing::SessionTest {
 protected:
  void SetUp() override {
    settle();
    ASSERT_TRUE(replica_.applier->begin_lineage(testing::id('b')).ok());
    ASSERT_TRUE(replica_.put("k1", "v").ok());
    primary_.clock.advance_ms(2000);
    ASSERT_TRUE(primary_.applier->begin_lineage(testing::id('c')).ok());
    ASSERT_FALSE(alive("k1"));
  }

  void former_primary_returns() {
    ASSERT_TRUE(replica_.applier->stop_writing().ok());
    new_replica();
    primary_session_.reset();
    settle();
    ASSERT_EQ(replica_session_->state(), ReplicaSession::State::kFollowing);
  }

  bool alive(std::string_view key) {
    Tick tick(*primary_.keyspace);
    tick.begin_command(primary_.clock.wall_ms(), ReadTier::kDisk);
    return tick.get(0, key).has_value();
  }

  /// Whether a command has written anything.
  bool writes(const std::function<void(Tick&)>& command) {
    const uint64_t before = primary_.log().offset();
    Tick tick(*primary_.keyspace);
    tick.begin_command(primary_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    command(tick);
    EXPECT_TRUE(tick.error().ok());
    EXPECT_TRUE(tick.commit().ok());
    return primary_.log().offset() != before;
  }

  static void erase(Tick& tick) { EXPECT_FALSE(tick.erase(0, "k1")); }
};

TEST_F(UnheardRows, ComeBackIfNobodyDeletesThem) {
  former_primary_returns();
  EXPECT_TRUE(alive("k1"));
}

TEST_F(UnheardRows, StayDeletedByWhateverDeletesAKey) {
  const std::vector<std::function<void(Tick&)>> deletions = {
      erase,
      [](Tick& tick) { tick.put(0, "k1", RowKind::kString, "late", kLongPast); },
      [](Tick& tick) { EXPECT_FALSE(tick.set_expiry(0, "k1", kLongPast)); },
      [](Tick& tick) { tick.flush_db(0); },
  };
  for (size_t i = 0; i < deletions.size(); ++i) {
    SCOPED_TRACE(i);
    if (i > 0) {
      ASSERT_TRUE(
          replica_.applier->begin_lineage(testing::id(static_cast<char>('d' + 2 * i))).ok());
      ASSERT_TRUE(replica_.put("k1", "again").ok());
      primary_.clock.advance_ms(2000);
      ASSERT_TRUE(
          primary_.applier->begin_lineage(testing::id(static_cast<char>('e' + 2 * i))).ok());
    }
    EXPECT_TRUE(writes(deletions[i]));
    former_primary_returns();
    EXPECT_FALSE(alive("k1"));
  }
}

// The former primary may have written the key between two deletions.
TEST_F(UnheardRows, EachDeletionRenewsTheTombstone) {
  EXPECT_TRUE(writes(erase));
  EXPECT_TRUE(writes(erase));
  EXPECT_TRUE(writes([](Tick& tick) { tick.flush_db(0); }));
  EXPECT_TRUE(writes(erase));
}

TEST_F(UnheardRows, CostNothingOnceAllIsHeard) {
  Keyspace& keyspace = *primary_.keyspace;
  EXPECT_FALSE(keyspace.all_heard(keyspace.unheard_up_to() - 1)) << "proved before this reign";
  EXPECT_TRUE(writes(erase));
  EXPECT_TRUE(keyspace.all_heard(keyspace.freeze({}).clock));
  EXPECT_FALSE(writes([](Tick& tick) { EXPECT_FALSE(tick.erase(0, "k2")); }));
  keyspace.expect_unheard();
  EXPECT_FALSE(keyspace.all_heard(keyspace.freeze({}).clock)) << "proved before";
  EXPECT_TRUE(writes([](Tick& tick) { EXPECT_FALSE(tick.erase(0, "k2")); }));
  keyspace.date_unheard();
  EXPECT_TRUE(keyspace.all_heard(keyspace.freeze({}).clock));
  EXPECT_FALSE(writes([](Tick& tick) { EXPECT_FALSE(tick.erase(0, "k3")); }));
}

TEST(UnheardRowsOutsideACluster, AreNotExpected) {
  MemoryEngine engine;
  testing::ManualClock clock;
  PurgePolicy purge{PurgePolicy::Mode::kImmediate};
  KeyspaceOptions options;
  options.new_writer_id = 1;
  const auto keyspace = std::move(*Keyspace::open(engine, clock, purge, options));
  Tick tick(*keyspace);
  tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  EXPECT_FALSE(tick.erase(0, "k1"));
  EXPECT_FALSE(tick.has_writes());
}

}  // namespace
}  // namespace syntropy

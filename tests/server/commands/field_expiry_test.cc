// What clients learn when a field of a hash expires (storage/keyspace/field_expiry.h).
#include <utility>

#include "server/execution/context.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/row/part_records.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/server/commands/command_fixture.h"
#include "tests/support/engine_helpers.h"

namespace syntropy {
namespace {

/// The parameter: whether the hash is in parts.
class FieldExpiry : public CommandFixture,
                    public CommitListener,
                    public ::testing::WithParamInterface<bool> {
 protected:
  FieldExpiry() {
    const size_t bytes = GetParam() ? PartLimits().collection_bytes : 1;
    run_args({"HSET", "h", "a", std::string(bytes, 'x'), "b", "1", "c", "1"});
    server().keyspace.listeners().add(this);
    ++server().keyspace.interest().in_events;
  }

  void TearDown() override { server().keyspace.listeners().remove(this); }

  void committed(const CommitView& commit, bool /*written*/) override {
    const KeyChanges& changes = commit.key_changes();
    for (const KeyEvent& event : changes.events) told_ += std::string(event.name) + " ";
    for (const std::string& key : changes.changed) told_ += "[" + key + "]";
  }

  /// The events, and in brackets the keys to invalidate, once that time has passed.
  std::string after_ms(uint64_t ms) {
    Keyspace& keyspace = server().keyspace;  // commits what is pending
    told_.clear();
    advance_ms(ms);
    // One by one: a step of the timer may end anywhere.
    while (*expire_due(keyspace, now_ms(), 1) != 0) {
    }
    return told_;
  }

  uint16_t physical_db() { return server().keyspace.physical_database(client_.db); }

  std::string told_;
};

INSTANTIATE_TEST_SUITE_P(SmallAndLarge, FieldExpiry, ::testing::Bool());

TEST_P(FieldExpiry, EachIsToldOnceAndTheLastDeletesTheKey) {
  run("HPEXPIRE h 100 FIELDS 1 a");
  run("HPEXPIRE h 200 FIELDS 1 b");
  run("HPEXPIRE h 300 FIELDS 1 c");
  EXPECT_EQ(after_ms(99), "");
  EXPECT_EQ(after_ms(2), "hexpired [h]");
  EXPECT_EQ(after_ms(2), "");
  EXPECT_EQ(after_ms(100), "hexpired [h]");
  EXPECT_EQ(after_ms(100), "hexpired del [h]");
  EXPECT_EQ(after_ms(1000), "");
  EXPECT_EQ(testing::scan(server().keyspace.engine(), std::string(1, kPartExpiryPrefix),
                          kPartWatermarkKey)
                .size(),
            0U);
}

TEST_P(FieldExpiry, AnExpiryThatWasTakenBackIsNotTold) {
  run("HPEXPIRE h 100 FIELDS 3 a b c");
  run("HPERSIST h FIELDS 1 a");
  run("HSET h b 2");
  run("HDEL h c");
  EXPECT_EQ(after_ms(200), "");
  for (const char* removal : {"DEL h", "FLUSHALL"}) {
    run("HSET h a 1 b 1");
    run("HPEXPIRE h 100 FIELDS 1 a");
    run(removal);
    EXPECT_EQ(after_ms(200), "") << removal;
  }
}

TEST_P(FieldExpiry, AKeyThatExpiresFirstHasItsOwnEventAlone) {
  run("HPEXPIRE h 200 FIELDS 1 a");
  run("PEXPIRE h 100");
  EXPECT_THAT(after_ms(300), ::testing::StartsWith("expired [h]"));
  EXPECT_THAT(told_, ::testing::Not(::testing::HasSubstr("hexpired")));
}

TEST_P(FieldExpiry, ItFollowsTheHashToAnotherKey) {
  run("HPEXPIRE h 100 FIELDS 1 b");
  run("RENAME h g");
  run("SWAPDB 0 1");
  EXPECT_THAT(after_ms(200), ::testing::StartsWith("hexpired [g]"));
}

TEST_P(FieldExpiry, AWriteBeforeTheTimerDoesNotSwallowIt) {
  run("HPEXPIRE h 100 FIELDS 1 b");
  advance_ms(101);
  told_.clear();
  run("HSET h b 2");
  EXPECT_EQ(told_, "hexpired hset [h]");
  EXPECT_EQ(after_ms(1), "");
}

TEST_P(FieldExpiry, EachCountsOnceWhetherTheTimerOrAWriteComesFirst) {
  const FieldCounts& counts = server().keyspace.fields();
  run("HPEXPIRE h 100 FIELDS 2 b c");
  after_ms(99);
  EXPECT_EQ(counts.hashes(physical_db()).expiring, 1U);
  advance_ms(2);
  run("HSET h b 2");
  after_ms(1);
  EXPECT_EQ(counts.expired().fields, 2U);
  EXPECT_EQ(counts.hashes(physical_db()).expiring, 0U);
}

TEST_P(FieldExpiry, FieldsThatGoWithTheirKeyDoNotCountAsExpired) {
  const FieldCounts& counts = server().keyspace.fields();
  run("HPEXPIRE h 200 FIELDS 1 a");
  run("PEXPIRE h 100");
  after_ms(101);
  EXPECT_EQ(counts.hashes(physical_db()).expiring, 0U);
  after_ms(200);
  EXPECT_EQ(counts.expired().fields, 0U);
}

TEST_P(FieldExpiry, ItBreaksAWatchButItsDrainDoesNot) {
  run("HPEXPIRE h 100 FIELDS 1 b");
  const uint64_t before = fingerprint("h");
  advance_ms(99);
  EXPECT_EQ(fingerprint("h"), before);
  advance_ms(2);
  const uint64_t after = fingerprint("h");
  EXPECT_NE(after, before);
  after_ms(1);
  EXPECT_EQ(fingerprint("h"), after);
}

}  // namespace
}  // namespace syntropy

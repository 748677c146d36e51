// A follower ends up with its primary's records, whatever it had, and then replays the primary's log.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "storage/row/local_keys.h"
#include "storage/types/hash.h"
#include "tests/server/cluster/snapshot/snapshot_member.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

// Eight fields are too many for one row.
void put_large_hash(SnapshotMember& member, const std::string& key, uint64_t field_lifetime_ms) {
  member.write([&](Tick& tick) {
    std::vector<ElementChange> fields(8);
    for (size_t i = 0; i < fields.size(); ++i) {
      fields[i].name = std::string_view("abcdefgh").substr(i, 1);
      fields[i].expires_at_ms = field_lifetime_ms == 0 ? 0 : tick.now_ms() + field_lifetime_ms;
    }
    tick.change_elements(0, key, RowKind::kHash, fields);
  });
}

class SnapshotInstall : public ::testing::Test {
 protected:
  void SetUp() override { primary_.lead(); }

  SnapshotOutcome install() {
    ready(primary_);
    SnapshotOutcome outcome = install_snapshot(primary_, follower_);
    EXPECT_TRUE(outcome.is_done) << outcome.status.message();
    // The trees were handed over, and not left to be rebuilt.
    EXPECT_EQ(follower_.trees().stats().stale_slots, 0U);
    if (outcome.is_done) expect_same_store(primary_, follower_);
    return outcome;
  }
  static void ready(SnapshotMember& member) { ASSERT_TRUE(member.trees().make_ready().ok()); }
  /// The follower has the primary's log so far. It then leads for a while, and the primary never hears of that.
  void diverge(const std::function<void()>& write) {
    follower_.replay(primary_);
    follower_.clock().set_wall_ms(primary_.clock().wall_ms());
    follower_.lead();
    write();
    follower_.follow();
    ready(follower_);
  }

  SnapshotMember primary_{1};
  SnapshotMember follower_{2};
};

TEST_F(SnapshotInstall, EmptyMemberCopiesAllInFewCompressedReplies) {
  primary_.put_many(0, 20'000, std::string(200, 'v'));
  const SnapshotOutcome outcome = install();
  EXPECT_FALSE(outcome.has_swept);
  EXPECT_LT(outcome.steps, 20U);
  EXPECT_LT(outcome.reply_bytes, 20'000U * 100);
}

TEST_F(SnapshotInstall, MemberThatIsFarBehindReceivesOnlyWhatDiffers) {
  primary_.put_many(0, 5000, "old");
  for (int i = 0; i < 50; ++i) put_large_hash(primary_, "hash" + std::to_string(i), 1'000'000);
  follower_.replay(primary_);
  ready(follower_);
  primary_.put_many(0, 30, "new");
  primary_.put_many(5000, 5030, "added");
  primary_.write([](Tick& tick) { tick.erase(0, "key77"); });
  put_large_hash(primary_, "hash7", 2'000'000);
  const SnapshotOutcome outcome = install();
  EXPECT_FALSE(outcome.has_swept);
  EXPECT_GE(outcome.records, 69U);
  EXPECT_LT(outcome.records, 110U);
}

TEST_F(SnapshotInstall, RowsThatOnlyTheFollowersFlushHasKilledDoNotComeBack) {
  primary_.put("deleted", "v");
  primary_.put("kept", "v", 50'000);
  put_large_hash(primary_, "hash", 50'000);
  diverge([&] {
    follower_.put("of the tail", "v", 60'000);
    put_large_hash(follower_, "hash of the tail", 60'000);
    follower_.write([](Tick& tick) { tick.flush_db(0); });
  });
  primary_.clock().advance_ms(20'000);  // so that the follower's clock is not ahead
  primary_.write([](Tick& tick) { tick.erase(0, "deleted"); });
  EXPECT_TRUE(install().has_swept);
  follower_.compact();
  expect_same_store(primary_, follower_);
}

TEST_F(SnapshotInstall, RowsThatOnlyTheFollowerHasDrainedDoNotComeBack) {
  primary_.put("deleted", "v", 30'000);
  primary_.put("kept", "v", 30'000);
  diverge([&] {
    follower_.advance_ms(40'000);
    ASSERT_TRUE(follower_.keyspace().settle_purge().ok());
  });
  // The follower's drain has stamped nothing, so only its watermark is ahead then.
  primary_.clock().advance_ms(20'000);
  primary_.write([](Tick& tick) { tick.erase(0, "deleted"); });
  EXPECT_TRUE(install().has_swept);
  follower_.compact();
  expect_same_store(primary_, follower_);
  EXPECT_EQ(follower_.keyspace().key_count(0), 1U);
}

TEST_F(SnapshotInstall, TombstonesOfATailWhoseClockWasAheadDoNotStay) {
  primary_.put("deleted", "v");
  diverge([&] {
    follower_.clock().advance_ms(30'000);
    follower_.put("of the tail", "v");
    follower_.write([](Tick& tick) { tick.erase(0, "of the tail"); });
  });
  EXPECT_TRUE(install().has_swept);
  EXPECT_EQ(scan(follower_.engine(), {}, kRowKeysEnd).size(), 1U);
}

TEST_F(SnapshotInstall, EqualRowsLoseTheirExpiryRecordsWhereThePrimaryHasDrainedThem) {
  primary_.keep_tombstones();
  primary_.put("drained", "v", 1000);
  follower_.replay(primary_);
  ready(follower_);
  primary_.advance_ms(5000);
  install();
  EXPECT_TRUE(scan(follower_.engine(), expiry_position(0), expiry_keys_end()).empty());
}

TEST_F(SnapshotInstall, OldTombstonesDoNotJoinTheTreesWhenThePrimaryBeginsToKeepItsOwn) {
  primary_.put("deleted", "v");
  primary_.write([](Tick& tick) { tick.erase(0, "deleted"); });
  follower_.replay(primary_);
  ready(follower_);
  primary_.compact();
  primary_.keep_tombstones();
  EXPECT_TRUE(install().has_swept);
}

TEST_F(SnapshotInstall, HeadThatStaysTheSameFollowsItsSummaryIntoTheExpiryIndex) {
  primary_.keep_tombstones();
  put_large_hash(primary_, "hash", 1000);
  primary_.write([](Tick& tick) { tick.set_expiry(0, "hash", tick.now_ms() + 100'000); });
  follower_.replay(primary_);
  ready(follower_);
  primary_.advance_ms(5000);
  install();
  EXPECT_EQ(follower_.keyspace().key_count(0), 0U);
}

TEST_F(SnapshotInstall, ExpiryRecordsOfFieldsAreCopiedWhereNoOtherRecordDiffers) {
  primary_.write([](Tick& tick) {
    std::vector<ElementChange> fields(2);
    fields[0].name = "stays";
    fields[1].name = "expires";
    fields[1].expires_at_ms = tick.now_ms() + 1000;
    tick.change_elements(0, "small", RowKind::kHash, fields);
  });
  follower_.replay(primary_);
  ready(follower_);
  primary_.advance_ms(5000);
  install();
}

TEST_F(SnapshotInstall, RowsThatAClockWhichWasAheadHasDrainedStayDead) {
  primary_.put("drained", "v", 2000);
  follower_.replay(primary_);
  ready(follower_);
  const uint64_t right_ms = primary_.clock().wall_ms();
  primary_.advance_ms(3000);
  primary_.clock().set_wall_ms(right_ms);
  primary_.put("newer", "v", 1000);
  ASSERT_NE(primary_.keyspace().overrun_ms(), 0U);
  install();
  EXPECT_EQ(follower_.keyspace().key_count(0), 1U);
}

TEST_F(SnapshotInstall, LaterPatchChainsFindTheirBases) {
  const auto set_field = [&](int key, const std::string& field, const std::string& value) {
    const std::vector<std::string_view> pair = {field, value};
    primary_.write([&](Tick& tick) { set_fields(tick, 0, "hash" + std::to_string(key), pair); });
  };
  // Chains begin only while the cache has much room.
  primary_.keyspace().set_row_cache_bytes(size_t{256} << 20);
  for (int key = 0; key < 40; ++key) set_field(key, "long", std::string(6000, 'v'));
  for (int key = 0; key < 40; ++key) set_field(key, "short", "before");
  install();
  uint64_t chained_bytes = 0;
  for (int i = 0; i < 120; ++i) {
    set_field(i % 40, "short", "after" + std::to_string(i));
    chained_bytes = std::max(chained_bytes, primary_.disk().chained_bytes());
  }
  ASSERT_GT(chained_bytes, 0U);
  primary_.write_back();
  expect_same_store(primary_, follower_);
}

TEST_F(SnapshotInstall, WritesAfterTheFreezeComeByTheLog) {
  primary_.write_randomly(100);
  ready(primary_);
  const std::unique_ptr<SnapshotSource> source = *primary_.snapshots().freeze();
  const SnapshotOutcome outcome =
      run_installer(*source, *follower_.snapshots().install(source->position()),
                    {.tamper = [&](const auto&, auto*) { primary_.write_randomly(15); }});
  ASSERT_TRUE(outcome.is_done) << outcome.status.message();
  EXPECT_EQ(follower_.log().state().end, source->position().offset);
  expect_same_store(primary_, follower_);
}

TEST_F(SnapshotInstall, UncommittedSnapshotDoesNotCountAsCommitted) {
  primary_.put("key", "v");
  const std::unique_ptr<SnapshotSource> source = *primary_.snapshots().freeze();
  const uint64_t committed = source->position().offset - 1;
  ASSERT_TRUE(run_installer(*source, *follower_.snapshots().install(source->position(), committed))
                  .is_done);
  EXPECT_EQ(follower_.log().state().committed, committed);
  expect_same_store(primary_, follower_);
}

TEST_F(SnapshotInstall, BrokenLinkCostsNoRowThatHasCome) {
  primary_.put_many(0, 6000, std::string(1000, 'v'));
  ready(follower_);
  const SnapshotOutcome broken = install_snapshot(primary_, follower_, {.max_steps = 7});
  ASSERT_FALSE(broken.is_done);
  ASSERT_GT(broken.records, 2000U);
  EXPECT_TRUE(follower_.log().state().is_installing);
  const SnapshotOutcome rest = install();
  EXPECT_FALSE(rest.has_swept);
  EXPECT_LT(broken.records + rest.records, 6020U);
}

TEST_F(SnapshotInstall, SweepSumsUpASlotWithMoreRowsThanItKeepsMarksOf) {
  constexpr int kRows = 135'000;
  for (int from = 0; from < kRows; from += 5000) {
    primary_.write([&](Tick& tick) {
      for (int i = from; i < from + 5000; ++i)
        tick.put(0, "{t}" + std::to_string(i), RowKind::kString, "v", 0);
    });
  }
  ASSERT_TRUE(primary_.trees().read_slots({slot_of("t"), slot_of("t")}).ok());
  follower_.replay(primary_);
  follower_.snapshots().suspect_damage();
  primary_.put("{t}7", "changed");
  const SnapshotOutcome outcome = install();
  EXPECT_TRUE(outcome.has_swept);
  EXPECT_LT(outcome.records, 20U);
}

TEST_F(SnapshotInstall, RepliesStaySmallWithHugeValues) {
  SeededRandom random(3);
  std::string noise(size_t{6} << 20, '\0');
  for (char& byte : noise) byte = static_cast<char>(random.next());
  primary_.put("huge", noise);
  EXPECT_LT(install().max_reply_bytes, size_t{3} << 19);
}

TEST_F(SnapshotInstall, RowThatHasRottedAtTheFollowerIsReplacedAtTheNextAttempt) {
  primary_.put_many(0, 100, "old");
  primary_.write_back();
  follower_.replay(primary_);
  follower_.write_back();
  ready(follower_);
  auto [row_key, value] = scan(follower_.engine(), {}, kRowKeysEnd).front();
  value.back() ^= 1;
  const TableRecord rotten{row_key, value};
  ASSERT_TRUE(follower_.log().write_to_tables({&rotten, 1}).ok());
  primary_.put_many(0, 100, "new");
  EXPECT_TRUE(install_snapshot(primary_, follower_).status.is(StatusCode::kCorruption));
  EXPECT_TRUE(install().has_swept);
}

TEST_F(SnapshotInstall, RowThatHasRottedAtThePrimaryIsNeverInstalled) {
  primary_.put_many(0, 100, "v");
  primary_.write_back();
  ready(primary_);
  auto [row_key, value] = scan(primary_.engine(), {}, kRowKeysEnd).front();
  const std::string sound = value;
  value.back() ^= 1;
  TableRecord record{row_key, value};
  ASSERT_TRUE(primary_.log().write_to_tables({&record, 1}).ok());
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(install_snapshot(primary_, follower_).status.is(StatusCode::kCorruption));
    EXPECT_TRUE(follower_.log().state().is_installing);
  }
  record.value = sound;
  ASSERT_TRUE(primary_.log().write_to_tables({&record, 1}).ok());
  install();
}

TEST_F(SnapshotInstall, ListingNamesTheRowsThatDifferAndChangesNothing) {
  primary_.put_many(0, 300, "v");
  diverge([&] {
    follower_.put("key1", "changed");
    follower_.put("added", "v");
    follower_.write([](Tick& tick) { tick.erase(0, "key2"); });
  });
  const Pairs before = scan(follower_.engine());
  const std::unique_ptr<SnapshotSource> source = *primary_.snapshots().freeze();
  std::map<std::string, bool> told;
  const auto listing = follower_.snapshots().list_differences(
      source->position(), [&](std::string_view row_key, bool is_here) {
        told[std::string(decode_row_key(row_key)->key)] = is_here;
      });
  ASSERT_TRUE(run_installer(*source, *listing).is_done);
  EXPECT_EQ(told, (std::map<std::string, bool>{{"added", true}, {"key1", true}, {"key2", false}}));
  EXPECT_FALSE(follower_.log().state().is_installing);
  EXPECT_EQ(scan(follower_.engine()), before);
  // The same source serves the install.
  ASSERT_TRUE(run_installer(*source, *follower_.snapshots().install(source->position())).is_done);
  expect_same_store(primary_, follower_);
}

// --- seeded ----------------------------------------------------------------------------------------

// Gives the member a past: none, a part of the primary's log, or that and a tail of its own.
void draw_past(SeededRandom& random, SnapshotMember& primary, SnapshotMember& member,
               bool must_lead) {
  if (!random.one_in(4)) member.replay(primary);
  if (!must_lead && random.one_in(2)) return;
  member.clock().set_wall_ms(primary.clock().wall_ms() + (random.one_in(2) ? 3000 : 0));
  member.lead();
  if (random.one_in(8)) member.keep_tombstones();
  member.write_randomly(static_cast<int>(random.below(150)));
}

// The link breaks, or the follower loses its power between two steps or within one.
void interrupt_install(SeededRandom& random, SnapshotMember& primary, SnapshotMember& follower) {
  ASSERT_TRUE(primary.trees().make_ready().ok());
  const bool ends_in_step = random.one_in(3);
  if (ends_in_step) follower.disk().plan_end_after(random.below(25));
  const SnapshotOutcome outcome = install_snapshot(
      primary, follower, {.max_steps = ends_in_step ? UINT64_MAX : random.below(24)});
  ASSERT_TRUE(outcome.status.ok()) << outcome.status.message();
  if (ends_in_step) return follower.lose_power();
  if (random.one_in(2)) follower.compact();
  if (random.one_in(3)) follower.lose_power();
}

void run_snapshot_seed(uint64_t seed) {
  SeededRandom random(seed);
  SnapshotMember primary(3 * seed);
  SnapshotMember other(3 * seed + 1);
  SnapshotMember follower(3 * seed + 2);
  primary.lead();
  if (random.one_in(4)) primary.keep_tombstones();
  primary.write_randomly(150);
  draw_past(random, primary, other, /*must_lead=*/true);
  draw_past(random, primary, follower, /*must_lead=*/false);
  follower.follow();
  if (random.one_in(5)) follower.lose_power();
  if (random.one_in(8)) follower.snapshots().suspect_damage();
  if (random.one_in(8)) primary.keep_tombstones();
  primary.write_randomly(static_cast<int>(random.below(200)));
  for (uint64_t left = random.below(3); left > 0; --left) {
    ASSERT_NO_FATAL_FAILURE(
        interrupt_install(random, random.one_in(2) ? primary : other, follower));
    primary.write_randomly(static_cast<int>(random.below(30)));
  }

  ASSERT_TRUE(primary.trees().make_ready().ok());
  const SnapshotOutcome outcome = install_snapshot(primary, follower);
  ASSERT_TRUE(outcome.is_done) << outcome.status.message();
  EXPECT_LE(outcome.max_outstanding, 8U);
  if (random.one_in(3)) follower.lose_power();
  ASSERT_NO_FATAL_FAILURE(expect_same_store(primary, follower));

  primary.write_randomly(80);
  follower.replay(primary);
  follower.compact();
  ASSERT_NO_FATAL_FAILURE(expect_same_store(primary, follower));

  follower.clock().set_wall_ms(primary.clock().wall_ms());
  primary.follow();
  follower.lead();
  follower.write_randomly(50);
  follower.advance_ms(5000);
  follower.expect_sound();
  expect_same_store(follower, primary);  // NOLINT(readability-suspicious-call-argument)
}

TEST(SeededSnapshots, FollowerWithAnyPastEndsAsItsPrimaryAndCanLead) {
  for (uint64_t seed = 1; seed <= soak_rounds(30) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    run_snapshot_seed(seed);
  }
}

}  // namespace
}  // namespace syntropy::testing

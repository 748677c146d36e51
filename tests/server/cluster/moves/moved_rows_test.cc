// OutgoingRows and IncomingRows between two stores, with and without tombstones.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "storage/base/random.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/moves/incoming_rows.h"
#include "storage/merge/moves/outgoing_rows.h"
#include "storage/merge/moves/restamp.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/string_reader.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/logged_memory_engine.h"
#include "tests/support/manual_clock.h"

namespace syntropy {
namespace {

using Values = std::map<std::string, std::string>;

constexpr int kMovedKeys = 6;
constexpr uint16_t kMovedDatabases = 2;

std::string moved_key(uint64_t number) {
  return (number % 2 == 0 ? "{a}" : "{b}") + std::to_string(number);
}

SlotRanges moved_slots() { return {{slot_of("a"), slot_of("a")}, {slot_of("b"), slot_of("b")}}; }

void put_hash_fields(Tick& tick, const std::string& key, int from, int to,
                     uint64_t expires_at_ms = 0, uint16_t db = 0) {
  for (int i = from; i < to; ++i) {
    const std::string name = std::to_string(i);
    ElementChange change{name, ElementChange::What::kPut, "7", expires_at_ms};
    tick.change_elements(db, key, RowKind::kHash, {&change, 1});
  }
}

class MoveStore {
 public:
  MoveStore(WriterId writer, bool keeps_tombstones)
      : purge_(keeps_tombstones ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate) {
    KeyspaceOptions options;
    options.databases = kMovedDatabases;
    options.new_writer_id = writer;
    options.is_site = keeps_tombstones;
    options.part_limits = {.elements = 3,
                           .collection_bytes = 1000,
                           .wide_elements = 0,
                           .changed_string_bytes = 100,
                           .string_bytes = 200};
    keyspace = std::move(*Keyspace::open(engine, clock, purge_, options));
  }

  void write(const std::function<void(Tick&)>& body) {
    Tick tick(*keyspace);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
    EXPECT_TRUE(tick.commit().ok());
  }
  void put(const std::string& key, const std::string& value, uint64_t expires_at_ms = 0) {
    write([&](Tick& tick) { tick.put(0, key, RowKind::kString, value, expires_at_ms); });
  }

  /// Expires, sweeps and compacts.
  void tidy_up() {
    while (*expire_due(*keyspace, clock.wall_ms(), 100) != 0) {
    }
    for (PartSweeper sweeper(*keyspace); *sweeper.step();) {
    }
    compact();
  }
  void compact() {
    EXPECT_TRUE(keyspace->settle_purge().ok());
    EXPECT_TRUE(engine.flush().ok());
    EXPECT_TRUE(engine.compact({}, {}).ok());
  }

  /// The keys of the slots, as clients see them.
  Values values() {
    Values values;
    write([&](Tick& tick) {
      for (uint16_t db = 0; db < kMovedDatabases; ++db) {
        std::vector<std::string> keys;
        const auto note = [&](std::string_view key, const RowView&) {
          if (moved_slots().contains(slot_of(key))) keys.emplace_back(key);
          return true;
        };
        EXPECT_TRUE(tick.scan(db, {}, UINT32_MAX, note).ok());
        for (const std::string& key : keys)
          values[std::to_string(db) + key] = describe(tick, db, key);
      }
    });
    return values;
  }

 private:
  static std::string describe(Tick& tick, uint16_t db, const std::string& key) {
    const RowView row = *tick.get(db, key);
    const std::string expiry = " until " + std::to_string(key_expiry(row));
    if (row.kind != RowKind::kHash) return std::string(StringReader(tick, db, key).all()) + expiry;
    Values fields;
    DigitsBuffer digits;
    CollectionReader(tick, db, key, RowKind::kHash)
        .for_each([&](std::string_view name, const RowView& field) {
          fields.emplace(name, string_value(field, &digits));
        });
    return ::testing::PrintToString(fields) + expiry;
  }

  PurgePolicy purge_;

 public:
  testing::ManualClock clock;
  LoggedMemoryEngine engine{&purge_};
  std::unique_ptr<Keyspace> keyspace;
};

// Two stores, and what SlotMover does between them.
class RowMove {
 public:
  explicit RowMove(bool keeps_tombstones)
      : source(1, keeps_tombstones), target(2, keeps_tombstones) {
    target.keyspace->feeds().set_claim(SlotRanges::all().difference(moved_slots()), 1);
  }

  /// A new connection.
  void begin() {
    end();
    const HlcStamp floor = std::ranges::max(target.keyspace->coverage().flush_stamps);
    if (floor != 0) {
      floor_.emplace(*source.keyspace, floor);
      const Result<PurgeScan> old =
          scan_rows(*source.keyspace, 0, kSlotCount - 1, floor, {}, UINT64_MAX);
      EXPECT_TRUE(restamp_rows(*source.keyspace, old->rows, floor).ok());
    }
    outgoing.emplace(*source.keyspace, OutgoingRows::Terms{moved_slots(), floor, false, limits});
    incoming.emplace(*target.keyspace, IncomingRows::Terms{moved_slots(), floor, false, 3});
  }
  void end() {
    outgoing.reset();
    incoming.reset();
    floor_.reset();
  }

  Result<OutgoingBatch> send_batch() {
    Result<OutgoingBatch> batch = outgoing->next();
    const Status begun = batch.ok() ? incoming->begin(batch->bytes) : batch.status();
    if (!begun.ok()) return begun;
    while (true) {
      const Result<IncomingRows::Step> step = incoming->step();
      if (!step.ok()) return step.status();
      if (*step == IncomingRows::Step::kDone) return batch;
      EXPECT_EQ(*step, IncomingRows::Step::kMore);
    }
  }
  /// Returns how many rows went.
  uint64_t send_round() {
    for (uint64_t rows = 0;;) {
      const Result<OutgoingBatch> batch = send_batch();
      EXPECT_TRUE(batch.ok()) << batch.status().message();
      if (!batch.ok()) return 0;
      rows += batch->rows;
      if (batch->ends_round) return rows;
    }
  }
  void finish() {
    send_round();
    while (send_round() != 0) {
    }
    end();
  }

  void pass(uint64_t ms) {
    source.clock.advance_ms(ms);
    target.clock.advance_ms(ms);
  }
  void expect_equal() {
    EXPECT_EQ(target.values(), source.values());
    testing::check_derived(*target.keyspace, target.clock.wall_ms());
  }

  MoveStore source;
  MoveStore target;
  BatchLimits limits{.max_rows = 4, .max_bytes = 300, .max_changes = 8};
  std::optional<OutgoingRows> outgoing;
  std::optional<IncomingRows> incoming;

 private:
  std::optional<WriteFloor> floor_;
};

void write_at_random(Tick& tick, Random& random) {
  const auto db = static_cast<uint16_t>(random.below(kMovedDatabases));
  const std::string key = moved_key(random.below(kMovedKeys));
  const uint64_t expires_at_ms = random.one_in(3) ? tick.now_ms() + 1 + random.below(20'000) : 0;
  const std::optional<RowView> row = tick.get(db, key);
  const bool may_be_hash = !row || row->kind == RowKind::kHash;
  const auto field = static_cast<int>(random.below(8));
  const std::string name = std::to_string(field);
  switch (random.below(8)) {
    case 0:
      return (void)tick.erase(db, key);
    case 1:
      return (void)tick.set_expiry(db, key, expires_at_ms);
    case 2:
      return tick.put(db, key, RowKind::kString, std::string(random.one_in(2) ? 1 : 300, name[0]),
                      expires_at_ms);
    case 3:
      if (!row || row->kind == RowKind::kCounter) (void)tick.increment(db, key, 1);
      return;
    case 4:
      if (may_be_hash) (void)increment_field(tick, db, key, name, 1);
      return;
    case 5:
      if (ElementChange removal{name, ElementChange::What::kRemove, {}}; row && may_be_hash)
        tick.change_elements(db, key, RowKind::kHash, {&removal, 1});
      return;
    default:
      if (may_be_hash)
        put_hash_fields(tick, key, field, field + 1 + static_cast<int>(random.below(5)),
                        expires_at_ms, db);
  }
}

void run_random_move(RowMove& move, Random& random) {
  const auto write = [&](Tick& tick) { write_at_random(tick, random); };
  const auto flush = [&](Tick& tick) {
    tick.flush_db(static_cast<uint16_t>(random.below(kMovedDatabases)));
  };
  for (int i = 0; i < 20; ++i) {
    move.source.write(write);
    move.target.write(write);  // what a broken move of another history has left
  }
  move.begin();
  for (int i = 0; i < 200; ++i) {
    move.pass(random.one_in(20) ? random.below(15'000) : random.below(3));
    if (random.one_in(2)) move.source.write(write);
    if (random.one_in(15)) move.source.tidy_up();
    if (random.one_in(15)) move.source.compact();
    if (random.one_in(10)) move.target.tidy_up();
    if (random.one_in(150)) move.source.write(flush);
    if (random.one_in(150)) move.begin();
    if (random.one_in(150)) {
      move.target.write(flush);
      ASSERT_FALSE(move.send_batch().ok());
      move.begin();
    }
    if (random.one_in(2)) continue;
    const Result<OutgoingBatch> batch = move.send_batch();
    ASSERT_TRUE(batch.ok()) << batch.status().message();
  }
  move.finish();
}

class MovedRows : public ::testing::TestWithParam<bool> {
 protected:
  RowMove move_{GetParam()};
  MoveStore& source_ = move_.source;
  MoveStore& target_ = move_.target;
};
INSTANTIATE_TEST_SUITE_P(Stores, MovedRows, ::testing::Bool(), [](const auto& test) {
  return test.param ? "WithTombstones" : "WithoutTombstones";
});

TEST_P(MovedRows, EndAsTheSourceHasThemWhateverHappensMeanwhile) {
  for (uint64_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    RowMove move(GetParam());
    ASSERT_NO_FATAL_FAILURE(run_random_move(move, random));
    move.expect_equal();
    // No dead part shows in a later value either.
    for (MoveStore* const store : {&move.source, &move.target}) {
      store->compact();
      SeededRandom same(seed);
      for (int i = 0; i < 40; ++i) store->write([&](Tick& tick) { write_at_random(tick, same); });
    }
    move.expect_equal();
  }
}

TEST_P(MovedRows, ALaterRoundSendsOnlyWhatHasChanged) {
  move_.limits = {};
  for (int i = 0; i < 100; ++i) source_.put(moved_key(i), "v");
  source_.put("other slot", "v");
  move_.begin();
  EXPECT_EQ(move_.send_round(), 100U);
  for (int i = 0; i < 10; ++i) source_.put(moved_key(1), std::to_string(i));
  source_.write([](Tick& tick) { tick.erase(0, moved_key(2)); });
  source_.put("other slot", "w");
  source_.compact();
  EXPECT_EQ(move_.send_round(), 2U);
  EXPECT_EQ(move_.send_round(), 0U);
  move_.expect_equal();
  EXPECT_EQ(target_.keyspace->key_count(0), 99U);
}

TEST_P(MovedRows, TheFirstRoundEndsThoughChangesComeFasterThanBatches) {
  for (int i = 0; i < 200; ++i) source_.put(moved_key(i), "v");
  move_.begin();
  SeededRandom random(1);
  int batches = 0;
  do {
    ASSERT_LT(++batches, 400);
    for (int i = 0; i < 10; ++i) source_.put(moved_key(random.below(200)), std::to_string(batches));
  } while (!move_.send_batch()->ends_round);
  move_.finish();
  move_.expect_equal();
}

TEST_P(MovedRows, TheWalkKeepsUpWithClientsThatAddKeys) {
  move_.limits.max_changes = 100;
  int keys = 0;
  while (keys < 500) source_.put(moved_key(keys++), "v");
  move_.begin();
  for (Result<OutgoingBatch> batch = move_.send_batch(); !batch->ends_round;
       batch = move_.send_batch()) {
    ASSERT_LT(keys, 2000);
    // Clients write ten times as fast as a paced walk reads.
    for (int i = 0; i < 40 && batch->is_paced; ++i) source_.put(moved_key(keys++), "v");
  }
}

// The target's clock is behind. Its feeds would report the expiry a second time.
TEST(MovedRowsWithoutTombstones, LackAKeyThatHasExpiredAtTheSourceSinceItWasCopied) {
  RowMove move(/*keeps_tombstones=*/false);
  move.source.put(moved_key(0), "v", move.source.clock.wall_ms() + 100);
  move.begin();
  move.send_round();
  ASSERT_EQ(move.target.keyspace->key_count(0), 1U);
  move.source.clock.advance_ms(200);
  move.source.tidy_up();
  move.finish();
  EXPECT_EQ(move.target.keyspace->key_count(0), 0U);
  move.expect_equal();
}

// No tombstone tells the target that the key has come and gone.
TEST(MovedRowsWithoutTombstones, LeaveAWatchOfAnAbsentKeyInDoubt) {
  RowMove move(/*keeps_tombstones=*/false);
  const HlcStamp watched_at = move.source.keyspace->freeze({}).clock;
  move.source.put(moved_key(0), "v");
  move.source.write([](Tick& tick) { tick.erase(0, moved_key(0)); });
  move.begin();
  move.finish();
  const auto fate = [&](std::string_view key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return move.target.keyspace->shared().purge.dropped_keys().fate(row_key, watched_at, true);
  };
  EXPECT_EQ(fate(moved_key(0)), DroppedKeys::Fate::kUnknown);
  EXPECT_EQ(fate("other slot"), DroppedKeys::Fate::kStayedAbsent);
  EXPECT_GT(move.target.keyspace->purged_keys_up_to(), watched_at) << "for the next primary";
}

TEST_P(MovedRows, LeftoversGoAndOtherSlotsStay) {
  source_.put(moved_key(0), "source");
  move_.pass(1000);
  for (const std::string& key : {moved_key(0), moved_key(1), std::string("other slot")})
    target_.put(key, "newer");
  move_.begin();
  move_.finish();
  move_.expect_equal();
  EXPECT_EQ(target_.keyspace->key_count(0), 2U);
}

TEST_P(MovedRows, ValuesThatBeginDuringTheMoveAreAboveTheTargetsFlush) {
  target_.clock.advance_ms(3'600'000);  // too far ahead for the source's clock to follow
  target_.write([](Tick& tick) { tick.flush_db(0); });
  move_.begin();
  source_.write([](Tick& tick) {
    EXPECT_TRUE(tick.increment(0, moved_key(0), 1).ok());
    EXPECT_TRUE(increment_field(tick, 0, moved_key(1), "field", 1).ok());
    tick.put(0, moved_key(2), RowKind::kString, "v", 0);
  });
  move_.finish();
  move_.expect_equal();
  EXPECT_EQ(target_.keyspace->key_count(0), 3U);
}

TEST_P(MovedRows, NoLiveRowIsSentThatTheTargetsFlushWouldKill) {
  source_.put(moved_key(0), "v");
  OutgoingRows rows(*source_.keyspace, {moved_slots(), source_.keyspace->latest_stamp()});
  EXPECT_TRUE(rows.next().status().is(StatusCode::kUnavailable));
}

TEST_P(MovedRows, ALargeValueSurvivesTheExpiryThatItsSourceHasTakenBack) {
  const uint64_t soon = source_.clock.wall_ms() + 1000;
  source_.write([&](Tick& tick) {
    put_hash_fields(tick, moved_key(0), 0, 10);
    tick.set_expiry(0, moved_key(0), soon);
  });
  move_.begin();
  move_.send_round();
  source_.write([](Tick& tick) { tick.set_expiry(0, moved_key(0), 0); });
  move_.pass(60'000);
  target_.tidy_up();
  move_.finish();
  move_.expect_equal();
}

TEST_P(MovedRows, ALargeHashSurvivesTheExpiryOfTheFieldsThatCameFirst) {
  const uint64_t soon = source_.clock.wall_ms() + 1000;
  source_.write([&](Tick& tick) {
    put_hash_fields(tick, moved_key(0), 0, 100, soon);
    put_hash_fields(tick, moved_key(0), 100, 102);
  });
  move_.begin();
  while (target_.keyspace->key_count(0) == 0) ASSERT_TRUE(move_.send_batch().ok());
  move_.pass(2000);
  target_.tidy_up();
  move_.finish();
  move_.expect_equal();
}

TEST_P(MovedRows, ALargeValueThatWasDeletedLeavesNoElementInTheNextOne) {
  source_.write([](Tick& tick) { put_hash_fields(tick, moved_key(0), 0, 10); });
  move_.begin();
  move_.send_round();
  source_.write([](Tick& tick) { tick.erase(0, moved_key(0)); });
  source_.compact();  // its parts are not swept
  move_.finish();
  for (MoveStore* const store : {&source_, &target_})
    store->write([](Tick& tick) { put_hash_fields(tick, moved_key(0), 20, 30); });
  move_.expect_equal();
}

TEST_P(MovedRows, KeysThatTheTargetsClockHasExpiredTooEarlyComeAgain) {
  const uint64_t now_ms = source_.clock.wall_ms();
  source_.put(moved_key(0), "v", now_ms + 60'000);
  move_.begin();
  move_.send_round();
  target_.clock.set_wall_ms(now_ms + 100'000);
  target_.tidy_up();
  target_.clock.set_wall_ms(now_ms);
  target_.put("any write", "v");
  EXPECT_FALSE(move_.send_batch().ok());
  move_.begin();
  move_.finish();
  move_.expect_equal();
}

TEST_P(MovedRows, InAReunionOnlyLiveKeysGoAndTheTargetKeepsItsOwn) {
  for (int i = 0; i < 3; ++i) target_.put(moved_key(i), "target");
  move_.pass(10);
  for (int i = 0; i < 2; ++i) source_.put(moved_key(i), "source");
  source_.write([](Tick& tick) { tick.erase(0, moved_key(1)); });
  move_.outgoing.emplace(*source_.keyspace,
                         OutgoingRows::Terms{moved_slots(), 0, /*is_reunion=*/true});
  move_.incoming.emplace(*target_.keyspace,
                         IncomingRows::Terms{moved_slots(), 0, /*is_reunion=*/true});
  move_.finish();
  EXPECT_EQ(target_.values(), (Values{{"0" + moved_key(0), "source until 0"},
                                      {"0" + moved_key(1), "target until 0"},
                                      {"0" + moved_key(2), "target until 0"}}));
}

TEST(ChangedPositionsOfSlots, StayFewAndCoverEveryChange) {
  constexpr size_t kMaxRanges = 16;
  ChangedPositions changed({{3, 4}}, kMaxRanges);
  SeededRandom random(1);
  std::vector<RowPosition> positions;
  for (int i = 0; i < 1000; ++i) {
    positions.push_back((random.below(8) << kBitsBelowSlot) + random.below(uint64_t{1} << 32));
    const std::string key = key_at(positions.back());
    const CommitChange change{.key = key};
    changed.applied({.changes = {&change, 1}});
  }
  const std::deque<PositionRange> ranges = changed.take();
  EXPECT_LE(ranges.size(), kMaxRanges);
  for (const RowPosition position : positions) {
    const auto holds = [&](const PositionRange& range) {
      return range.begin <= position && position < range.end;
    };
    EXPECT_EQ(std::ranges::any_of(ranges, holds), slot_at(position) == 3 || slot_at(position) == 4);
  }
  EXPECT_TRUE(changed.take().empty());
}

}  // namespace
}  // namespace syntropy

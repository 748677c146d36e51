// The ledger of stored bytes says what the rows add up to, whatever is written while it counts.
#include "storage/keyspace/size_ledger.h"

#include <gtest/gtest.h>

#include <set>

#include "storage/row/part.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "storage/upkeep/size_census.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy::testing {
namespace {

constexpr PartLimits kSoonInParts{.elements = 3, .wide_elements = 0, .string_bytes = 4000};

SizeLedger& ledger_of(MergingNode& node) { return node.keyspace().sizes(); }

// By what a client sees, without the summaries of parts.
uint64_t bytes_of_living_rows(MergingNode& node) {
  Tick tick(node.keyspace());
  uint64_t bytes = 0;
  for (const auto& [row_key, value] : node.standing_rows()) {
    const RowKeyView key = *decode_row_key(row_key);
    const RowView row = *decode_row(value);
    tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> head = tick.get(key.db, key.key);
    if (!head || row.kind == RowKind::kTombstone) continue;
    const bool lives =
        key.subkey.empty() || (has_parts(*head) && owner_of(key).kind == head->kind &&
                               row.version > part_floor(*head, head->kind));
    if (lives) bytes += row_key.size() + value.size();
  }
  return bytes;
}

void change_some_fields(Tick& tick, uint16_t db, const std::string& key, Random& random) {
  const std::optional<RowView> old = tick.get(db, key);
  if (old && old->kind != RowKind::kHash) tick.erase(db, key);
  for (int i = 0; i < 4; ++i) {
    const std::string name = std::to_string(random.below(8));
    const std::string value(random.below(200), 'v');
    ElementChange change{
        name, random.one_in(3) ? ElementChange::What::kRemove : ElementChange::What::kPut, value};
    tick.change_elements(db, key, RowKind::kHash, {&change, 1});
  }
}

void change_something(Tick& tick, Random& random) {
  const auto db = static_cast<uint16_t>(random.below(kDatabases));
  const std::string key =
      "{" + std::to_string(random.below(2)) + "}" + std::to_string(random.below(3));
  const uint64_t what = random.below(40);
  if (what == 0) return tick.flush_db(db);
  if (what < 4) return (void)tick.erase(db, key);
  if (what < 9) return (void)tick.set_expiry(db, key, tick.now_ms() + random.below(30));
  if (what < 12) return (void)tick.drain_expired(2);
  if (what < 18)
    return tick.put(db, key, RowKind::kString, std::string(random.below(9000), 's'), 0);
  change_some_fields(tick, db, key, random);
}

void check_ledger(MergingNode& node, SizeCensus& census) {
  while (*census.advance(100)) continue;
  Keyspace& keyspace = node.keyspace();
  ASSERT_TRUE(expire_due(keyspace, node.clock().wall_ms(), 1000).ok());
  ASSERT_EQ(ledger_of(node).bytes(), bytes_of_living_rows(node));
  ASSERT_EQ(ledger_of(node).keys(false), keyspace.key_count(0) + keyspace.key_count(1));
  ASSERT_EQ(ledger_of(node).keys(true), keyspace.expiring_count(0) + keyspace.expiring_count(1));
  // Each draw leads straight to a row.
  std::set<std::string> positions;
  for (const auto& [row_key, value] : node.standing_rows()) positions.insert(row_key.substr(0, 8));
  SeededRandom random(1);
  for (const bool expiring : {false, true}) {
    for (const auto& draw :
         ledger_of(node).draw(100, expiring, SizeLedger::Slots().set(), random)) {
      std::string position;
      encode_row_position(draw.place.slot, draw.place.db, draw.place.hash, &position);
      ASSERT_TRUE(draw.is_listed && positions.contains(position));
    }
  }
}

TEST(SizeLedger, FollowsRandomWritesWhileItCountsAndOnAReplica) {
  for (uint64_t seed = 0; seed < 12; ++seed) {
    const bool replicated = seed % 2 == 0;
    SeededRandom random(seed);
    MergingNode node(1, kSoonInParts, replicated);
    MergingNode replica(100, kSoonInParts);
    SizeCensus census(node.keyspace());
    PartSweeper sweeper(node.keyspace());
    SizeCensus replicas_census(replica.keyspace());
    ledger_of(node).set_wanted(true);
    ledger_of(replica).set_wanted(true);
    for (int step = 0; step < 400; ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      const Change change = node.run([&](Tick& tick) {
        for (uint64_t i = random.below(3); i < 3; ++i) change_something(tick, random);
      });
      if (replicated) replica.merge(change);
      for (MergingNode* one : {&node, &replica}) one->clock().advance_ms(2);
      ASSERT_TRUE(!random.one_in(10) || sweeper.step().ok());
      if (step % 80 == 0) ledger_of(node).count_again();
      for (int i = 0; i < 8; ++i) ASSERT_TRUE(census.advance(1).ok());
      if (ledger_of(node).state() != SizeLedger::State::kComplete || step % 3 != 0) continue;
      ASSERT_NO_FATAL_FAILURE(check_ledger(node, census));
      ASSERT_NO_FATAL_FAILURE(check_ledger(replica, replicas_census));
    }
    check_ledger(node, census);
  }
}

void count_empty_store(SizeLedger& ledger) {
  ledger.set_wanted(true);
  while (const auto step = ledger.begin_step()) ledger.add_found(*step, {}, true);
}

TEST(SizeLedger, ValuesBeyondItsRoomShareAnAverageAndLeaveNothingBehind) {
  SizeLedger ledger(1);
  count_empty_store(ledger);
  const auto bytes_after = [&](const SizeChanges::Value& value) {
    ledger.apply({{}, {}, {value}});
    return ledger.bytes();
  };
  const auto make = [&](uint64_t id, int64_t bytes) {
    return bytes_after({.place = {}, .id = id, .counted = true, .parts = 10, .added = {10, bytes}});
  };
  const auto erase = [&](uint64_t id) {
    return bytes_after({.place = {}, .id = id, .counted_before = true, .parts_before = 10});
  };
  EXPECT_EQ(make(1, 500), 500u);
  EXPECT_EQ(make(2, 1000), 1500u);
  EXPECT_EQ(make(3, 3000), 4500u);
  EXPECT_EQ(erase(2), 2500u);
  EXPECT_EQ(erase(1), 2000u);
  EXPECT_EQ(erase(3), 0u);
}

TEST(SizeLedger, DrawsTheAllowedSlotsByTheirKeys) {
  SizeLedger ledger;
  count_empty_store(ledger);
  ledger.apply({{}, {{{0, 1}, 900, 0, 1}, {{0, 2}, 100, 50, 1}, {{0, 3}, 5000, 5000, 1}}, {}});
  SeededRandom random(1);
  const auto drawn = [&](bool expiring) {
    std::map<int, int> slots;
    for (const auto& draw : ledger.draw(10, expiring, SizeLedger::Slots().set(1).set(2), random))
      ++slots[draw.place.slot];
    return slots;
  };
  EXPECT_EQ(drawn(false), (std::map<int, int>{{1, 9}, {2, 1}}));
  EXPECT_EQ(drawn(true), (std::map<int, int>{{2, 10}}));
}

}  // namespace
}  // namespace syntropy::testing

// `syntropy repair` never harms: random pairs of histories, with flushes, purges, expiry, SWAPDB, all
// types small and large, and repairs that are interrupted. SYNTROPY_SOAK=n runs n seeds;
// --gtest_random_seed=s begins at seed s.
#include <gtest/gtest.h>

#include "storage/base/random.h"
#include "storage/row/long_string.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/list.h"
#include "storage/types/streams/stream.h"
#include "storage/types/string_reader.h"
#include "tests/support/soak.h"
#include "tests/tools/cli/repair_node.h"

namespace syntropy::testing {
namespace {

enum class Shape : uint8_t {
  kText,
  kNumber,
  kSketch,
  kHash,
  kSet,
  kSorted,
  kList,
  kStream,
  kCount
};

/// Writes at random. A key whose name begins with "kept" has one type, and no client deletes anything of it.
class RandomClient {
 public:
  RandomClient(ManualClock& clock, SeededRandom& random) : clock_(clock), random_(random) {}

  void act(RepairNode& node) {
    const uint64_t draw = random_.below(60);
    const bool is_replicated = node.keyspace().covers_dead_rows();
    db_ = random_.one_in(4) ? 1 : 0;
    if (draw == 0) return node.run([&](Tick& tick) { tick.flush_db(db_); });
    if (draw == 1 && !is_replicated) return node.run([](Tick& tick) { tick.swap_dbs(0, 1); });
    if (draw <= 3) return node.purge();
    if (draw <= 5) return clock_.advance_ms(random_.below(300));
    const bool is_kept = random_.one_in(2);
    const uint64_t number = random_.below(static_cast<uint64_t>(Shape::kCount));
    key_ = (is_kept ? "kept{a}" : "any{b}") + std::to_string(is_kept ? number : number % 3);
    node.run([&](Tick& tick) {
      if (draw <= 10) {
        tick.set_expiry(db_, key_, random_.one_in(3) ? 0 : soon());
      } else if (draw <= 15 && !is_kept) {
        tick.erase(db_, key_);
      } else {
        write(tick, is_kept || random_.one_in(6) ? static_cast<Shape>(number) : present(tick),
              is_kept);
      }
    });
  }

 private:
  uint64_t soon() { return clock_.wall_ms() + 1 + random_.below(600); }
  std::string text() { return std::to_string(random_.next()); }

  Shape present(Tick& tick) {
    const std::optional<RowView> row = tick.get(db_, key_);
    if (!row) return static_cast<Shape>(random_.below(static_cast<uint64_t>(Shape::kCount)));
    if (row->kind == RowKind::kCounter) return Shape::kNumber;
    if (row->kind == RowKind::kSketch) return Shape::kSketch;
    if (!is_collection(row->kind)) return Shape::kText;
    return static_cast<Shape>(row->kind);  // the numbers of collections agree
  }

  void write(Tick& tick, Shape shape, bool is_kept) {
    if (present(tick) != shape) tick.erase(db_, key_);
    const std::string value = text();
    const std::vector<std::string_view> values(random_.one_in(3) ? 6 : 2, value);
    switch (shape) {
      case Shape::kText:
        return write_text(tick);
      case Shape::kNumber:
        return (void)tick.increment(db_, key_, 1 + static_cast<int64_t>(random_.below(9)));
      case Shape::kSketch:
        return (void)observe_elements(tick, db_, key_, values);
      case Shape::kList:
        return (void)List(tick, db_, key_).push(ListEnd{}, values);
      case Shape::kStream: {
        Stream stream(tick, db_, key_);
        stream.add(*stream.automatic_id(stream.last_id(), clock_.wall_ms()), values);
        if (random_.one_in(3)) stream.set_group("group", stream.last_id(), 1);
        return;
      }
      case Shape::kHash:
      case Shape::kSet:
      case Shape::kSorted:
      case Shape::kCount:
        return write_elements(tick, static_cast<RowKind>(shape), is_kept);
    }
  }

  void write_text(Tick& tick) {
    if (random_.one_in(3))
      return write_range(tick, db_, key_, random_.below(3 * kPieceBytes), text());
    const size_t padding = random_.one_in(2) ? 0 : random_.below(3 * kPieceBytes);
    tick.put(db_, key_, RowKind::kString, text() + std::string(padding, 'x'), 0);
  }

  void write_elements(Tick& tick, RowKind kind, bool is_kept) {
    const std::string value =
        kind == RowKind::kHash
            ? text()
            : (kind == RowKind::kSet ? "" : encode_score(static_cast<double>(random_.below(9))));
    constexpr std::string_view kNames = "abcdefghijklmnopqrstuvwx";
    std::vector<ElementChange> changes(random_.one_in(4) ? 1 + random_.below(20) : 1);
    for (ElementChange& change : changes) {
      change = {.name = kNames.substr(random_.below(random_.one_in(2) ? 3 : kNames.size()), 1),
                .value = value};
      if (!is_kept && random_.one_in(3)) change.what = ElementChange::What::kRemove;
      if (kind != RowKind::kHash) continue;
      if (random_.one_in(5)) change.expires_at_ms = soon();
      if (changes.size() == 1 && random_.one_in(3))
        change = {.name = "count", .what = ElementChange::What::kCount, .value = {}, .delta = 1};
    }
    if (!is_kept && random_.one_in(8)) return tick.put_elements(db_, key_, kind, changes, 0);
    tick.change_elements(db_, key_, kind, changes);
  }

  ManualClock& clock_;
  SeededRandom& random_;
  uint16_t db_ = 0;
  std::string key_;
};

void expect_kept(const SeenValues& before, const SeenValues& after) {
  for (const auto& [key, value] : before) {
    if (key.find("kept") == std::string::npos) continue;
    ASSERT_TRUE(after.contains(key)) << key << " is lost";
    for (const auto& [name, text] : value.elements) {
      EXPECT_TRUE(after.at(key).elements.contains(name)) << key << " has lost " << name;
    }
  }
}

std::optional<SeenValue> value_at(const SeenValues& values, const std::string& key) {
  return values.contains(key) ? std::optional(values.at(key)) : std::nullopt;
}

uint64_t changed_keys(const SeenValues& before, const SeenValues& after) {
  SeenValues all = before;
  all.insert(after.begin(), after.end());
  return static_cast<uint64_t>(std::ranges::count_if(all, [&](const auto& entry) {
    return value_at(before, entry.first) != value_at(after, entry.first);
  }));
}

void push_and_check(RepairNode& source, RepairNode& target, ValueRepairPlan plan, int stop_after) {
  plan.push = true;
  const auto rows = source.rows();
  const SeenValues before = target.values();
  target.requests_left = stop_after;
  (void)run_repair(source, target, plan);
  target.requests_left = -1;
  const SeenValues between = target.values();
  const Result<ValueOutcome> outcome = run_repair(source, target, plan);
  ASSERT_TRUE(outcome.ok()) << outcome.status().message();
  const SeenValues after = target.values();
  EXPECT_TRUE(source.rows() == rows) << "the source was changed";
  expect_kept(before, after);
  expect_kept(source.values(), after);
  EXPECT_GE(outcome->repair.mended(), changed_keys(between, after));
  for (const auto& [key, value] : between) {
    if (plan.max_elements != ValueRepairPlan().max_elements) break;
    EXPECT_TRUE(value == value_at(before, key) || value == value_at(after, key))
        << key << " was neither old nor new";
  }
  EXPECT_EQ(run_repair(source, target, plan)->repair.mended(), 0u) << "in the second run";
}

void merge_and_check(RepairNode& a, RepairNode& b, ValueRepairPlan plan, int stop_after) {
  plan.push = plan.pull = true;
  const SeenValues at_a = a.values();
  const SeenValues at_b = b.values();
  a.requests_left = stop_after;
  (void)run_repair(a, b, plan);
  a.requests_left = -1;
  const Result<ValueOutcome> outcome = run_repair(a, b, plan);
  ASSERT_TRUE(outcome.ok()) << outcome.status().message();
  const SeenValues after = a.values();
  const SeenValues other = b.values();
  for (const auto& [key, value] : after) EXPECT_EQ(value, value_at(other, key)) << key;
  EXPECT_EQ(after.size(), other.size());
  expect_kept(at_a, after);
  expect_kept(at_b, after);
  EXPECT_EQ(run_repair(a, b, plan)->total(), 0u) << "in the second run";
}

TEST(RepairProperty, NeverHarmsWhateverTheHistories) {
  const auto first = static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  for (uint64_t seed = first; seed < first + soak_rounds(quick_share(40)) && !HasFailure();
       ++seed) {
    SeededRandom random(seed);
    ManualClock clock;
    RepairNode a(clock, 100, (seed & 1) != 0);
    RepairNode b(clock, 200, (seed & 2) != 0);
    RandomClient client(clock, random);
    for (int round = 0; round < 8 && !HasFailure(); ++round) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", round " + std::to_string(round));
      for (uint64_t n = random.below(60); n != 0; --n) client.act(random.one_in(2) ? a : b);
      ValueRepairPlan plan;
      plan.slots = SlotRanges{{slot_of("a"), slot_of("a")}, {slot_of("b"), slot_of("b")}};
      if (random.one_in(4)) plan.max_elements = 3;
      const auto stop_after = static_cast<int>(random.below(8));
      const bool is_reversed = random.one_in(2);
      (random.one_in(2) ? push_and_check : merge_and_check)(is_reversed ? b : a,
                                                            is_reversed ? a : b, plan, stop_after);
    }
  }
}

}  // namespace
}  // namespace syntropy::testing

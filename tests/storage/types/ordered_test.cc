// Lists, sorted sets and HyperLogLogs: against models on one node, and what two nodes make of them.
#include <gmock/gmock.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "storage/keyspace/memo/row_memo.h"
#include "storage/merge/purge_scan.h"
#include "storage/merge/row_purger.h"
#include "storage/row/joinable.h"
#include "storage/types/cardinality.h"
#include "storage/types/geo.h"
#include "storage/types/hash.h"
#include "storage/types/list.h"
#include "storage/types/row_order.h"
#include "storage/types/sorted_set.h"
#include "tests/storage/merge/merging_node.h"
#include "tests/support/linked_in_memory.h"

namespace syntropy::testing::ordered {
namespace {

using ::testing::ElementsAre;
using Texts = std::vector<std::string>;

// An index, and the keys that it should have.
class IndexModel {
 public:
  // Long keys make deep trees.
  IndexModel(Tick& tick, uint64_t seed)
      : tick_(tick),
        random_(seed),
        padding_(seed % 3 * 400, 'p'),
        owner_{0, "k", seed % 2 == 0 ? RowKind::kList : RowKind::kSortedSet},
        index_(tick.store().rows(), owner_, "k", summary_) {}

  void step(bool grows) {
    if (random_.one_in(10)) {
      ASSERT_NO_FATAL_FAILURE(change_several(grows != random_.one_in(4)));
    } else if (keys_.empty() || random_.one_in(4) != grows) {
      const std::string key = padding_ + std::to_string(random_.below(5000));
      ASSERT_EQ(index_.put(key, "v"), keys_.insert(key).second);
    } else {
      const std::string key = *at(random_.one_in(2) ? 0 : random_.below(keys_.size()));
      ASSERT_TRUE(index_.remove(key));
      ASSERT_FALSE(index_.remove(key));
      keys_.erase(key);
    }
    index_.trim(0);
    ASSERT_EQ(summary_.nodes == 0, keys_.empty());
    if (!keys_.empty() && random_.one_in(20)) compare();
  }

  // Some steps, which may be rolled back, as may those within them.
  void try_steps(bool grows, int depth) {
    const Tick::Savepoint savepoint = tick_.savepoint();
    const auto before = std::pair(summary_, keys_);
    for (uint64_t left = random_.below(8); left > 0; --left) {
      ASSERT_NO_FATAL_FAILURE(depth > 0 && random_.one_in(3) ? try_steps(grows, depth - 1)
                                                             : step(grows));
    }
    if (!random_.one_in(3)) return;
    tick_.rollback_to(savepoint);
    std::tie(summary_, keys_) = before;
    if (!keys_.empty()) compare();
  }

 private:
  std::set<std::string>::const_iterator at(uint64_t rank) const {
    return std::next(keys_.begin(), static_cast<ptrdiff_t>(rank));
  }

  // Mostly neighbours, with gaps, repeats and steps back among them.
  void change_several(bool puts) {
    Texts keys;
    if (puts || keys_.empty()) {
      uint64_t number = 100 + random_.below(5000);
      for (uint64_t left = random_.below(60); left > 0; --left) {
        number = random_.one_in(8) ? number + random_.below(5) - 2 : number + 1;
        keys.push_back(padding_ + std::to_string(number));
      }
    } else {
      const RankRange ranks =
          RankRange{0, keys_.size()}.part(random_.below(keys_.size()), random_.below(60));
      for (auto key = at(ranks.from), end = at(ranks.to); key != end; ++key) {
        if (!random_.one_in(16)) keys.push_back(*key);
        if (random_.one_in(16)) keys.push_back(random_.one_in(2) ? *key : *key + "absent");
      }
    }
    std::vector<OrderNode::Entry> entries;
    size_t changed = 0;
    for (const std::string& key : keys) {
      entries.push_back({key, "v"});
      changed += puts ? keys_.insert(key).second : keys_.erase(key);
    }
    ASSERT_EQ(puts ? index_.put(entries) : index_.remove(entries), changed);
  }

  void compare() {
    const RankRange ranks =
        RankRange{0, keys_.size()}.part(random_.below(keys_.size()), random_.below(200));
    ASSERT_EQ(index_.rank(*at(ranks.from)), ranks.from);
    const bool backwards = random_.one_in(2);
    Texts seen;
    index_.walk(ranks.from, ranks.to, backwards,
                [&](const OrderNode& leaf, size_t from, size_t to) {
                  while (from < to) seen.emplace_back(leaf.key(backwards ? --to : from++));
                  return true;
                });
    if (backwards) std::reverse(seen.begin(), seen.end());
    ASSERT_TRUE(seen == Texts(at(ranks.from), at(ranks.to)));
  }

  Tick& tick_;
  SeededRandom random_;
  const std::string padding_;
  const PartOwner owner_;
  PartSummary summary_;
  OrderIndex index_;
  std::set<std::string> keys_;
};

TEST(OrderIndex, IsASetWithRanksWhileItGrowsAndShrinks) {
  const uint64_t seeds = std::getenv("SYNTROPY_SOAK") != nullptr ? 300 : 6;
  for (uint64_t seed = 0; seed < seeds; ++seed) {
    MergingNode(1).run([&](Tick& tick) {
      IndexModel model(tick, seed);
      for (int i = 0; i < 10'000; ++i) ASSERT_NO_FATAL_FAILURE(model.step(i < 5000)) << seed;
    });
  }
}

TEST(OrderIndex, ARollbackRestoresTheCountsThatWereChangedInPlace) {
  for (uint64_t seed = 0; seed < 6; ++seed) {
    MergingNode(1).run([&](Tick& tick) {
      IndexModel model(tick, seed);
      for (int i = 0; i < 120; ++i) {
        ASSERT_NO_FATAL_FAILURE(model.try_steps(i < 80, 2)) << seed;
        if (i % 2 == 0) tick.release_savepoints();
      }
    });
  }
}

Texts texts_of(MergingNode& node, RowKind kind = RowKind::kList) {
  Texts texts;
  node.run([&](Tick& tick) {
    const OrderedReader reader(tick, 0, "k", kind);
    for (const auto& [name, value] : reader.copy(reader.all()))
      texts.push_back(kind == RowKind::kList ? value : name);
  });
  return texts;
}

TEST(List, PlacesStayShortWhereverElementsAreInserted) {
  MergingNode node(1);
  Texts model;
  node.run([&](Tick& tick) {
    for (size_t i = 0; i < 600; ++i) {
      const size_t rank = i < 400 ? i / 2 : 7;
      List(tick, 0, "k")
          .insert(rank,
                  *model.insert(model.begin() + static_cast<ptrdiff_t>(rank), std::to_string(i)));
    }
    for (const std::string& place : List(tick, 0, "k").names({0, 600}))
      ASSERT_LT(place.size(), 1000u);
  });
  EXPECT_EQ(texts_of(node), model);
  node.check_derived();
}

TEST(List, ACommandThatMissesRowsIsRolledBackWhole) {
  MergingNode node(1, {.elements = 32}, /*is_site=*/false);
  node.engine().set_cold(true);
  SeededRandom random(1);
  Texts model;
  for (int i = 0; i < 600; ++i) {
    node.keyspace().set_row_cache_bytes(0);
    node.keyspace().set_row_cache_bytes(size_t{64} << 20);
    const std::string value = std::to_string(i) + std::string(random.below(400), 'v');
    const auto rank = static_cast<ptrdiff_t>(random.below(model.size() + 1));
    const bool pops = model.size() > random.below(600);
    Tick tick(node.keyspace());
    int tries = 0;  // an absent row is missed every time
    do {
      ASSERT_TRUE(node.keyspace().fetch(tick.misses()).ok());
      tick.begin_command(node.clock().wall_ms(), ++tries < 9 ? ReadTier::kMemory : ReadTier::kDisk);
      tick.begin_write();
      List list(tick, 0, "k");
      pops ? void(list.pop(1, false)) : list.insert(std::min<uint64_t>(rank, list.size()), value);
      ASSERT_TRUE(tick.error().ok()) << tick.error().message();
      if (!tick.misses().empty()) tick.rollback_command();
      ASSERT_TRUE(tick.commit().ok());
    } while (!tick.misses().empty());
    pops ? model.erase(model.begin()) : model.insert(model.begin() + rank, value);
  }
  EXPECT_EQ(texts_of(node), model);
  node.check_derived();
}

using OrderKeys = std::vector<std::pair<std::string, std::string>>;  // score, if any, and name

// A row with tombstones and equal scores. Adds its living elements to `keys`, sorted.
std::string random_ordered_row(RowKind kind, Random& random, OrderKeys* keys) {
  std::set<std::string> names;
  // The longer rows have an index, and the longest ones are sorted by their first read.
  for (uint64_t left = random.below(random.one_in(2) ? 60 : 600); left > 0; --left)
    names.insert(std::to_string(random.below(400)));
  const bool has_dead = random.one_in(2);
  CollectionBuilder builder;
  for (const std::string& name : names) {
    const std::string score = encode_score(static_cast<double>(random.below(20)) - 10);
    const bool is_dead = has_dead && random.one_in(5);
    const std::string payload = has_scores(kind) ? score : name + "!";
    const RowView element = is_dead ? RowView{RowKind::kTombstone, {1, 1}, 0, {}}
                                    : RowView{RowKind::kString, {1, 1}, 0, payload};
    std::string value;
    encode_row(element, &value);
    builder.add(name, value, element);
    if (!is_dead) keys->emplace_back(has_scores(kind) ? score : "", name);
  }
  std::sort(keys->begin(), keys->end());
  std::string row;
  builder.finish(kind, {1, 1}, {}, &row);
  return row;
}

TEST(RowOrder, GivesWhatASortOfTheWholeRowGives) {
  SeededRandom random(1);
  int ranked = 0;
  for (int round = 0; round < 600; ++round) {
    const RowKind kind = round % 3 == 0 ? RowKind::kList : RowKind::kSortedSet;
    OrderKeys keys;
    const std::string row = random_ordered_row(kind, random, &keys);
    const RowRef block = RowBlock::make(1, "key", row, memo_room_of(*decode_row(row)));
    const CollectionView view = *parse_collection(*decode_row(block->value()));
    const RowOrder order(*decode_row(block->value()), random.one_in(4) ? nullptr : block.get());
    ASSERT_EQ(order.size(), keys.size());
    for (int read = 0; read < 8; ++read) {
      const RankRange ranks = RankRange{0, keys.size()}.part(
          random.below(random.one_in(2) ? 3 : keys.size() + 1), random.below(20), random.one_in(2));
      const bool backwards = random.one_in(2);
      OrderKeys seen;
      order.walk(ranks.from, ranks.to, backwards,
                 [&](std::string_view name, std::string_view value) {
                   EXPECT_EQ(order.find(name), value);
                   seen.emplace_back(has_scores(kind) ? value : "", name);
                   return true;
                 });
      if (backwards) std::reverse(seen.begin(), seen.end());
      ASSERT_EQ(seen, OrderKeys(keys.begin() + static_cast<ptrdiff_t>(ranks.from),
                                keys.begin() + static_cast<ptrdiff_t>(ranks.to)));
      if (!seen.empty()) {
        ASSERT_EQ(order.rank(seen.front().first + seen.front().second), ranks.from);
      }
      const OrderKeys::value_type key(
          has_scores(kind) ? encode_score(static_cast<double>(random.below(20)) - 10) : "",
          std::to_string(random.below(400)));
      ASSERT_EQ(order.rank(key.first + key.second),
                static_cast<uint64_t>(std::ranges::lower_bound(keys, key) - keys.begin()));
      ASSERT_EQ(order.find(key.second).has_value(),
                std::ranges::count(keys, key.second, &OrderKeys::value_type::second) != 0);
    }
    ranked += block->memo().size() > ElementIndex::bytes_for(view.count);
  }
  EXPECT_GT(ranked, 30);
}

TEST(List, StaysOneRowForLongerInAStandaloneStore) {
  for (const bool replicated : {false, true}) {
    MergingNode node(1, {}, replicated);
    const std::string value(100, 'v');
    const auto push = [&](size_t count) {
      const std::vector<std::string_view> values(count, value);
      node.run([&](Tick& tick) { List(tick, 0, "k").push(ListEnd::kRight, values); });
    };
    push(50);
    EXPECT_EQ(node.rows().size(), 1U);
    push(50);
    EXPECT_EQ(node.rows().size(), replicated ? 101U : 1U);
    push(400);
    EXPECT_EQ(node.rows().size(), 501U);
    node.check_derived();
  }
}

// About 1,200 registers, in runs of equal values with short gaps between them.
HyperLogLog crowded_registers(Random& random) {
  std::string sparse = HyperLogLog().encode().substr(0, 16);
  size_t index = 0;
  while (index < 1400) {
    const size_t more = random.one_in(2) ? 3 : random.below(4);
    const bool is_gap = random.one_in(7);
    sparse.push_back(static_cast<char>(is_gap ? more : 0x80 | random.below(2) << 2 | more));
    index += more + 1;
  }
  put_fixed16_be(&sparse, static_cast<uint16_t>(0x4000 | (HyperLogLog::kRegisters - index - 1)));
  HyperLogLog registers;
  EXPECT_TRUE(registers.unite(sparse).ok());
  return registers;
}

TEST(HyperLogLog, AddingToTheEncodedFormGivesTheBytesOfThePlainWay) {
  SeededRandom random(1);
  for (int round = 0; round < 8; ++round) {
    HyperLogLog registers = round == 0 ? HyperLogLog() : crowded_registers(random);
    std::string encoded = registers.encode();
    for (int dense_steps = 0; dense_steps < 20; dense_steps += HyperLogLog::is_dense(encoded)) {
      const std::string element = std::to_string(random.next());
      const bool changes = registers.add(element);
      ASSERT_EQ(HyperLogLog::would_change(encoded, element), changes);
      ASSERT_EQ(HyperLogLog::add_to(&encoded, element), changes);
      ASSERT_TRUE(encoded == registers.encode()) << round;
      if (!random.one_in(20)) continue;
      ASSERT_EQ(HyperLogLog::estimate_of(encoded), registers.estimate());
      ASSERT_EQ(HyperLogLog::estimate_of(encoded), registers.estimate());
      ASSERT_TRUE(kHyperLogLogRules.check(encoded).ok());
    }
  }
}

TEST(HyperLogLog, JoinHasTheHigherOfEachRegister) {
  SeededRandom random(1);
  for (int round = 0; round < 150; ++round) {
    HyperLogLog left;
    for (uint64_t i = random.below(3000); i > 0; --i) left.add(std::to_string(random.next()));
    HyperLogLog right = left;
    HyperLogLog both = left;
    constexpr uint64_t kMaxAdded[] = {10, 1500, 30'000};
    for (uint64_t i = random.below(kMaxAdded[round % 3]); i > 0; --i) {
      const std::string element = std::to_string(random.next());
      (random.one_in(2) ? left : right).add(element);
      both.add(element);
    }
    ASSERT_TRUE(kHyperLogLogRules.join(left.encode(), right.encode()) == both.encode());
  }
}

TEST(HyperLogLog, OnlyTheCanonicalCodesOfASparseOneAreSound) {
  const std::string header = HyperLogLog().encode().substr(0, 16);
  const auto is_canonical = [](const std::string& state) {
    HyperLogLog registers;
    return registers.unite(state).ok() && registers.encode() == state;
  };
  // Each code with the number of its registers. A long run of zeros fills up the rest.
  const std::pair<std::string, size_t> codes[] = {{{'\x00'}, 1},    {"\x3F", 64}, {"\x40\x3F", 64},
                                                  {"\x40\x40", 65}, {"\x80", 1},  {"\x83", 4},
                                                  {"\x87", 4},      {"\x84", 1},  {"\x40", 0}};
  SeededRandom random(1);
  int sound = 0;
  for (int round = 0; round < 2000; ++round) {
    std::string state = header;
    size_t rest = HyperLogLog::kRegisters - (random.one_in(10) ? 0 : 1);
    for (uint64_t i = random.below(5); i > 0; --i) {
      const auto& [code, registers] = codes[random.below(std::size(codes))];
      state += code;
      rest -= registers;
    }
    state.insert(random.one_in(2) ? header.size() : state.size(),
                 {static_cast<char>(0x40 | rest >> 8), static_cast<char>(rest)});
    ASSERT_EQ(kHyperLogLogRules.check(state).ok(), is_canonical(state)) << round;
    sound += is_canonical(state);
  }
  EXPECT_GT(sound, 200);
}

TEST(HyperLogLog, TheNumberOfUsedRegistersDecidesTheEncoding) {
  std::string dense = HyperLogLog().encode().substr(0, 16) + std::string(12'288, '\0');
  dense[4] = 0;
  // Each step sets one more register, from the last one back.
  for (size_t used = 1; used <= 1501; ++used) {
    const size_t bit = 6 * (HyperLogLog::kRegisters - used) + used % 5;
    dense[16 + bit / 8] = static_cast<char>(dense[16 + bit / 8] | 1 << bit % 8);
    if (used < 1500) continue;
    EXPECT_EQ(kHyperLogLogRules.check(dense).ok(), used > 1500);
    // Runs of four registers, of the values 1 and 2 by turns, and then zeros.
    std::string sparse = HyperLogLog().encode().substr(0, 16);
    for (size_t i = 0; i < 1500; i += 4) sparse += i % 8 == 0 ? '\x83' : '\x87';
    if (used > 1500) sparse += '\x88';
    const size_t rest = HyperLogLog::kRegisters - used - 1;
    sparse += {static_cast<char>(0x40 | rest >> 8), static_cast<char>(rest)};
    EXPECT_EQ(kHyperLogLogRules.check(sparse).ok(), used == 1500);
  }
}

TEST(HyperLogLog, AStoredOneHasTheRegistersOfAllItsElements) {
  MergingNode node(1);
  SeededRandom random(1);
  HyperLogLog model;
  for (int step = 0; step < 200; ++step) {
    Texts elements(random.one_in(3) ? 1 + random.below(150) : 1 + random.below(3));
    bool changes = false;
    for (std::string& element : elements) {
      element = std::to_string(random.below(4000));
      changes |= model.add(element);
    }
    const Change change = node.run([&](Tick& tick) {
      const std::vector<std::string_view> views(elements.begin(), elements.end());
      ASSERT_EQ(*observe_elements(tick, 0, "k", views), changes);
      ASSERT_EQ(*estimate_elements(tick, 0, "k"), model.estimate());
    });
    ASSERT_EQ(change.rows.size(), changes ? 1U : 0U);
    for (const auto& [key, row] : change.rows) {
      const Joinable sketch = *parse_joinable(*decode_row(row));
      ASSERT_TRUE(sketch.state == model.encode());
      ASSERT_EQ(sketch.changed.stamp, node.keyspace().latest_stamp());
    }
  }
  EXPECT_TRUE(HyperLogLog::is_dense(model.encode()));
}

TEST(Geo, AnAreaIsCoveredAtThePolesAndTheDateLine) {
  EXPECT_EQ(geo_score({13.361389, 38.115556}), 3479099956230698);
  SeededRandom random(1);
  const auto any = [&] {
    return GeoPoint{static_cast<double>(random.below(73)) * 5 - 180,
                    static_cast<double>(random.below(35)) * 5 - 85};
  };
  for (int i = 0; i < 20'000; ++i) {
    const double score = geo_score(any());
    const GeoPoint center = any();
    const double reach = geo_distance(center, geo_point(score));
    const GeoArea area{center, i % 2 == 0, reach, reach};
    const auto has = [&](auto range) { return range.first <= score && score < range.second; };
    if (!area.distance_to(geo_point(score))) continue;
    ASSERT_EQ(std::ranges::count_if(area.cover(), has), 1) << i;
  }
}

// The parameter: from how many elements on the first node spreads a collection.
class TwoSides : public ::testing::TestWithParam<size_t> {
 protected:
  void later(MergingNode& node, const std::function<void(Tick&)>& body) {
    a_.clock().advance_ms(10);
    b_.clock().advance_ms(10);
    node.run(body);
  }
  void push(MergingNode& node, std::string_view value, ListEnd end = ListEnd::kRight) {
    later(node, [&](Tick& tick) { List(tick, 0, "k").push(end, {&value, 1}); });
  }
  void add(MergingNode& node, ScoredMember member) {
    later(node, [&](Tick& tick) { SortedSet(tick, 0, "k").add({&member, 1}, {}); });
  }
  void observe(MergingNode& node, std::string_view element) {
    later(node, [&](Tick& tick) {
      ASSERT_TRUE(observe_elements(tick, 0, "k", {&element, 1}).ok());
    });
  }
  uint64_t estimate() {
    HyperLogLog registers;
    a_.run([&](Tick& tick) { ASSERT_TRUE(read_registers(tick, 0, "k", &registers).ok()); });
    return registers.estimate();
  }
  void purge(HlcStamp watermark) {
    const auto dead = scan_purgeable(a_.keyspace(), 0, kSlotCount - 1, watermark, {}, UINT64_MAX);
    ASSERT_TRUE(purge_rows(a_.keyspace(), watermark, dead->rows).ok());
  }
  // Only sites keep tombstones of elements.
  void link(HlcStamp watermark = 0) {
    link_in_memory(a_.keyspace(), watermark);
    link_in_memory(b_.keyspace(), watermark);
  }
  void heal() {
    const Change of_a{a_.rows(), {}};
    a_.merge({b_.rows(), {}});
    b_.merge(of_a);
    EXPECT_TRUE(a_.rows() == b_.rows());
    a_.check_derived();
    b_.check_derived();
  }

  MergingNode a_{1000, {.elements = GetParam()}};
  MergingNode b_{2000};
};
INSTANTIATE_TEST_SUITE_P(Spread, TwoSides, ::testing::Values(0, 3, 100));

TEST_P(TwoSides, AListHasAllPushesByTimeAndNothingThatWasPopped) {
  link();
  for (const char* value : {"x", "1", "y"}) push(a_, value);
  heal();
  later(a_, [](Tick& tick) { List(tick, 0, "k").pop(1, false); });
  later(b_, [](Tick& tick) { List(tick, 0, "k").pop(1, true); });
  push(a_, "2");
  push(b_, "3");
  push(a_, "4");
  push(b_, "0", ListEnd::kLeft);
  push(a_, "-1", ListEnd::kLeft);
  heal();
  EXPECT_THAT(texts_of(b_), ElementsAre("-1", "0", "1", "2", "3", "4"));
}

TEST_P(TwoSides, ADeletionTakesOnlyOlderElements) {
  for (int i = 0; i < 50; ++i) push(a_, "old");
  later(b_, [](Tick& tick) {
    tick.put(0, "k", RowKind::kString, "", 0);
    tick.erase(0, "k");
  });
  push(a_, "new");
  heal();
  EXPECT_THAT(texts_of(a_), ElementsAre("new"));
}

TEST_P(TwoSides, EachMemberHasItsNewestScore) {
  add(a_, {9, "x"});
  add(b_, {0, "z"});
  add(b_, {1, "x"});
  add(a_, {3, "z"});
  add(a_, {2, "y"});
  add(a_, {-1, "w"});
  heal();
  EXPECT_THAT(texts_of(a_, RowKind::kSortedSet), ElementsAre("w", "x", "y", "z"));
}

TEST_P(TwoSides, HyperLogLogsUniteUntilOneIsDeleted) {
  observe(a_, "1");
  observe(b_, "2");
  later(a_, [](Tick& tick) { tick.set_expiry(0, "k", tick.now_ms() + 9000); });
  observe(b_, "3");
  heal();
  EXPECT_EQ(estimate(), 3u);
  b_.run([](Tick& tick) { EXPECT_NE(tick.get(0, "k")->expires_at_ms, 0u); });
  later(b_, [](Tick& tick) { tick.erase(0, "k"); });
  observe(b_, "4");
  heal();
  EXPECT_EQ(estimate(), 1u);
}

TEST_P(TwoSides, ATombstoneWhosePurgeWasMissedKillsNoNewCounter) {
  later(a_, [](Tick& tick) {
    tick.put(0, "k", RowKind::kString, "", 0);
    tick.erase(0, "k");
  });
  heal();
  purge(a_.keyspace().freeze({}).clock);
  later(a_, [](Tick& tick) { EXPECT_EQ(*increment_field(tick, 0, "k", "n", 5), 5); });
  heal();
  later(b_, [](Tick& tick) { EXPECT_EQ(*increment_field(tick, 0, "k", "n", 1), 6); });
}

TEST_P(TwoSides, ADeadPartStaysUntilAllKnowOfTheSpreading) {
  link();
  for (const char* value : {"x", "y"}) push(b_, value);
  later(b_, [](Tick& tick) { List(tick, 0, "k").pop(1, false); });
  heal();
  const HlcStamp proved = a_.keyspace().freeze({}).clock;
  for (int i = 0; i < 40; ++i) push(a_, "z");
  link(proved);
  purge(proved);
  heal();
}

}  // namespace
}  // namespace syntropy::testing::ordered

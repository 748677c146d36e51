// Hashes and sets that several stores change apart, held against what people expect of their merge: of each
// element the newest value counts, and what was deleted with its key is gone; increments add up. Clocks
// are apart, states come in any order, and old ones come again when their deletions have been purged.
// Only linked sites record the removal of single elements, and tests/sites has the model of that.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/row/counter.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/set.h"
#include "tests/storage/merge/merging_node.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

using testing::Change;
using testing::MergingNode;
using What = ElementChange::What;

constexpr uint16_t kDb = 0;
constexpr std::string_view kCounted = "counted";  // a hash whose field "n" is only incremented

// What was done to a key, by version: nothing that a node knows of the others' changes.
struct Deed {
  RowKind kind;         // kTombstone: the key was deleted
  std::string element;  // empty: the whole key
  std::string value;
};
using Deeds = std::map<Version, Deed>;
using Contents = std::map<std::string, std::string>;

/// The elements that the deeds leave.
Contents expected(const Deeds& deeds) {
  Contents contents;
  if (deeds.empty()) return contents;
  const RowKind kind = deeds.rbegin()->second.kind;
  for (const auto& [version, deed] : deeds) {
    if (deed.kind != kind) {
      contents.clear();  // whoever made the newest one a collection of its kind deleted this first
    } else if (kind != RowKind::kTombstone) {
      contents[deed.element] = deed.value;
    }
  }
  return contents;
}

class ModelRun {
 public:
  explicit ModelRun(uint64_t seed) : random_(seed) {
    for (const WriterId writer : {1000, 2000, 3000}) {
      // In half of the runs collections are spread, on each node at another size.
      PartLimits limits;
      if (seed % 2 == 0) limits.elements = random_.below(5);
      nodes_.push_back(std::make_unique<MergingNode>(writer, limits));
      nodes_.back()->clock().advance_ms(random_.one_in(4) ? 3'600'000 : random_.below(3000));
    }
  }

  void step() {
    MergingNode& node = *nodes_[random_.below(nodes_.size())];
    node.clock().advance_ms(random_.below(20));
    if (random_.one_in(3) && !changes_.empty()) {
      // Heads and parts may come without each other.
      Change some = changes_[random_.below(changes_.size())];
      std::erase_if(some.rows, [&](const auto&) { return random_.one_in(5); });
      node.merge(some);
    } else {
      write(node);
    }
  }

  /// Everybody gets everything.
  void meet() {
    for (const auto& node : nodes_) {
      for (size_t i = changes_.size(); i-- > 0;) node->merge(changes_[i]);
    }
    for (const auto& node : nodes_) check(*node);
    // Which of them have spread a collection may depend on the order. Comparing settles it.
    for (const auto& node : nodes_) nodes_[0]->merge({node->rows(), {}});
    for (const auto& node : nodes_) node->merge({nodes_[0]->rows(), {}});
    for (const auto& node : nodes_) {
      check(*node);
      EXPECT_TRUE(node->rows() == nodes_[0]->rows());
    }
  }

  /// What died until now may be forgotten: all have it.
  void settle() {
    HlcStamp newest = 0;
    for (const auto& node : nodes_) newest = std::max(newest, node->keyspace().latest_stamp());
    for (const auto& node : nodes_) {
      node->run([&](Tick& tick) { RowPurger(tick).raise_purge_watermark(newest); });
    }
  }

 private:
  void write(MergingNode& node) {
    if (random_.one_in(8)) {
      add(node.run(
          [](Tick& tick) { EXPECT_TRUE(increment_field(tick, kDb, kCounted, "n", 1).ok()); }));
      ++counted_;
      return;
    }
    const std::string key = "key" + std::to_string(random_.below(3));
    Deed deed;
    const Change change = node.run([&](Tick& tick) {
      const std::optional<RowView> row = tick.get(kDb, key);
      deed.kind = row ? row->kind : random_.one_in(2) ? RowKind::kHash : RowKind::kSet;
      if (random_.one_in(12)) {
        deed.kind = RowKind::kTombstone;
        tick.erase(kDb, key);
        return;
      }
      deed.element = std::string(1, static_cast<char>('a' + random_.below(5)));
      if (deed.kind == RowKind::kHash) deed.value = std::to_string(random_.below(100));
      ElementChange element;
      element.name = deed.element;
      element.value = deed.value;
      element.what = deed.kind == RowKind::kHash ? What::kPut : What::kAdd;
      tick.change_elements(kDb, key, deed.kind, {&element, 1});
    });
    const auto row = change.rows.find(testing::row_key(kDb, key));
    if (row == change.rows.end()) return;
    deeds_[key][decode_row(row->second)->version] = deed;
    add(change);
  }

  void add(const Change& change) { changes_.push_back(change); }

  void check(MergingNode& node) {
    node.check_derived();
    Tick tick(node.keyspace());
    tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
    for (const auto& [key, deeds] : deeds_) {
      Contents contents;
      DigitsBuffer digits;
      if (const std::optional<RowView> row = tick.get(kDb, key)) {
        CollectionReader(tick, kDb, key, row->kind)
            .for_each([&](std::string_view name, const RowView& element) {
              contents.emplace(name, string_value(element, &digits));
            });
      }
      EXPECT_EQ(contents, expected(deeds)) << key;
    }
    if (counted_ == 0) return;
    const std::optional<RowView> sum =
        CollectionReader(tick, kDb, kCounted, RowKind::kHash).find("n");
    ASSERT_TRUE(sum.has_value());
    EXPECT_EQ(*counter_value(*sum), counted_) << "increments were lost";
  }

  SeededRandom random_;
  std::vector<std::unique_ptr<MergingNode>> nodes_;
  std::vector<Change> changes_;
  std::map<std::string, Deeds> deeds_;
  int64_t counted_ = 0;
};

TEST(CollectionModel, TheNewestChangeOfEachElementCounts) {
  const uint64_t seeds = std::getenv("SYNTROPY_SOAK") != nullptr ? 5000 : testing::quick_share(300);
  for (uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ModelRun run(seed);
    for (int round = 0; round < 3 && !::testing::Test::HasFailure(); ++round) {
      for (int step = 0; step < 40; ++step) run.step();
      run.meet();
      run.settle();
    }
  }
}

}  // namespace
}  // namespace syntropy

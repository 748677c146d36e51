// What becomes of writes that a hub has lost, and that only a reading edge has got: in virtual time.
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "storage/types/hash.h"
#include "tests/sites/lone_store.h"
#include "tests/sites/row_text.h"
#include "tests/sites/site_operator.h"

namespace syntropy::testing {
namespace {

// The founder is the hub, and has one core peer. Each site is one node.
class EdgeSurplusTest : public ::testing::Test {
 protected:
  using Write = std::function<void(Tick&)>;
  static constexpr TimeMs kSettleMs = 3000;

  void SetUp() override {
    spdlog::set_level(spdlog::level::off);
    // In the world of each third seed, a small hash is one row.
    for (uint64_t seed = 3; !world_ || !has_wanted_shape(); seed += 3)
      world_ = std::make_unique<SiteWorld>(SiteSimulationOptions{.seed = seed});
    edge().site().scope = KeyScope{{"{p}"}, {}};
    operator_ = std::make_unique<SiteOperator>(*world_);
    operator_->start_sites();
    operator_->found(hub().site());
    for (LinkedNode* const node : {&peer(), &edge()}) {
      pass(kSettleMs);
      operator_->link(node->site());
    }
    pass(kSettleMs);
  }
  void TearDown() override {
    EXPECT_EQ(world_->violation(), "");
    for (const auto& node : world_->nodes()) node->sim().kill();
  }

  bool has_wanted_shape() {
    return world_->nodes().size() == 3 && edge().site().hub == &hub().site() &&
           hub().site().settings.is_standalone && peer().site().hub == nullptr;
  }
  LinkedNode& hub() { return *world_->nodes()[0]; }
  LinkedNode& peer() { return *world_->nodes()[1]; }
  LinkedNode& edge() { return *world_->nodes()[2]; }
  void pass(TimeMs ms) { world_->network().run_until(world_->now() + ms); }

  static Write put_field(std::string key, std::string name, std::string value = "v") {
    return [=](Tick& tick) {
      const std::string_view pair[] = {name, value};
      set_fields(tick, 0, key, pair);
    };
  }
  static void run_at(LinkedNode& node, const Write& write) {
    EXPECT_TRUE(node.sim().write(node.store().home().slots().generation, write).ok());
  }
  static std::vector<SiteRow> rows_at(LinkedNode& node) {
    std::vector<SiteRow> rows;
    const auto at = node.sim().engine().iterate({}, kRowKeysEnd, nullptr);
    for (at->seek({}); at->valid(); at->next()) {
      if (database_of_row(at->key()) == 0)
        rows.push_back({std::string(at->key()), std::string(at->value())});
    }
    return rows;
  }
  static std::string shown_at(LinkedNode& node) {
    std::string text;
    for (const SiteRow& row : rows_at(node)) text += shown_row(row.key, row.value) + "\n";
    return text;
  }
  size_t rows_set_aside() {
    size_t rows = 0;
    run_at(edge(), [&rows](Tick& tick) {
      const Result<std::vector<SetAsideSummary>> entries = list_set_aside(tick);
      for (const SetAsideSummary& entry : *entries) rows += entry.rows;
    });
    return rows;
  }
  static void merge_at(LinkedNode& node, const std::vector<SiteRow>& rows) {
    run_at(node, [&rows](Tick& tick) {
      SiteMerger merger(tick, /*received=*/0);
      for (const SiteRow& row : rows) EXPECT_TRUE(merger.merge(row).ok());
    });
  }

  /// A copy of the hub makes the write, and sends it to the edge alone. The hub then starts without it.
  /// Returns the rows of that copy.
  std::vector<SiteRow> lose(const Write& write, size_t max_row_elements = 100) {
    pass(kSettleMs);
    LinkedStore lost_disk(hub().sim().clock(), /*writer=*/99, max_row_elements);
    EXPECT_TRUE(lost_disk.merge(rows_at(hub())).ok());
    lost_disk.run(write);
    hub().sim().kill();
    merge_at(edge(), lost_disk.rows());
    hub().sim().start();
    EXPECT_NE(shown_at(edge()), shown_at(hub()));
    return lost_disk.rows();
  }
  void expect_undone() {
    const std::string before = shown_at(hub());
    pass(2 * kSettleMs);
    EXPECT_EQ(shown_at(hub()), before) << "the edge may not write these keys";
    EXPECT_EQ(shown_at(edge()), before);
  }

  std::unique_ptr<SiteWorld> world_;
  std::unique_ptr<SiteOperator> operator_;
};

TEST_F(EdgeSurplusTest, ALostFieldAndALostKeyAreSetAside) {
  run_at(hub(), put_field("{p}hash", "kept"));
  lose([](Tick& tick) {
    put_field("{p}hash", "lost")(tick);
    tick.put(0, "{p}string", RowKind::kString, "lost", 0);
  });
  expect_undone();
  EXPECT_EQ(rows_set_aside(), 2U);
}

TEST_F(EdgeSurplusTest, ALostFieldGoesThoughItsHashIsWrittenAllTheTime) {
  run_at(hub(), put_field("{p}hash", "kept"));
  lose(put_field("{p}hash", "lost"));
  for (TimeMs ms = 0; ms < 2 * kSettleMs; ms += 100) {
    pass(100);
    run_at(hub(), put_field("{p}hash", "kept", std::to_string(ms)));
  }
  EXPECT_EQ(rows_set_aside(), 1U);
  pass(kSettleMs);
  EXPECT_EQ(shown_at(edge()), shown_at(hub()));
}

TEST_F(EdgeSurplusTest, ALostSpreadingLeavesNoParts) {
  run_at(hub(), put_field("{p}hash", "kept"));
  lose(put_field("{p}hash", "lost"), /*max_row_elements=*/1);
  ASSERT_GT(rows_at(edge()).size(), 1U);
  expect_undone();
}

TEST_F(EdgeSurplusTest, ALostDeletionOfAHashInPartsIsUndone) {
  constexpr size_t kFields = 3;
  LinkedStore writer(hub().sim().clock(), /*writer=*/98, /*max_row_elements=*/1);
  for (size_t i = 0; i < kFields; ++i) writer.run(put_field("{p}hash", std::to_string(i)));
  merge_at(hub(), writer.rows());
  ASSERT_GT(rows_at(hub()).size(), kFields);
  lose([](Tick& tick) { (void)tick.erase(0, "{p}hash"); });
  expect_undone();
  run_at(edge(), [](Tick& tick) {
    size_t fields = 0;
    CollectionReader(tick, 0, "{p}hash", RowKind::kHash).for_each([&](auto, const auto&) {
      ++fields;
    });
    EXPECT_EQ(fields, size_t{kFields});
    EXPECT_EQ(tick.key_count(0), 1U);
  });
}

TEST_F(EdgeSurplusTest, AWriteStaysWhileASiteThatMayHaveItIsAway) {
  run_at(hub(), put_field("{p}hash", "kept"));
  pass(kSettleMs);
  peer().sim().kill();
  const std::vector<SiteRow> of_lost_disk = lose(put_field("{p}hash", "delayed"));
  const std::string with_write = shown_at(edge());
  pass(2 * kSettleMs);
  EXPECT_EQ(shown_at(edge()), with_write);

  peer().sim().start();
  merge_at(peer(), of_lost_disk);
  pass(2 * kSettleMs);
  EXPECT_TRUE(shown_at(edge()).contains("delayed"));
  EXPECT_EQ(shown_at(edge()), shown_at(hub()));
  EXPECT_EQ(rows_set_aside(), 0U);
}

}  // namespace
}  // namespace syntropy::testing

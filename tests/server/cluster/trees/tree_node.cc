#include "tests/server/cluster/trees/tree_node.h"

#include <gtest/gtest.h>

#include <numeric>

#include "server/cluster/trees/tree_verifier.h"

namespace syntropy::testing {

void expect_sums_of_records(RowTrees& trees) {
  const Result<RowTrees::Frozen> frozen = trees.freeze(SlotRanges::all(), {});
  ASSERT_TRUE(frozen.ok()) << frozen.status().message();
  Summary sum;
  const Result<SlotFacts> facts =
      read_slot_marks(frozen->rows, {0, kSlotCount - 1},
                      [&](const RowMark& mark, std::string_view) { sum.add(mark); });
  ASSERT_TRUE(facts.ok()) << facts.status().message();
  EXPECT_EQ(frozen->tree->rows(), sum.rows);
  EXPECT_TRUE(frozen->tree->node(0, 0) == sum);
  EXPECT_TRUE(frozen->keys == facts->keys);
  EXPECT_TRUE(frozen->index_sums == facts->index_sums);
  uint64_t databases = 0;
  for (const uint16_t db : frozen->databases) databases |= database_bit(db);
  EXPECT_EQ(facts->databases & ~databases, 0U);
}

TreeNode::TreeNode(bool is_site, std::optional<std::chrono::milliseconds> shrink_interval)
    : shrink_interval_(shrink_interval) {
  options_.databases = 4;
  options_.is_site = is_site;
  engine_.disk().options().awaits_listener = true;
  open();
}

void TreeNode::set_buffer_bytes(uint64_t bytes) {
  engine_.disk().options().buffer_bytes = bytes;
  restart();
}

void TreeNode::open_keyspace() {
  engine_.disk().kill();
  ASSERT_TRUE(engine_.disk().open().ok());
  ++options_.new_writer_id;
  purge_ = std::make_unique<PurgePolicy>(PurgePolicy::Mode::kNever);
  keyspace_ = std::move(*Keyspace::open(engine_, clock_, *purge_, options_));
  purge_->set_mode(keyspace_->purge_mode());
}

void TreeNode::open() {
  open_keyspace();
  RowTreesOptions trees;
  trees.dir = dir();
  trees.background = shrink_interval_.has_value();
  if (shrink_interval_) trees.shrink_interval = *shrink_interval_;
  Result<std::unique_ptr<RowTrees>> opened = RowTrees::open(*keyspace_, trees);
  ASSERT_TRUE(opened.ok()) << opened.status().message();
  trees_ = std::move(*opened);
}

void TreeNode::close() {
  trees_.reset();
  keyspace_.reset();
}

void TreeNode::crash() {
  close();
  open();
}

void TreeNode::lose_power() {
  close();
  engine_.lose_unsynced();
  open();
}

void TreeNode::restart() {
  ASSERT_TRUE(trees_->save().ok());
  ASSERT_TRUE(engine_.disk().engine().close().ok());
  close();
  open();
}

bool TreeNode::run(const std::function<void(Tick&)>& body) {
  Tick tick(*keyspace_);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  body(tick);
  return tick.commit().ok();
}

void TreeNode::run_without_trees(const std::function<void(Tick&)>& body, bool is_killed) {
  restart();
  close();
  open_keyspace();
  EXPECT_TRUE(run(body));
  EXPECT_TRUE(is_killed || engine_.disk().engine().close().ok());
  close();
  open();
}

void TreeNode::put(const std::string& key, const std::string& value) {
  EXPECT_TRUE(run([&](Tick& tick) { tick.put(0, key, RowKind::kString, value, 0); }));
}

void TreeNode::rot(const std::vector<TableRecord>& records) {
  ASSERT_TRUE(engine_.flush().ok());
  ASSERT_TRUE(engine_.log()->write_to_tables(records).ok());
}

uint64_t TreeNode::expect_right() {
  EXPECT_TRUE(trees_->make_ready().ok());
  expect_sums_of_records(*trees_);
  uint64_t rows = 0;
  for (unsigned slot = 0; slot < kSlotCount; slot += 256) {
    const auto verdict = TreeVerifier(*trees_).verify(
        SlotRange{static_cast<uint16_t>(slot), static_cast<uint16_t>(slot + 255)});
    EXPECT_TRUE(verdict.ok()) << verdict.status().message();
    if (!verdict.ok()) return 0;
    EXPECT_TRUE(verdict->wrong_slots.empty()) << "slot " << verdict->wrong_slots.front();
    rows += verdict->rows;
  }
  EXPECT_EQ(trees_->stats().rows, rows);
  const auto counts = trees_->key_counts(SlotRanges::all());
  EXPECT_TRUE(counts.ok());
  uint64_t keys = 0;
  for (uint16_t db = 0; db < keyspace_->databases(); ++db) keys += keyspace_->key_count(db);
  EXPECT_EQ(std::accumulate(counts->begin(), counts->end(), uint64_t{0}), keys);
  return rows;
}

Summary TreeNode::root() {
  const Result<RowTrees::Access> access = trees_->access(SlotRanges::all());
  EXPECT_TRUE(access.ok());
  return access.ok() ? access->tree().root(SlotRanges::all()) : Summary{};
}

}  // namespace syntropy::testing

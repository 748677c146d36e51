// What a damaged table file held comes back from another node while this one is used, and the file
// goes.
#include "server/cluster/trees/store_mender.h"

#include <gtest/gtest.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "merkle/tree.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

namespace fs = std::filesystem;

class MendedStore : public ::testing::Test {
 protected:
  static constexpr int kRows = 3000;

  void SetUp() override {
    open();
    for (int i = 0; i < kRows; ++i) put(i, std::string(300, 'v'));
    ASSERT_TRUE(engine_->flush().ok());
    ASSERT_TRUE(engine_->compact("", "").ok());
    theirs_ = rows();
    ASSERT_EQ(theirs_.size(), size_t{kRows});
  }
  void TearDown() override { close(); }

  void open() {
    RocksOptions options;
    options.dir = dir_ / "store";
    options.write_buffer_bytes = 64 << 10;
    options.target_file_bytes = 64 << 10;
    options.compression = "none";
    options.awaits_listener = true;
    Result<std::unique_ptr<Engine>> engine = open_rocks_engine(options, &purge_);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    engine_ = std::move(*engine);
    KeyspaceOptions keyspace;
    keyspace.new_writer_id = next_writer_++;
    keyspace.row_cache_bytes = 0;
    keyspace_ = std::move(*Keyspace::open(*engine_, clock_, purge_, keyspace));
    RowTreesOptions trees;
    trees.dir = dir_ / "trees";
    trees.background = false;
    trees_ = std::move(*RowTrees::open(*keyspace_, trees));
    ASSERT_TRUE(trees_->make_ready().ok());
    mender_ = std::make_unique<StoreMender>(
        *engine_, trees_.get(),
        StoreMender::Peers{
            [this] { return peers_; },
            [this](const std::string&, const TreeLeaf& leaf) { return rows_of(leaf); },
            [](const std::string&, uint16_t) { return Status::unavailable("it has no index"); },
            [this] { ++snapshot_requests_; }});
  }
  void close() {
    mender_.reset();
    trees_.reset();
    keyspace_.reset();
    engine_.reset();
  }

  void put(int i, const std::string& value) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const uint64_t expires_at_ms = i % 2 == 0 ? 0 : clock_.wall_ms() + 3'600'000;
    tick.put(0, "key" + std::to_string(i), RowKind::kString, value, expires_at_ms);
    ASSERT_TRUE(tick.commit().ok());
  }

  std::vector<ReconcileRow> rows() {
    std::vector<ReconcileRow> rows;
    for (auto& [key, value] : scan(*engine_, {}, kRowKeysEnd)) rows.push_back({key, value});
    return rows;
  }

  Result<std::vector<ReconcileRow>> rows_of(const TreeLeaf& leaf) {
    std::vector<ReconcileRow> found;
    for (const ReconcileRow& row : theirs_) {
      const Result<RowKeyView> key = decode_row_key(row.key);
      if (node_of(leaf.level, row_position(key->slot, key->hash)) == leaf.index) {
        found.push_back(row);
      }
    }
    ++asked_;
    return found;
  }

  /// The table files that hold nothing but rows, in the order of their keys. Their numbers don't tell
  /// that, because compactions run in any order.
  std::vector<std::string> tables_of_rows() {
    std::map<std::string, std::string> by_last_key;
    for (const auto& entry : fs::directory_iterator(dir_ / "store")) {
      if (entry.path().extension() != ".sst") continue;
      rocksdb::SstFileReader table{rocksdb::Options()};
      if (!table.Open(entry.path()).ok()) throw std::runtime_error(entry.path());
      const std::unique_ptr<rocksdb::Iterator> last(table.NewIterator({}));
      last->SeekToLast();
      if (last->Valid() && last->key().ToStringView() < kRowKeysEnd)
        by_last_key.emplace(last->key().ToString(), entry.path());
    }
    std::vector<std::string> tables;
    for (const auto& [key, path] : by_last_key) tables.push_back(path);
    return tables;
  }

  /// While the store is closed: a block of each of the tables of rows, `every` of them apart.
  void damage_tables(size_t every) {
    const std::vector<std::string> tables = tables_of_rows();
    ASSERT_GT(tables.size(), 8u);
    for (size_t i = 1; i < tables.size(); i += every) {
      std::fstream file(tables[i], std::ios::in | std::ios::out | std::ios::binary);
      file.seekp(100);
      file.write("damaged", 7);
      damaged_.push_back(tables[i]);
    }
  }

  /// Reads all, as somebody who looks for a key might.
  void meet_damage() {
    while (true) {
      const size_t known = engine_->damaged_files().size();
      const ReadAroundDamage around;
      const auto row = engine_->iterate({}, kRowKeysEnd, nullptr);
      for (row->seek({}); row->valid(); row->next()) {
      }
      if (row->status().ok()) return;
      ASSERT_GT(engine_->damaged_files().size(), known) << row->status().message();
    }
  }

  void expect_counted() {
    uint64_t keys = 0;
    uint64_t expiring = 0;
    for (const ReconcileRow& row : theirs_) {
      const Result<RowView> view = decode_row(row.value);
      keys += view->kind != RowKind::kTombstone;
      expiring += view->kind != RowKind::kTombstone && view->expires_at_ms != 0;
    }
    EXPECT_EQ(keyspace_->key_count(0), keys);
    EXPECT_EQ(keyspace_->expiring_count(0), expiring);
    EXPECT_EQ(scan(*engine_, expiry_position(0), expiry_keys_end()).size(), expiring);
  }

  void expect_whole() {
    expect_counted();
    EXPECT_TRUE(engine_->damaged_files().empty());
    for (const std::string& table : damaged_) EXPECT_FALSE(fs::exists(table)) << table;
    EXPECT_EQ(rows(), theirs_);
    const auto verdict = TreeVerifier(*trees_).verify({0, kSlotCount - 1});
    ASSERT_TRUE(verdict.ok()) << verdict.status().message();
    EXPECT_TRUE(verdict->wrong_slots.empty());
    EXPECT_TRUE(engine_->compact("", "").ok());
  }

  TempDir dir_;
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  std::unique_ptr<StoreMender> mender_;
  std::vector<std::string> peers_ = {"peer"};
  std::vector<ReconcileRow> theirs_;
  std::vector<std::string> damaged_;
  int asked_ = 0;
  std::atomic<int> snapshot_requests_{0};
  WriterId next_writer_ = 1;
};

TEST_F(MendedStore, GetsBackWhatSeveralFilesHeld) {
  close();
  damage_tables(3);
  open();
  ASSERT_GT(damaged_.size(), 1u);
  meet_damage();
  EXPECT_EQ(engine_->damaged_files().size(), damaged_.size());
  for (int i = 0; i < 3 && mender_->mend() != 0; ++i) {
  }
  expect_whole();
  const int asked = asked_;
  EXPECT_EQ(mender_->mend(), 0u);
  EXPECT_EQ(asked_, asked);
}

// Its rows may come back by hand, or with a replica.
TEST_F(MendedStore, KeepsTheFileUntilSomebodyHasItsRows) {
  close();
  damage_tables(1000);
  open();
  meet_damage();
  const std::vector<std::string> peers = std::exchange(peers_, {});
  EXPECT_EQ(mender_->mend(), 0u);
  peers_ = peers;
  // The other node has lost the same.
  const std::vector<ReconcileRow> theirs = std::exchange(theirs_, {});
  EXPECT_EQ(mender_->mend(), 0u);
  EXPECT_EQ(engine_->damaged_files().size(), 1u);
  EXPECT_TRUE(fs::exists(damaged_[0]));
  theirs_ = theirs;
  EXPECT_GT(mender_->mend(), 0u);
  expect_whole();
}

TEST_F(MendedStore, TriesAgainWithoutAPauseWhenRowsCameBackByHand) {
  close();
  damage_tables(1000);
  open();
  meet_damage();
  // No row does come back, so all attempts fail, and each third one asks for a snapshot. The pauses
  // between nine attempts would add up to more than eight minutes.
  theirs_.clear();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (snapshot_requests_ < 3) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    mender_->note_mended_by_hand();
    for (int i = 0; i < 2; ++i) mender_->tend(0, /*cold_interval_ms=*/0);
    std::this_thread::yield();
  }
}

}  // namespace
}  // namespace syntropy::testing

// The trees of a store are the sums over its rows, whatever is done to the rows, and after whatever
// end of the process.
#include "server/cluster/trees/row_trees.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/random.h"
#include "storage/row/local_keys.h"
#include "storage/upkeep/discard.h"
#include "tests/server/cluster/trees/tree_node.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/thread_stop.h"

namespace syntropy::testing {
namespace {

class RowTreesOf : public ::testing::TestWithParam<bool> {
 protected:
  TreeNode node_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(, RowTreesOf, ::testing::Bool(),
                         [](const auto& param) { return param.param ? "Site" : "Alone"; });

// Everything that changes rows, at random, several in a commit; some commits fail.
void do_something(TreeNode& node, SeededRandom& random) {
  if (random.below(40) == 0) node.engine().fail_next_write(Status::io_error("injected"));
  const bool done = node.run([&](Tick& tick) {
    for (uint64_t i = random.below(4); i < 4; ++i) {
      const auto db = static_cast<uint16_t>(random.below(4));
      const std::string key = "key" + std::to_string(random.below(60));
      const uint64_t later = tick.now_ms() + random.below(2000);
      switch (random.below(8)) {
        case 0:
          tick.erase(db, key);
          break;
        case 1:
          (void)tick.increment(db, "n" + key, 1);
          break;
        case 2:
          tick.set_expiry(db, key, later);
          break;
        case 3:
          tick.drain_expired(1 + random.below(5));
          break;
        case 4:
          if (random.below(30) == 0) tick.flush_db(db);
          break;
        default:
          tick.put(db, key, RowKind::kString, std::to_string(random.next()),
                   random.below(3) == 0 ? later : 0);
      }
    }
  });
  if (!done) {
    EXPECT_TRUE(node.engine().recover().ok());
  }
  node.clock().advance_ms(random.below(200));
}

TEST_P(RowTreesOf, AreTheSumsOverTheRows) {
  node_.set_buffer_bytes(32'768);
  SeededRandom random(1);
  for (int round = 0; round < 20; ++round) {
    for (int i = 0; i < 100; ++i) do_something(node_, random);
    EXPECT_GT(node_.expect_right(), 0u);
  }
  EXPECT_TRUE(node_.run([](Tick& tick) {
    for (uint16_t db = 0; db < 4; ++db) tick.flush_db(db);
  }));
  EXPECT_EQ(node_.expect_right(), 0u);
}

TEST_P(RowTreesOf, AreThereAfterEveryEnd) {
  node_.set_buffer_bytes(8192);
  SeededRandom random(2);
  for (int round = 0; round < 60; ++round) {
    for (int i = 0; i < 30; ++i) do_something(node_, random);
    if (random.below(3) == 0) {
      EXPECT_TRUE(node_.trees().save().ok());
    }
    if (random.below(3) == 0) {
      EXPECT_TRUE(node_.engine().sync().ok());
    }
    switch (random.below(3)) {
      case 0:
        node_.crash();
        break;
      case 1:
        node_.restart();
        break;
      default:
        node_.lose_power();
    }
    node_.expect_right();
  }
}

// INFO asks for them on an I/O thread.
TEST_P(RowTreesOf, GiveTheirStatisticsWhileTheTreeIsInUse) {
  for (int i = 0; i < 30; ++i) node_.put("key" + std::to_string(i), "value");
  std::future<RowTreesStats> stats;
  {
    const Result<RowTrees::Access> access = node_.trees().access(SlotRanges::all());
    ASSERT_TRUE(access.ok());
    stats = std::async(std::launch::async, [this] { return node_.trees().stats(); });
    EXPECT_EQ(stats.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  }
  EXPECT_EQ(stats.get().rows, 30U);
}

TEST_P(RowTreesOf, AreReadyAfterACrashWithoutReadingRows) {
  for (int i = 0; i < 3000; ++i) node_.put("key" + std::to_string(i), "value");
  node_.crash();
  EXPECT_EQ(node_.trees().stats().stale_slots, 0u);
  EXPECT_EQ(node_.trees().stats().rows, 3000u);
  EXPECT_EQ(node_.trees().stats().rows_read, 0u);
  node_.expect_right();
}

TEST_P(RowTreesOf, FollowARowThatIsWrittenAgain) {
  node_.put("key", "one");
  const Summary one = node_.root();
  node_.put("key", "two");
  EXPECT_NE(node_.root(), one);
  EXPECT_EQ(node_.root().rows, 1u);
}

// Keys expire while an I/O thread's tick, which doesn't wait for the disk, counts them.
TEST_P(RowTreesOf, KnowWhichRowsExpiredThoughTheyAreCold) {
  EXPECT_TRUE(node_.run([](Tick& tick) {
    for (int i = 0; i < 50; ++i) {
      tick.put(0, "key" + std::to_string(i), RowKind::kString, "value", tick.now_ms() + 1);
    }
  }));
  node_.keyspace().set_row_cache_bytes(0);
  node_.engine().set_cold(true);
  node_.clock().advance_ms(10);
  Tick tick(node_.keyspace());
  tick.begin_command(node_.clock().wall_ms(), ReadTier::kMemory);
  tick.begin_write();
  EXPECT_EQ(tick.drain_expired(100), 50u);
  EXPECT_TRUE(tick.commit().ok());
  // Told one by one: else all rows would have to be read anew.
  EXPECT_TRUE(node_.trees().access(SlotRanges::all()).ok());
  EXPECT_EQ(node_.expect_right(), GetParam() ? 50u : 0u);
}

// One slot with more and more rows: its tree grows as deep as they ask for.
TEST_P(RowTreesOf, DeepenWithTheirSlot) {
  const uint16_t slot = slot_of("{tag}");
  for (int i = 0; i < 5000; ++i) node_.put("{tag}" + std::to_string(i), "value");
  node_.expect_right();
  const Result<RowTrees::Access> access = node_.trees().access(SlotRanges::all());
  ASSERT_TRUE(access.ok());
  EXPECT_EQ(access->tree().depth(slot), depth_for(5000));
}

TEST_P(RowTreesOf, AreMadeAnewWhenTheirFilesAreGone) {
  for (int i = 0; i < 1000; ++i) node_.put("key" + std::to_string(i), "value");
  const Summary before = node_.root();
  node_.close();
  std::filesystem::remove_all(node_.dir());
  node_.open();
  EXPECT_EQ(node_.trees().stats().stale_slots, kSlotCount);
  EXPECT_TRUE(node_.trees().access(SlotRanges::all()).status().is(StatusCode::kUnavailable));
  node_.put("another", "value");
  EXPECT_EQ(node_.expect_right(), 1001u);
  node_.run([](Tick& tick) { tick.erase(0, "another"); });
  if (!GetParam()) {
    EXPECT_EQ(node_.root(), before);
  }
}

TEST_P(RowTreesOf, AreMadeAnewWhenTheJournalHasAHole) {
  for (int i = 0; i < 100; ++i) node_.put("key" + std::to_string(i), "value");
  ASSERT_TRUE(node_.engine().flush().ok());
  node_.close();
  for (const auto& entry : std::filesystem::directory_iterator(node_.dir())) {
    if (entry.path().filename().string().starts_with("journal-")) {
      std::filesystem::resize_file(entry.path(), entry.file_size() / 2);
    }
  }
  node_.open();
  EXPECT_EQ(node_.trees().stats().stale_slots, kSlotCount);
  EXPECT_EQ(node_.expect_right(), 100u);
}

TEST_P(RowTreesOf, AreEmptyWhenRowsAreDiscarded) {
  for (int i = 0; i < 100; ++i) node_.put("key" + std::to_string(i), "value");
  ASSERT_TRUE(discard_rows(node_.keyspace()).ok());
  EXPECT_EQ(node_.expect_right(), 0u);
  node_.put("key", "value");
  node_.crash();
  EXPECT_EQ(node_.expect_right(), 1u);
}

TEST(RowTrees, KnowDeadRowsWhereOthersHaveToHearOfThem) {
  TreeNode alone(/*is_site=*/false);
  TreeNode site(/*is_site=*/true);
  for (TreeNode* node : {&alone, &site}) {
    node->put("key", "value");
    node->run([](Tick& tick) { tick.erase(0, "key"); });
  }
  EXPECT_EQ(alone.expect_right(), 0u);
  EXPECT_EQ(site.expect_right(), 1u);
}

// The first change leaves a partial block, which the second must not use after a look into the overlay has freed it.
TEST(RowTrees, StayRightWhenALongRowExpiresTwiceInATickOfAnOverrun) {
  TreeNode node(/*is_site=*/false);
  const uint64_t now_ms = node.clock().wall_ms();
  const std::string value(3000, 'v');
  ASSERT_TRUE(node.run([&](Tick& tick) {
    tick.put(0, "long", RowKind::kString, value, now_ms + 60'000);
    tick.put(0, "drained", RowKind::kString, "v", now_ms + 20'000);
  }));
  node.clock().advance_ms(30'000);
  ASSERT_TRUE(node.run([](Tick& tick) { tick.drain_expired(10); }));
  node.clock().set_wall_ms(now_ms);
  ASSERT_TRUE(node.run([&](Tick& tick) {
    EXPECT_TRUE(tick.set_expiry(0, "long", now_ms + 5000));
    EXPECT_TRUE(tick.set_expiry(0, "long", now_ms + 6000));
  }));
  ASSERT_TRUE(node.run([&](Tick& tick) {
    const std::optional<RowView> row = tick.get(0, "long");
    EXPECT_TRUE(row && row->payload == value && row->expires_at_ms == now_ms + 6000);
  }));
  EXPECT_EQ(node.expect_right(), 1U);
}

// A row changed below the keyspace, as a rotten disk does.
TEST(RowTrees, NameTheRowThatIsRotten) {
  TreeNode node(/*is_site=*/false);
  for (int i = 0; i < 200; ++i) node.put("key" + std::to_string(i), "value");
  std::string row_key;
  encode_row_key(0, "key7", {}, &row_key);
  std::string row;
  ASSERT_TRUE(node.engine().get(row_key, ReadTier::kDisk, &row).ok());
  row.back() ^= 1;
  std::string lost_key;
  encode_row_key(0, "key8", {}, &lost_key);
  node.rot({{row_key, row}, {lost_key, std::nullopt}});
  std::vector<std::string> rotten;
  std::vector<uint64_t> lost;
  for (const char* key : {"key7", "key8"}) {
    const uint16_t slot = slot_of(key);
    const auto verdict = TreeVerifier(node.trees()).verify(SlotRange{slot, slot});
    ASSERT_TRUE(verdict.ok());
    EXPECT_EQ(verdict->wrong_slots, std::vector<uint16_t>{slot});
    rotten.insert(rotten.end(), verdict->rotten.begin(), verdict->rotten.end());
    lost.insert(lost.end(), verdict->lost.begin(), verdict->lost.end());
  }
  EXPECT_EQ(rotten, std::vector<std::string>{row_key});
  EXPECT_EQ(lost, (std::vector<uint64_t>{row_position(slot_of("key8"), row_hash("key8"))}));
}

// What the disk has changed or lost comes back from a node that has it, and nothing else does.
TEST(RowTrees, TakeTheRowInPlaceOfARottenOne) {
  TreeNode node(/*is_site=*/false);
  for (int i = 0; i < 200; ++i) node.put("key" + std::to_string(i), "value");
  const Summary before = node.root();
  std::vector<std::pair<std::string, std::string>> rows;
  for (const char* key : {"key7", "key8"}) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    std::string row;
    ASSERT_TRUE(node.engine().get(row_key, ReadTier::kDisk, &row).ok());
    rows.emplace_back(row_key, row);
  }
  EXPECT_TRUE(TreeVerifier(node.trees())
                  .mend(rows[0].first, rows[0].second)
                  .is(StatusCode::kInvalidArgument));
  std::string rotten = rows[0].second;
  rotten.back() ^= 1;
  node.rot({{rows[0].first, rotten}, {rows[1].first, std::nullopt}});

  std::string forged = rows[0].second;
  forged.back() ^= 2;
  EXPECT_TRUE(
      TreeVerifier(node.trees()).mend(rows[0].first, forged).is(StatusCode::kInvalidArgument));
  EXPECT_TRUE(
      TreeVerifier(node.trees()).mend(rows[0].first, rotten).is(StatusCode::kInvalidArgument));
  for (const auto& [key, value] : rows)
    EXPECT_TRUE(TreeVerifier(node.trees()).mend(key, value).ok());
  EXPECT_EQ(node.expect_right(), 200u);
  EXPECT_EQ(node.root(), before);
  EXPECT_EQ(node.keyspace().key_count(0), 200u);
}

// All rows of a slot, encoded.
std::vector<ReconcileRow> rows_of(TreeNode& node, uint16_t slot) {
  std::string lower;
  std::string upper;
  encode_row_position(slot, 0, 0, &lower);
  encode_row_position(static_cast<uint16_t>(slot + 1), 0, 0, &upper);
  std::vector<ReconcileRow> rows;
  for (auto& [key, value] : scan(node.engine(), lower, upper)) rows.push_back({key, value});
  return rows;
}

// A node loses some of 500 rows of a slot, which another one has.
class LostRows : public ::testing::Test {
 protected:
  static constexpr int kRows = 500;

  LostRows() {
    for (int i = 0; i < kRows; ++i) node_.put(key(i), "value");
    theirs_ = rows_of(node_, slot_);
  }

  static std::string key(int i) { return "{t}" + std::to_string(i); }

  void lose(const std::vector<ReconcileRow>& rows) {
    std::vector<TableRecord> records;
    records.reserve(rows.size());
    for (const ReconcileRow& row : rows) records.push_back({row.key, std::nullopt});
    node_.rot(records);
  }
  void bring_back(const std::vector<ReconcileRow>& rows) {
    std::vector<TableRecord> records;
    records.reserve(rows.size());
    for (const ReconcileRow& row : rows) records.push_back({row.key, row.value});
    node_.rot(records);
  }

  MendedLeaf mend() {
    MendedLeaf all;
    const auto verdict = TreeVerifier(node_.trees()).verify(SlotRange{slot_, slot_});
    EXPECT_TRUE(verdict.ok());
    for (const TreeLeaf& leaf : verdict->wrong_leaves) {
      const Result<MendedLeaf> mended = TreeVerifier(node_.trees()).mend_leaf(leaf, theirs_);
      EXPECT_TRUE(mended.ok()) << mended.status().message();
      all.rows += mended->rows;
      all.left += mended->left;
    }
    return all;
  }

  void expect_whole(const std::vector<ReconcileRow>& whole) {
    EXPECT_EQ(rows_of(node_, slot_), whole);
    EXPECT_EQ(node_.expect_right(), whole.size());
  }

  TreeNode node_{/*is_site=*/true};
  const uint16_t slot_ = slot_of("{t}");
  std::vector<ReconcileRow> theirs_;
};

std::vector<ReconcileRow> part_of(const std::vector<ReconcileRow>& rows, size_t begin, size_t end) {
  return {rows.begin() + static_cast<std::ptrdiff_t>(begin),
          rows.begin() + static_cast<std::ptrdiff_t>(end)};
}

// A damaged block takes more rows of a leaf with it than its sums can name.
TEST_F(LostRows, OfABlockComeBack) {
  lose(part_of(theirs_, 100, 300));
  const auto verdict = TreeVerifier(node_.trees()).verify(SlotRange{slot_, slot_});
  ASSERT_TRUE(verdict.ok());
  EXPECT_GT(verdict->unnamed_leaves, 0u);
  const MendedLeaf mended = mend();
  EXPECT_EQ(mended.rows, 200u);
  EXPECT_EQ(mended.left, 0u);
  expect_whole(theirs_);
  EXPECT_EQ(mend().rows, 0u);
}

TEST_F(LostRows, ComeBackWhileOthersAreWritten) {
  for (int i = 0; i < kRows; i += 2) node_.put(key(i), "newer");
  for (int i = 0; i < kRows; i += 10) {
    EXPECT_TRUE(node_.run([&](Tick& tick) { tick.erase(0, key(i)); }));
  }
  const std::vector<ReconcileRow> whole = rows_of(node_, slot_);
  std::vector<ReconcileRow> unchanged;
  std::set_intersection(whole.begin(), whole.end(), theirs_.begin(), theirs_.end(),
                        std::back_inserter(unchanged), [](const auto& a, const auto& b) {
                          return std::tie(a.key, a.value) < std::tie(b.key, b.value);
                        });
  ASSERT_EQ(unchanged.size(), size_t{kRows} / 2);
  lose(unchanged);
  EXPECT_EQ(mend().left, 0u);
  expect_whole(whole);
}

// What replaced it was lost, and what removed it.
TEST_F(LostRows, TakeThePlaceOfWhatHasComeBack) {
  const std::vector<ReconcileRow> former = theirs_;
  for (int i = 0; i < kRows; ++i) node_.put(key(i), "newer");
  theirs_ = rows_of(node_, slot_);
  bring_back(part_of(former, 0, 400));
  EXPECT_EQ(mend().left, 0u);
  expect_whole(theirs_);

  std::vector<ReconcileRow> gone;
  for (int i = 0; i < 100; ++i) {
    gone.push_back({{}, former[0].value});
    encode_row_key(0, "{t}gone" + std::to_string(i), {}, &gone.back().key);
  }
  bring_back(gone);
  EXPECT_EQ(mend().left, 0u);
  expect_whole(theirs_);
}

// An older version, or none, is not what was written: an error is the better answer.
TEST_F(LostRows, ThatNobodyHasAreLeftAlone) {
  const std::vector<ReconcileRow> former = theirs_;
  node_.put(key(3), "newer");
  const std::vector<ReconcileRow> whole = rows_of(node_, slot_);
  std::vector<ReconcileRow> newer;
  std::set_difference(whole.begin(), whole.end(), former.begin(), former.end(),
                      std::back_inserter(newer), [](const auto& a, const auto& b) {
                        return std::tie(a.key, a.value) < std::tie(b.key, b.value);
                      });
  ASSERT_EQ(newer.size(), 1u);
  lose(whole);
  const MendedLeaf mended = mend();
  EXPECT_EQ(mended.rows, size_t{kRows} - 1);
  EXPECT_EQ(mended.left, 1u);
  std::string value;
  EXPECT_TRUE(node_.engine().get(newer[0].key, ReadTier::kDisk, &value).is(StatusCode::kNotFound));
}

// Rows that were never written here don't get in.
TEST_F(LostRows, AreNotMadeUp) {
  const std::vector<ReconcileRow> whole = theirs_;
  for (ReconcileRow& row : theirs_) row.value.back() ^= 1;
  lose(part_of(whole, 100, 200));
  const std::vector<ReconcileRow> left = rows_of(node_, slot_);
  EXPECT_EQ(mend().rows, 0u);
  EXPECT_EQ(rows_of(node_, slot_), left);
}

TEST(RowTrees, KnowWhatWasWrittenWhileTheirRowsWereRead) {
  TreeNode node(/*is_site=*/true);
  constexpr int kKeys = 1000;
  for (int i = 0; i < kKeys; ++i) node.put("key" + std::to_string(i), "value");
  node.close();
  std::filesystem::remove_all(node.dir());
  node.open();
  node.engine().before_next_walk([&] {
    for (int i = 0; i < 2 * kKeys; i += 2) node.put("key" + std::to_string(i), "another value");
  });
  EXPECT_TRUE(node.trees().make_ready().ok());
  EXPECT_EQ(node.expect_right(), kKeys * 3 / 2);
}

// Leaves the node with so many rows in one slot, and with stale trees.
void make_stale_slot(TreeNode& node, int rows) {
  node.run_without_trees([&](Tick& tick) {
    for (int i = 0; i < rows; ++i) tick.put(0, "{t}" + std::to_string(i), RowKind::kString, "v", 0);
  });
  ASSERT_EQ(node.trees().stats().stale_slots, kSlotCount);
}

TEST(RowTrees, KeepUpWithWritersWhileALargeSlotIsRead) {
  TreeNode node(/*is_site=*/false);
  constexpr int kKeys = 20'000;
  make_stale_slot(node, kKeys);
  const auto change_keys_from = [&](int first) {
    EXPECT_TRUE(node.run([&](Tick& tick) {
      for (int i = first; i < 2 * kKeys; i += 40) {
        tick.put(0, "{t}" + std::to_string(i), RowKind::kString, "another value", 0);
        tick.erase(0, "{t}" + std::to_string(i + 1));
      }
    }));
  };
  node.engine().before_next_walk([&] {
    change_keys_from(0);
    EXPECT_TRUE(node.engine().flush().ok());
  });
  ThreadStop stop(StopPoint::kSlotRowsSummed);
  const uint16_t slot = slot_of("{t}");
  stop.start([&] { EXPECT_TRUE(node.trees().read_slots({slot, slot}).ok()); });
  EXPECT_EQ(node.trees().stats().noted, 0U);
  change_keys_from(2);
  EXPECT_TRUE(node.trees().access({}).ok());  // a reader hashes these changes
  change_keys_from(4);
  stop.finish();
  EXPECT_EQ(node.expect_right(), static_cast<uint64_t>(kKeys));
}

// Of a thread of this process. Also true if the thread has ended.
bool is_asleep(pid_t thread) {
  std::string line;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), line);
  return line.empty() || line.contains(") S ");
}

TEST(RowTrees, ReadASlotOnceThoughSeveralThreadsWaitForIt) {
  // The trees have their own thread here, as in a server.
  TreeNode node(/*is_site=*/false, /*shrink_interval=*/std::chrono::hours(1));
  constexpr int kKeys = 20'000;
  EXPECT_TRUE(node.run([&](Tick& tick) {
    for (int i = 0; i < kKeys; ++i) tick.put(0, "{t}" + std::to_string(i), RowKind::kString, "v", 0);
  }));
  ASSERT_TRUE(node.trees().make_ready().ok());
  const uint64_t before = node.trees().stats().rows_read;
  ThreadStop stop(StopPoint::kSlotRowsSummed);
  node.trees().rebuild_later(slot_of("{t}"));
  stop.wait_until_held();
  std::promise<pid_t> begun;
  std::thread other([&] {
    begun.set_value(gettid());
    EXPECT_TRUE(node.trees().make_ready().ok());
  });
  // The other thread sleeps once it waits for the lock of the trees' thread.
  const pid_t waiter = begun.get_future().get();
  while (!is_asleep(waiter)) std::this_thread::yield();
  stop.release();
  other.join();
  EXPECT_EQ(node.trees().stats().rows_read - before, static_cast<uint64_t>(kKeys));
}

TEST(RowTrees, ReadAStaleSlotAgainIfItHasVeryManyRows) {
  TreeNode node(/*is_site=*/false);
  constexpr int kKeys = 140'000;
  make_stale_slot(node, kKeys);
  EXPECT_TRUE(node.trees().make_ready().ok());
  EXPECT_EQ(node.trees().access(SlotRanges::all())->tree().depth(slot_of("{t}")), depth_for(kKeys));
  EXPECT_EQ(node.trees().stats().rows, static_cast<uint64_t>(kKeys));
}

// Rows are read in the background while others are written.
TEST(RowTrees, AreMadeAnewBesideWriters) {
  TreeNode node(/*is_site=*/true);
  for (int i = 0; i < 2000; ++i) node.put("key" + std::to_string(i), "value");
  node.close();
  std::filesystem::remove_all(node.dir());
  TreeNode* const open = &node;
  open->open();
  std::thread reader([&] { EXPECT_TRUE(node.trees().make_ready().ok()); });
  for (int i = 0; i < 4000; ++i) node.put("key" + std::to_string(i % 2500), std::to_string(i));
  reader.join();
  EXPECT_EQ(node.expect_right(), 2500u);
}

// Fills a slot and empties it again.
unsigned depth_after_a_burst(TreeNode& node) {
  const auto key = [](int i) { return "{t}" + std::to_string(i); };
  for (int i = 0; i < 1000; ++i) node.put(key(i), "value");
  EXPECT_TRUE(node.trees().make_ready().ok());
  const unsigned depth = node.trees().access(SlotRanges::all())->tree().depth(slot_of("{t}"));
  EXPECT_GT(depth, 0u);
  EXPECT_TRUE(node.run([&](Tick& tick) {
    for (int i = 0; i < 1000; ++i) tick.erase(0, key(i));
  }));
  return depth;
}

TEST(RowTrees, KeepTheDepthOfASlotThatHasJustBeenEmptied) {
  TreeNode node(/*is_site=*/false, std::chrono::hours(1));
  const unsigned depth = depth_after_a_burst(node);
  EXPECT_TRUE(node.trees().make_ready().ok());
  EXPECT_EQ(node.trees().access(SlotRanges::all())->tree().depth(slot_of("{t}")), depth);
}

TEST(RowTrees, ShrinkItLater) {
  TreeNode node(/*is_site=*/false, std::chrono::milliseconds(1));
  depth_after_a_burst(node);
  while (node.trees().access(SlotRanges::all())->tree().depth(slot_of("{t}")) != 0)
    std::this_thread::yield();
  EXPECT_EQ(node.expect_right(), 0u);
}

TEST(RowTrees, GrowDeeperOnlyWhileTheEngineKeepsUp) {
  TreeNode node(/*is_site=*/false, std::chrono::hours(1));
  const auto depth = [&] {
    return node.trees().access(SlotRanges::all())->tree().depth(slot_of("{t}"));
  };
  node.engine().set_behind(true);
  for (int i = 0; i < 500; ++i) node.put("{t}" + std::to_string(i), "v");
  const uint64_t checks = node.engine().behind_checks();  // one in each round of upkeep
  while (node.engine().behind_checks() < checks + 3) std::this_thread::yield();
  EXPECT_EQ(depth(), 0U);
  node.engine().set_behind(false);
  while (depth() == 0) std::this_thread::yield();
  EXPECT_EQ(node.expect_right(), 500U);
}

TEST_P(RowTreesOf, KnowThatTheyWereOffSinceTheStoreWasEmpty) {
  node_.run_without_trees([](Tick& tick) { tick.put(0, "k", RowKind::kString, "v", 0); });
  EXPECT_EQ(node_.expect_right(), 1u);
}

TEST_P(RowTreesOf, LoseOnlyTheSlotsOfCommitsWithoutMarksThatAreStillInTheLog) {
  for (int i = 0; i < 100; ++i) node_.put("key" + std::to_string(i), "value");
  EXPECT_TRUE(node_.run(
      [](Tick& tick) { tick.put(0, "brief", RowKind::kString, "v", tick.now_ms() + 1); }));
  node_.clock().advance_ms(10);
  node_.run_without_trees(
      [](Tick& tick) {
        EXPECT_EQ(tick.drain_expired(10), 1U);
        tick.put(0, "key1", RowKind::kString, "other", 0);
      },
      /*is_killed=*/true);
  EXPECT_EQ(node_.trees().stats().stale_slots, 2U);
  EXPECT_EQ(node_.expect_right(), GetParam() ? 101U : 100U);
}

TEST_P(RowTreesOf, KnowOfAFlushWithoutMarks) {
  node_.put("key", "value");
  node_.run_without_trees([](Tick& tick) { tick.flush_db(0); }, /*is_killed=*/true);
  EXPECT_EQ(node_.expect_right(), 0U);
}

TEST(RowTrees, CoverDeadRowsOnceTheStoreIsASite) {
  TreeNode node(/*is_site=*/false);
  node.put("key", "value");
  EXPECT_TRUE(node.run([](Tick& tick) { tick.erase(0, "key"); }));
  node.options().is_site = true;
  node.restart();
  EXPECT_EQ(node.expect_right(), scan(node.engine(), {}, kRowKeysEnd).size());
  EXPECT_EQ(node.trees().stats().rebuilt_slots, kSlotCount);
}

TEST_P(RowTreesOf, LeaveNoFileOfTheTimeBeforeTheyWereOff) {
  for (int i = 0; i < 3; ++i) node_.put("key" + std::to_string(i), "before");
  node_.run_without_trees([](Tick& tick) { tick.put(0, "k", RowKind::kString, "v", 0); });
  for (int i = 0; i < 10; ++i) {
    node_.put("key" + std::to_string(i), "after");
    node_.crash();
    node_.expect_right();
  }
}

}  // namespace
}  // namespace syntropy::testing

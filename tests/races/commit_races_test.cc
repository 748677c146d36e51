// A reader and a writer meet at the worst moment. One of them is held at a stop point.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/execution/execution.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/tick.h"
#include "storage/row/row.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"
#include "tests/support/thread_stop.h"

namespace syntropy::testing {
namespace {

class CommitRaces : public ::testing::Test {
 protected:
  static constexpr size_t kCacheBytes = size_t{64} << 20;

  CommitRaces() {
    KeyspaceOptions options;
    options.new_writer_id = 7;
    options.row_cache_bytes = kCacheBytes;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
  }

  Commit write(const std::function<void(Tick&)>& body) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    return commit_tick(tick, durability_);
  }
  static void set(Tick& tick, std::string_view key, std::string_view value) {
    tick.put(0, key, RowKind::kString, value, 0);
  }
  void set(std::string_view key, std::string_view value) {
    EXPECT_TRUE(write([&](Tick& tick) { set(tick, key, value); }).status.ok());
  }

  /// Takes no lock. `point`: the sync that the reply would wait for.
  std::string get(std::string_view key, Durability::Point* point = nullptr) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, key);
    const std::string value(row ? row->payload : "absent");
    const Commit commit = commit_tick(tick, durability_);
    if (point != nullptr) *point = commit.point;
    return value;
  }

  void empty_the_cache() {
    keyspace_->set_row_cache_bytes(0);
    keyspace_->set_row_cache_bytes(kCacheBytes);
  }

  MemoryEngine engine_;
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  std::unique_ptr<Keyspace> keyspace_;
  Durability durability_{engine_, clock_, SyncPolicy::kNever, {}};
};

TEST_F(CommitRaces, ASlowReaderDoesntCacheTheRowThatACommitReplaced) {
  set("k", "old");
  empty_the_cache();
  ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { EXPECT_EQ(get("k"), "old"); });
  set("k", "new");
  empty_the_cache();
  stop.finish();
  EXPECT_EQ(get("k"), "new");
}

TEST_F(CommitRaces, ASlowFetchDoesntCacheTheRowThatACommitReplaced) {
  set("k", "old");
  empty_the_cache();
  std::string row_key;
  encode_row_key(0, "k", {}, &row_key);
  ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { EXPECT_TRUE(keyspace_->fetch({row_key}).ok()); });
  set("k", "new");
  empty_the_cache();
  stop.finish();
  EXPECT_EQ(get("k"), "new");
}

// The reader has the row from before the flush, and would judge it by the flush's stamp.
TEST_F(CommitRaces, AKeyThatIsFlushedAndSetInOneCommitIsNeverAbsent) {
  set("k", "old");
  empty_the_cache();
  ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { EXPECT_EQ(get("k"), "new"); });
  const Commit commit = write([](Tick& tick) {
    tick.flush_db(0);
    set(tick, "k", "new");
  });
  EXPECT_TRUE(commit.status.ok());
  stop.finish();
}

TEST_F(CommitRaces, AReaderThatSawOneRowOfACommitSeesTheOthers) {
  set("uncached", "old");
  set("cached", "old");
  empty_the_cache();
  EXPECT_EQ(get("cached"), "old");
  ThreadStop stop(StopPoint::kBatchWritten);
  stop.start([&] {
    const Commit commit = write([](Tick& tick) {
      set(tick, "uncached", "new");
      set(tick, "cached", "new");
    });
    EXPECT_TRUE(commit.status.ok());
  });
  EXPECT_EQ(get("uncached"), "new");
  EXPECT_EQ(get("cached"), "new");
}

class AlwaysSyncRaces : public CommitRaces, public ::testing::WithParamInterface<StopPoint> {};

INSTANTIATE_TEST_SUITE_P(Commit, AlwaysSyncRaces,
                         ::testing::Values(StopPoint::kBatchWritten, StopPoint::kTickCommitted));

TEST_P(AlwaysSyncRaces, AReaderWaitsForTheSyncOfAWriteThatIsNotCountedYet) {
  durability_.set_policy(SyncPolicy::kAlways);
  ThreadStop stop(GetParam());
  stop.start([&] { set("k", "new"); });
  Durability::Point point = 0;
  EXPECT_EQ(get("k", &point), "new");
  ASSERT_NE(point, 0u);
  EXPECT_TRUE(durability_.sync_now().ok());
  std::string row_key, row;
  encode_row_key(0, "k", {}, &row_key);
  EXPECT_TRUE(engine_.get_durable(row_key, &row).ok());
}

}  // namespace
}  // namespace syntropy::testing

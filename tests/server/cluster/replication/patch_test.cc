// Patches in the log: who gets them, who gets whole rows, and what a replica does that lacks a base.
#include <string>

#include "storage/log/patch_base.h"
#include "storage/types/hash.h"
#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy {
namespace {

using testing::id;
using testing::Store;

class Patches : public testing::SessionTest {
 protected:
  static constexpr size_t kValueBytes = 500;

  void SetUp() override {
    change(primary_);
    settle();
  }

  /// Changes one byte of a long string. Returns by how much the log has grown.
  uint64_t change(Store& store) {
    const uint64_t before = store.log().offset();
    store.clock.advance_ms(1);
    ++value_[100];
    EXPECT_TRUE(store.put("long", value_).ok());
    return store.log().offset() - before;
  }
  void put_field(Store& store, std::string_view field, std::string_view value) {
    Tick tick(*store.keyspace);
    tick.begin_command(store.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const std::string_view pair[] = {field, value};
    set_fields(tick, 0, "hash", pair);
    ASSERT_TRUE(tick.commit().ok());
  }
  void disconnect() {
    primary_session_.reset();
    new_replica();
    copied_ = connections_ = 0;
  }
  void outrun_backlog() {
    for (int i = 0; i < 30; ++i)
      ASSERT_TRUE(primary_.put("k" + std::to_string(i), std::string(200, 'v')).ok());
  }
  /// The replica is promoted behind a cut, and writes while the primary does.
  void write_on_both_sides(const std::function<void()>& on_replica) {
    primary_session_.reset();
    ASSERT_TRUE(replica_.applier->begin_lineage(id('b')).ok());
    on_replica();
    ASSERT_TRUE(replica_.applier->stop_writing().ok());
    disconnect();
  }
  void expect_equal_without_a_miss() {
    pass(1000);
    expect_equal();
    EXPECT_EQ(replica_session_->last_error(), "");
    EXPECT_EQ(connections_, 1);
  }
  Status append_patch(std::string_view patch, uint64_t base_error = 0) {
    const auto [key, row] = replica_.rows().front();
    LogRecordBuilder builder;
    const RowRef base = *replica_.keyspace->committed_row(key);
    builder.add_range_patch(key, patch, range_patch_base_of(*base.get()) + base_error);
    return replica_.applier->append(replica_.log().offset(), *builder.take());
  }

  std::string value_ = std::string(kValueBytes, 'v');
};

TEST_F(Patches, AChangeCostsWhatItChanges) {
  EXPECT_LT(change(primary_), 60U);
  put_field(primary_, "long", value_);
  const uint64_t before = primary_.log().offset();
  put_field(primary_, "short", "v");
  EXPECT_LT(primary_.log().offset() - before, 130U);
  expect_equal_without_a_miss();
}

TEST_F(Patches, AReplicaThatComesBackContinuesWithThem) {
  disconnect();
  for (int i = 0; i < 10; ++i) change(primary_);
  expect_equal_without_a_miss();
  EXPECT_EQ(copied_, 0);
}

TEST_F(Patches, DuringACopyTheFirstChangeOfARowIsWhole) {
  disconnect();
  change(primary_);
  outrun_backlog();
  while (replica_session_->state() != ReplicaSession::State::kCopying)
    (void)(turn_replica() | turn_primary());
  EXPECT_GT(change(primary_), kValueBytes);
  EXPECT_LT(change(primary_), 60U);
  expect_equal_without_a_miss();
  EXPECT_GT(copied_, 0);
}

TEST_F(Patches, ARowThatChangesJustBeforeTheFreezeIsNoBaseDuringTheCopy) {
  disconnect();
  outrun_backlog();
  while (turn_replica()) {
  }
  const PrimarySession::Ready ready = primary_session_->take_ready(now_);
  ASSERT_TRUE(ready.answer);
  change(primary_);
  const Result<std::string> frozen = answer_work(*ready.answer);
  EXPECT_GT(change(primary_), kValueBytes);
  primary_session_->answered(frozen, now_);
  change(primary_);
  expect_equal_without_a_miss();
}

TEST_F(Patches, ACopyThatBreaksOffLetsThemBeginAgain) {
  disconnect();
  outrun_backlog();
  while (copied_ == 0) (void)(turn_replica() | turn_primary());
  primary_session_.reset();
  EXPECT_LT(change(primary_), 60U);
}

TEST_F(Patches, AReplicaThatHasDiscardedItsTailIsSentNone) {
  write_on_both_sides([&] { ASSERT_TRUE(replica_.put("long", "short").ok()); });
  change(primary_);
  expect_equal_without_a_miss();
  EXPECT_GT(copied_, 0);
}

TEST_F(Patches, ATailWithPatchesIsDiscarded) {
  write_on_both_sides([&] { EXPECT_LT(change(replica_), 60U); });
  ASSERT_TRUE(primary_.put("long", "short").ok());
  expect_equal_without_a_miss();
}

TEST_F(Patches, AReplicaThatOwesRowsIsSentNone) {
  disconnect();
  change(primary_);
  LogRecordBuilder copied;
  copied.add_row(primary_.rows().front().first, primary_.rows().front().second);
  ASSERT_TRUE(replica_.applier->merge(*copied.take(), {id('a'), primary_.log().offset()}).ok());
  expect_equal_without_a_miss();
}

TEST_F(Patches, AReplicaKnowsOfThoseInItsBacklog) {
  const uint64_t before = primary_.log().offset();
  EXPECT_FALSE(replica_.log().has_patch_from(0));
  change(primary_);
  settle();
  ASSERT_TRUE(replica_.applier->begin_lineage(id('b')).ok());
  EXPECT_TRUE(replica_.log().has_patch_from(before));
  EXPECT_FALSE(replica_.log().has_patch_from(replica_.log().offset()));
}

TEST_F(Patches, AFlushedRowIsNoBase) {
  Tick tick(*primary_.keyspace);
  tick.begin_command(primary_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  tick.flush_db(0);
  ASSERT_TRUE(tick.commit().ok());
  EXPECT_GT(change(primary_), kValueBytes);
}

// As after a fault of a disk. A merge would keep the field, so the replica must discard its row.
TEST_F(Patches, AReplicaWithAnotherRowIsMendedWhileTheRowKeepsChanging) {
  options_.check_interval_ms = 60'000;
  put_field(primary_, "long", value_);
  disconnect();
  pass(1000);
  Store elsewhere(300);
  ASSERT_TRUE(elsewhere.applier->begin_lineage(id('e')).ok());
  put_field(elsewhere, "stranger", "v");
  const LogPoint here{id('a'), primary_.log().offset()};
  ASSERT_TRUE(replica_.applier->merge(*elsewhere.log().read(0, SIZE_MAX), here).ok());
  for (int i = 0; i < 300; ++i, now_ += 10) {
    put_field(primary_, "count", std::to_string(i));
    for (int turn = 0; turn < 4; ++turn) (void)(turn_replica() | turn_primary());
  }
  pass(1000);
  expect_equal();
  EXPECT_EQ(connections_, 2);
  EXPECT_NE(replica_session_->last_error().find("(key 'hash')"), std::string::npos);
  EXPECT_EQ(primary_session_->mended_rows(), 0U) << "no check was needed";
  EXPECT_LT(change(primary_), 60U);
}

TEST_F(Patches, APatchOfAnotherBaseChangesNoRowAndNoOffset) {
  const uint64_t offset = replica_.log().offset();
  EXPECT_TRUE(append_patch("\x64\x05x", /*base_error=*/1).is(StatusCode::kNotFound));
  EXPECT_EQ(replica_.rows(), primary_.rows());
  EXPECT_EQ(replica_.log().offset(), offset);
}

TEST_F(Patches, IllFormedOnesAreRefused) {
  const std::string_view kBeyondTheRow = "\xff\x7f\x05x";
  const std::string_view kCutOff = "\x64\x09x";
  const std::string_view kWithMoreBehind = "\x64\x05xy";
  const std::string_view kOfAnUnknownKind("\x00\x05\x3f", 3);
  for (const std::string_view patch : {kBeyondTheRow, kCutOff, kWithMoreBehind, kOfAnUnknownKind}) {
    EXPECT_TRUE(append_patch(patch).is(StatusCode::kCorruption));
    EXPECT_EQ(replica_.rows(), primary_.rows());
    EXPECT_EQ(replica_.log().position(), primary_.log().position());
  }
}

TEST_F(Patches, ElementsOfAnotherVersionOfTheRowChangeNothing) {
  put_field(primary_, "long", value_);
  put_field(primary_, "short", "1");
  settle();
  const auto rows = replica_.rows();
  put_field(primary_, "short", "2");
  const uint64_t behind_missed = primary_.log().offset();
  put_field(primary_, "other", "3");
  const std::string record = *primary_.log().read(behind_missed, SIZE_MAX);
  EXPECT_TRUE(replica_.applier->append(replica_.log().offset(), record).is(StatusCode::kNotFound));
  EXPECT_EQ(replica_.rows(), rows);
}

TEST_F(Patches, APrimaryTakesNoneOver) {
  const uint64_t before = primary_.log().offset();
  change(primary_);
  const std::string record = *primary_.log().read(before, SIZE_MAX);
  EXPECT_TRUE(primary_.applier->take_over(record, RowSender::kPeer).is(StatusCode::kCorruption));

  put_field(primary_, "long", value_);
  const uint64_t before_field = primary_.log().offset();
  put_field(primary_, "short", "v");
  const std::string of_field = *primary_.log().read(before_field, SIZE_MAX);
  EXPECT_TRUE(primary_.applier->take_over(of_field, RowSender::kPeer).is(StatusCode::kCorruption));
}

}  // namespace
}  // namespace syntropy

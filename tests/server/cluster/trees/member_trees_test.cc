// The trees of two members that share one log: the follower only replays, and the roles change.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/row/local_keys.h"
#include "storage/types/hash.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/server/cluster/trees/tree_node.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

class TreeMember final : private PurgeFilter {
 public:
  TreeMember(uint64_t seed, ManualClock& clock)
      : disk_(seed, this,
              {.buffer_bytes = 48 << 10,
               .is_member = true,
               .backlog_bytes = UINT32_MAX,
               .awaits_listener = true}),
        clock_(clock),
        writer_(seed << 20) {
    open();
  }

  MemoryDisk& disk() { return disk_; }
  CommitLog& log() { return *disk_.engine().log(); }
  Keyspace& keyspace() { return *keyspace_; }
  MemberKeyspace& member() { return *member_; }
  RowTrees& trees() { return *trees_; }

  void compact() {
    ASSERT_TRUE(keyspace_->settle_purge().ok());
    ASSERT_TRUE(disk_.tables().compact({}, {}).ok());
  }
  /// How many dead rows its compactions and write-backs have dropped.
  uint64_t dropped() const { return dropped_; }

  void crash(bool loses_power) {
    member_.reset();
    trees_.reset();
    keyspace_.reset();
    purge_.reset();
    loses_power ? disk_.lose_power() : disk_.kill();
    open();
  }

 private:
  bool may_drop(std::string_view key, std::string_view value) const override {
    const bool drops = purge_ != nullptr && purge_->may_drop(key, value);
    dropped_ += drops ? 1 : 0;
    return drops;
  }

  void open() {
    ASSERT_TRUE(disk_.open().ok());
    KeyspaceOptions options;
    options.databases = 2;
    options.new_writer_id = ++writer_;
    options.part_limits.elements = options.part_limits.wide_elements = 6;
    purge_ = std::make_unique<PurgePolicy>(PurgePolicy::Mode::kImmediate);
    keyspace_ = *Keyspace::open(disk_.engine(), clock_, *purge_, options);
    trees_ = *RowTrees::open(*keyspace_, {.dir = dir_ / "trees", .background = false});
    member_ = *MemberKeyspace::open(*keyspace_);
  }

  TempDir dir_;
  std::unique_ptr<PurgePolicy> purge_;
  mutable uint64_t dropped_ = 0;
  MemoryDisk disk_;
  ManualClock& clock_;
  WriterId writer_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  std::unique_ptr<MemberKeyspace> member_;
};

class TreeShard {
 public:
  explicit TreeShard(uint64_t seed)
      : random_(seed), one_(2 * seed + 1, clock_), other_(2 * seed + 2, clock_) {
    EXPECT_TRUE(leader_->member().lead(LineageId::random(random_)).ok());
  }

  TreeMember& leader() { return *leader_; }
  TreeMember& follower() { return *follower_; }

  void run(const std::function<void(Tick&)>& body) {
    clock_.advance_ms(random_.below(60));
    Tick tick(leader_->keyspace());
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    const Status committed = tick.commit();
    // A leader refuses while too much waits for its follower.
    EXPECT_TRUE(committed.ok() || committed.is(StatusCode::kUnavailable)) << committed.message();
  }
  void put(const std::string& key) {
    run([&](Tick& tick) { tick.put(0, key, RowKind::kString, std::to_string(random_.next()), 0); });
  }
  void flush_all() {
    run([](Tick& tick) {
      tick.flush_db(0);
      tick.flush_db(1);
    });
  }

  /// Both have all of the log, and it is committed. The follower has yet to apply it.
  void ship() {
    ASSERT_TRUE(leader_->disk().engine().sync().ok());
    const uint64_t from = follower_->log().state().end;
    const uint64_t end = leader_->log().state().end;
    std::string commits;
    while (from + commits.size() < end) {
      const auto piece = leader_->log().read(from + commits.size(), 1 << 20, ReadTier::kDisk);
      ASSERT_TRUE(piece.ok()) << piece.status().message();
      commits += piece->bytes;
    }
    const Status appended = commits.empty() ? Status() : follower_->log().append(commits);
    ASSERT_TRUE(appended.ok()) << appended.message();
    ASSERT_TRUE(follower_->disk().engine().sync().ok());
    leader_->log().set_committed(end);
    follower_->log().set_committed(end);
  }

  /// The former leader takes back all that it has not shipped.
  void fail_over(bool crashes) {
    const uint64_t common = follower_->log().state().end;
    if (crashes) leader_->crash(random_.one_in(2));
    ASSERT_TRUE(leader_->member().follow().ok());
    std::swap(leader_, follower_);
    ASSERT_TRUE(leader_->member().lead(LineageId::random(random_)).ok());
    const Status cut = follower_->member().truncate(common);
    ASSERT_TRUE(cut.ok()) << cut.message();
  }

  void expect_equal() {
    ship();
    while (follower_->log().state().applied < leader_->log().state().end)
      ASSERT_TRUE(follower_->member().apply(UINT32_MAX).ok());
    expect_sums_of_records(leader_->trees());
    expect_sums_of_records(follower_->trees());
    const Result<RowTrees::Frozen> ours = leader_->trees().freeze(SlotRanges::all(), {});
    const Result<RowTrees::Frozen> theirs = follower_->trees().freeze(SlotRanges::all(), {});
    ASSERT_TRUE(ours.ok() && theirs.ok());
    EXPECT_TRUE(ours->tree->node(0, 0) == theirs->tree->node(0, 0));
    EXPECT_TRUE(ours->keys == theirs->keys && ours->index_sums == theirs->index_sums);
  }
  uint64_t stale_slots() {
    return leader_->trees().stats().stale_slots + follower_->trees().stats().stale_slots;
  }

  void take_random_step(bool flushes) {
    TreeMember& any = random_.one_in(2) ? *leader_ : *follower_;
    const uint64_t draw = random_.below(200);
    if (draw < 110) {
      run([&](Tick& tick) { change_keys(tick); });
    } else if (draw < 116) {
      (void)PartSweeper(leader_->keyspace()).step();  // a leader may refuse
    } else if (draw < 136) {
      ship();
    } else if (draw < 166) {
      EXPECT_TRUE(follower_->member().apply(random_.below(20'000)).ok());
    } else if (draw < 180) {
      (void)any.trees().access({});
    } else if (draw < 186) {
      expect_sums_of_records(any.trees());
    } else if (draw < 187) {
      EXPECT_TRUE(any.trees().save().ok());
    } else if (draw < 190) {
      follower_->crash(random_.one_in(2));
    } else if (draw < 195) {
      fail_over(/*crashes=*/random_.one_in(3));
    } else if (draw < 197 || !flushes) {
      expect_equal();
    } else if (draw < 199) {
      flush_all();
    } else {
      run([](Tick& tick) { tick.flush_db(1); });
    }
  }

  /// What lets rows die without a write, and what takes dead rows at other times on each member.
  void take_step_of_time() {
    const uint64_t draw = random_.below(100);
    if (draw < 30) {
      run([&](Tick& tick) { expire_part_of_hash(tick); });
    } else if (draw < 60) {
      const Status drained = expire_due(leader_->keyspace(), clock_.wall_ms(), 5).status();
      EXPECT_TRUE(drained.ok() || drained.is(StatusCode::kUnavailable)) << drained.message();
    } else if (draw < 96) {
      (random_.one_in(2) ? leader_ : follower_)->compact();
    } else if (draw < 98) {
      clock_.advance_ms(random_.below(8000));
    } else {
      clock_.set_wall_ms(clock_.wall_ms() - random_.below(random_.one_in(2) ? 800 : 8000));
    }
  }

 private:
  void expire_part_of_hash(Tick& tick) {
    const auto db = static_cast<uint16_t>(random_.below(2));
    const std::string hash = "hash" + std::to_string(random_.below(3));
    const uint64_t later = tick.now_ms() + 1 + random_.below(600);
    if (random_.one_in(8)) {
      tick.set_expiry(db, hash, later);
      return;
    }
    const std::string field = std::to_string(random_.below(200));
    ElementChange change{field, ElementChange::What::kPut, "v", later};
    tick.change_elements(db, hash, RowKind::kHash, {&change, 1});
  }
  void change_keys(Tick& tick) {
    for (uint64_t left = 1 + random_.below(4); left != 0; --left) {
      const auto db = static_cast<uint16_t>(random_.below(2));
      const std::string key = "key" + std::to_string(random_.below(25));
      const std::string hash = "hash" + std::to_string(random_.below(3));
      const uint64_t later = tick.now_ms() + 1 + random_.below(600);
      const uint64_t draw = random_.below(40);
      if (draw < 12) {
        const size_t bytes = random_.one_in(3) ? 2500 : random_.below(300);
        tick.put(db, key, RowKind::kString, std::string(bytes, 'v'), random_.one_in(3) ? later : 0);
      } else if (draw < 19) {
        tick.set_expiry(db, key, later);
      } else if (draw < 22) {
        tick.erase(db, key);
      } else if (draw < 26) {
        tick.drain_expired(5);
      } else if (draw < 39) {
        add_field(tick, db, hash, std::to_string(random_.below(200)), "v");
      } else {
        tick.erase(db, hash);
      }
    }
  }

  SeededRandom random_;
  ManualClock clock_;
  TreeMember one_;
  TreeMember other_;
  TreeMember* leader_ = &one_;
  TreeMember* follower_ = &other_;
};

TEST(MemberTrees, NoSlotIsStaleAfterTruncationsKillsAndLossesOfPower) {
  for (uint64_t seed = 1; seed <= soak_rounds(3) && !HasFailure(); ++seed) {
    TreeShard shard(seed);
    for (int step = 0; step < 1200 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      shard.take_random_step(/*flushes=*/false);
      EXPECT_EQ(shard.stale_slots(), 0U);
    }
    shard.expect_equal();
    EXPECT_GT(shard.follower().log().state().written_back, 0U);
    EXPECT_FALSE(
        scan(shard.follower().disk().engine(), kPartRecordsBegin, kPartRecordsEnd).empty());
  }
}

TEST(MemberTrees, StayRightWhenFlushesAreTakenBackToo) {
  for (uint64_t seed = 1; seed <= soak_rounds(2) && !HasFailure(); ++seed) {
    TreeShard shard(1000 + seed);
    for (int step = 0; step < 1000 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      shard.take_random_step(/*flushes=*/true);
    }
    shard.expect_equal();
  }
}

TEST(MemberTrees, StayEqualThoughEachMemberCompactsByItselfAndTheClockJumps) {
  for (uint64_t seed = 1; seed <= soak_rounds(3) && !HasFailure(); ++seed) {
    TreeShard shard(2000 + seed);
    for (int step = 0; step < 800 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      shard.take_random_step(/*flushes=*/seed % 2 == 0);
      shard.take_step_of_time();
    }
    shard.expect_equal();
    EXPECT_GT(shard.leader().dropped(), 0U);
    EXPECT_GT(shard.follower().dropped(), 0U);
  }
}

TEST(MemberTrees, AReaderSeesTheLastValueThatEachWaitingSegmentHasGivenARow) {
  TreeShard shard(1);
  for (int segments = 0; segments < 3; ++segments) {
    shard.put("key");
    shard.put("key");
    ASSERT_TRUE(shard.leader().log().begin_segment().ok());
  }
  ASSERT_EQ(shard.leader().log().state().written_back, 0U);
  expect_sums_of_records(shard.leader().trees());
  shard.expect_equal();
}

TEST(MemberTrees, AFormerLeaderTakesBackWhatItsReadersHaveCounted) {
  TreeShard shard(1);
  shard.put("stays");
  shard.ship();
  shard.put("stays");
  shard.put("goes");
  EXPECT_EQ(shard.leader().trees().access(SlotRanges::all())->tree().rows(), 2U);
  shard.fail_over(/*crashes=*/false);
  EXPECT_EQ(shard.stale_slots(), 0U);
  EXPECT_EQ(shard.follower().trees().stats().rows, 1U);
  shard.expect_equal();
}

TEST(MemberTrees, AFlushThatIsTakenBackHasTheRowsReadAgain) {
  for (const bool is_of_all : {false, true}) {
    TreeShard shard(1);
    shard.put("key");
    ASSERT_TRUE(shard.leader().log().begin_segment().ok());
    shard.put("other");
    shard.ship();
    ASSERT_TRUE(shard.leader().disk().engine().flush().ok());
    is_of_all ? shard.flush_all() : shard.run([](Tick& tick) { tick.flush_db(0); });
    expect_sums_of_records(shard.leader().trees());
    shard.fail_over(/*crashes=*/false);
    shard.expect_equal();
    EXPECT_EQ(shard.follower().trees().stats().rows, 2U);
  }
}

TEST(MemberTrees, AFollowerCoversDeadRowsOnceItsLeaderIsASite) {
  TreeShard shard(1);
  shard.put("key");
  shard.run([](Tick& tick) { tick.erase(0, "key"); });
  shard.expect_equal();
  ASSERT_TRUE(shard.leader().keyspace().become_site().ok());
  shard.put("other");
  shard.run([](Tick& tick) { tick.erase(0, "other"); });
  shard.expect_equal();
  EXPECT_GE(shard.follower().trees().stats().rows, 1U);
}

TEST(MemberTrees, AFollowerWithADeadRowOfItsOwnIsRightAgainOnceItDistrustsItsSums) {
  TreeShard shard(1);
  shard.put("other");
  shard.expect_equal();
  std::string row_key;
  std::string tombstone;
  encode_row_key(0, "deleted", {}, &row_key);
  encode_row({RowKind::kTombstone, {1, 1}, 0, {}}, &tombstone);
  TreeMember& follower = shard.follower();
  ASSERT_TRUE(follower.log().write_to_tables(std::array{TableRecord{row_key, tombstone}}).ok());
  ASSERT_TRUE(shard.leader().keyspace().become_site().ok());
  const auto replay = [&] {
    shard.ship();
    ASSERT_TRUE(follower.member().apply(UINT32_MAX).ok());
  };
  replay();
  expect_sums_of_records(follower.trees());
  shard.put("deleted");
  replay();
  EXPECT_EQ(follower.trees().stats().rows, 3U) << "the commit has no mark of the tombstone";
  follower.trees().distrust();
  shard.expect_equal();
  EXPECT_EQ(follower.trees().stats().rows, 2U);
}

class CompactingEngine final : public LoggedMemoryEngine {
 public:
  EngineStats stats() const override {
    EngineStats figures = LoggedMemoryEngine::stats();
    figures.more = {{"rocksdb_running_compactions", is_compacting ? "1" : "0"}};
    ++looks;
    return figures;
  }

  std::atomic<bool> is_compacting{false};
  mutable std::atomic<uint64_t> looks{0};
};

TEST(MemberTrees, CountNoDeadRowThatAnOlderCompactionDropsAtANewSite) {
  CompactingEngine engine;
  engine.disk().kill();
  engine.disk().options().is_member = true;
  ASSERT_TRUE(engine.disk().open().ok());
  std::string row_key;
  std::string tombstone;
  ASSERT_EQ(slot_of("{06S}"), 0) << "the thread rebuilds this slot first";
  encode_row_key(0, "{06S}", {}, &row_key);
  encode_row({RowKind::kTombstone, {1, 1}, 0, {}}, &tombstone);
  ManualClock clock;
  SeededRandom random(1);
  PurgePolicy purge(PurgePolicy::Mode::kImmediate);
  KeyspaceOptions options;
  options.new_writer_id = 1;
  const std::unique_ptr<Keyspace> keyspace = *Keyspace::open(engine, clock, purge, options);
  const std::unique_ptr<RowTrees> trees = *RowTrees::open(*keyspace, {});
  const std::unique_ptr<MemberKeyspace> member = *MemberKeyspace::open(*keyspace);
  ASSERT_TRUE(member->lead(LineageId::random(random)).ok());
  ASSERT_TRUE(engine.log()->write_to_tables(std::array{TableRecord{row_key, tombstone}}).ok());

  engine.is_compacting = true;
  ASSERT_TRUE(keyspace->become_site().ok());
  const uint64_t looks = engine.looks;
  const auto has_begun = [&] { return trees->stats().stale_slots != kSlotCount; };
  while (engine.looks < looks + 2 && !has_begun()) std::this_thread::yield();
  ASSERT_TRUE(engine.log()->write_to_tables(std::array{TableRecord{row_key, std::nullopt}}).ok());
  engine.is_compacting = false;
  while (!has_begun()) std::this_thread::yield();
  ASSERT_TRUE(trees->make_ready().ok());
  EXPECT_EQ(trees->stats().rows, 0U);
  expect_sums_of_records(*trees);
}

TEST(MemberTrees, AreTakenWithASnapshotAndGoOnFromItsOffset) {
  TreeShard shard(1);
  for (int i = 0; i < 50; ++i) shard.put("key" + std::to_string(i));
  TreeMember& leader = shard.leader();
  TreeMember& follower = shard.follower();
  Result<LogPoint> point = Status::unavailable("not yet");
  const Result<RowTrees::Frozen> frozen =
      leader.trees().freeze(SlotRanges::all(), [&] { point = leader.log().begin_segment(); });
  ASSERT_TRUE(frozen.ok() && point.ok());
  shard.put("key1");

  ASSERT_TRUE(follower.member().begin_install().ok());
  follower.trees().begin_install();
  follower.crash(/*loses_power=*/true);
  EXPECT_TRUE(follower.trees().make_ready().is(StatusCode::kUnavailable));
  const auto at = leader.disk().engine().iterate({}, {}, frozen->rows.snapshot.get());
  for (at->seek({}); at->valid(); at->next()) {
    const TableRecord record{at->key(), at->value()};
    if (is_engine_record(record.key)) continue;
    ASSERT_TRUE(follower.member().write_to_tables({&record, 1}).ok());
  }
  ASSERT_TRUE(
      follower.member().finish_install(leader.log().position().history, point->offset).ok());
  ASSERT_TRUE(follower.trees()
                  .finish_install({std::make_unique<Tree>(*frozen->tree), frozen->keys,
                                   frozen->index_sums, frozen->databases})
                  .ok());
  follower.crash(/*loses_power=*/true);
  EXPECT_EQ(shard.stale_slots(), 0U);
  shard.expect_equal();
  EXPECT_EQ(follower.trees().stats().rows_read, 0U);
}

}  // namespace
}  // namespace syntropy::testing

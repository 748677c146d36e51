// The first start of a shard whose members have stores of version 1.x, on whole nodes.
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/text_coding.h"
#include "storage/keyspace/libraries.h"
#include "storage/row/local_records.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/support/old_unit.h"

namespace syntropy::testing {
namespace {

class OldShard : public QuorumScene {
 protected:
  using Keys = std::set<std::string>;
  enum class Mode : uint8_t { kStrict, kMerging };

  // Node 0 becomes the primary, and all members get three keys.
  void SetUp() override {
    form(1, 3);
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
    for (const char* const key : {"stale", "deleted", "kept"})
      ASSERT_EQ(set_nx(node(0), key, WriteAcks::kAll), Reply::kAbsent);
    run(kCommitStoredMs);
  }

  // The same bytes on all members. They name no term.
  static History without_terms(History history) {
    char letter = 'a';
    for (Lineage& lineage : history)
      lineage.id = *LineageId::from_bytes(std::string(LineageId::kBytes, letter++));
    return history;
  }
  /// Stops all members. Each gets the records in which version 1.x has kept its position.
  void stop_as_old_version(Mode mode) {
    for (const auto& member : nodes_) {
      if (member->up()) member->kill();
    }
    for (const auto& member : nodes_) {
      const LogPosition position = member->log().position();
      std::string history;
      encode_history(mode == Mode::kStrict ? position.history : without_terms(position.history),
                     &history);
      member->disk().options().is_member = false;
      ASSERT_TRUE(member->disk().open().ok());
      Engine& engine = member->engine();
      ASSERT_TRUE(testing::put(engine, meta_key("replication/history"), history).ok());
      ASSERT_TRUE(
          testing::put(engine, meta_key("replication/offset"), encode_u64(position.offset)).ok());
      ASSERT_TRUE(engine.put_own("cluster/ships-log", std::nullopt).ok());
      if (mode == Mode::kMerging) {
        ASSERT_TRUE(engine.put_own("cluster/shard", std::nullopt).ok());
      }
      ASSERT_TRUE(engine.sync().ok());
      member->disk().kill();
    }
  }
  void write_and_delete(SimNode& primary) {
    ASSERT_TRUE(put(primary, "stale").ok());
    ASSERT_TRUE(erase(primary, "deleted").ok());
    run(kCommitStoredMs);
  }
  /// Node 0 runs `tail` while it is cut off. Its successor writes too.
  void replace_primary(const std::function<void(Tick&)>& tail) {
    cut_off(0);
    ASSERT_TRUE(node(0).write(node(0).generation(), tail).ok());
    node(0).kill();
    SimNode* const heir = await_leader();
    ASSERT_NE(heir, nullptr);
    heal(0);
    write_and_delete(*heir);
  }
  static void put_new_key(Tick& tick) { tick.put(0, "new", RowKind::kString, "v", 0); }

  /// The member `late` starts when the others serve. Returns the primary once all have its log. Null: they don't.
  SimNode* upgrade(Mode mode, size_t late) {
    stop_as_old_version(mode);
    for (const auto& member : nodes_) {
      if (member->index() != late) member->start();
    }
    SimNode* const primary = await_leader();
    if (primary == nullptr) return nullptr;
    node(late).start();
    const auto is_converted = [&](const auto& member) {
      return !member->keyspace().covers_dead_rows() && member->is_member() &&
             (member.get() == primary || is_in_sync(*member, *primary));
    };
    if (!run_until([&] { return std::ranges::all_of(nodes_, is_converted); }, kFailoverMs))
      return nullptr;
    run(3 * settings_.node_timeout);  // so each replica has checked its rows
    return primary;
  }
  void expect_keys_of_last_primary() {
    for (const auto& member : nodes_) {
      EXPECT_TRUE(has_key(*member, "kept") && has_key(*member, "stale")) << member->name();
      EXPECT_EQ(member->keyspace().key_count(0), 2U) << member->name();
      EXPECT_EQ(member->cluster().replication().failed_checks, 0U) << member->name();
    }
  }
};

TEST_F(OldShard, AReplicaThatIsOnlyBehindSetsNothingAside) {
  node(2).kill();
  write_and_delete(node(0));
  SimNode* const primary = upgrade(Mode::kStrict, /*late=*/2);
  ASSERT_NE(primary, nullptr);
  expect_keys_of_last_primary();
  EXPECT_TRUE(primary->set_aside().empty());
}

TEST_F(OldShard, AMergingReplicaThatIsOnlyBehindSetsNothingAside) {
  node(2).kill();
  write_and_delete(node(0));
  SimNode* const primary = upgrade(Mode::kMerging, /*late=*/2);
  ASSERT_NE(primary, nullptr);
  expect_keys_of_last_primary();
  EXPECT_TRUE(primary->set_aside().empty());
}

TEST_F(OldShard, ATailThatWasNeverCommittedIsNoRollback) {
  replace_primary(put_new_key);
  SimNode* const primary = upgrade(Mode::kStrict, /*late=*/0);
  ASSERT_NE(primary, nullptr);
  expect_keys_of_last_primary();
  EXPECT_TRUE(primary->set_aside().empty());
}

TEST_F(OldShard, WhatOnlyAReplacedMergingPrimaryHasIsSetAside) {
  replace_primary(put_new_key);
  SimNode* const primary = upgrade(Mode::kMerging, /*late=*/0);
  ASSERT_NE(primary, nullptr);
  expect_keys_of_last_primary();
  Keys keys = primary->keys_set_aside();
  // The primary may have compacted its tombstone, and then can't tell that key from one that it never had.
  keys.erase("deleted");
  EXPECT_EQ(keys, Keys{"new"});
  EXPECT_EQ(primary->keyspace().set_aside().rollbacks, 0U);
}

TEST_F(OldShard, AnEntryWithTransactionsIsPassedOnAsItIs) {
  using namespace std::string_view_literals;
  const Unit unit{
      .time_ms = 5, .keys = {{{0, "k"}, true}}, .requests = {{"INCR", "k"}}, .reply = ":1\r\n"};
  std::string bytes(1, '\1');
  put_fixed64_le(&bytes, 7);
  put_varint64(&bytes, 1);
  put_varint64(&bytes, 0);
  put_text(&bytes, "k");
  encode_unit(unit, &bytes);
  encode_rows({}, &bytes);
  put_log_point({node(0).log().position().lineage(), 3}, &bytes);
  replace_primary([&](Tick& tick) {
    EXPECT_TRUE(write_library(tick, "\0entry/0123456789abcdef"sv, bytes).ok());
  });
  SimNode* const primary = upgrade(Mode::kMerging, /*late=*/0);
  ASSERT_NE(primary, nullptr);
  const std::vector<SetAsideEntry> entries = primary->set_aside();
  const auto entry = std::ranges::find(entries, uint64_t{7}, &SetAsideEntry::time_ms);
  ASSERT_TRUE(entry != entries.end());
  EXPECT_TRUE(entry->units == std::vector{unit});
}

}  // namespace
}  // namespace syntropy::testing

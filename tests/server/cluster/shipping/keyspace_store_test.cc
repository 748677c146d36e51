// What a node sets aside of a tail, with real commands. It is a part of follow_tests, which has the dispatcher.
#include "server/cluster/shipping/keyspace_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "membership/shard/lineage_mark.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/set_aside.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/part.h"
#include "tests/server/follow/member_node.h"

namespace syntropy::shipping {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::MemberNode;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

class KeyspaceStoreTest : public ::testing::Test {
 protected:
  KeyspaceStoreTest() { lead(former_, 1); }

  static KeyspaceStore store_of(MemberNode& node) {
    return {node.keyspace(), node.member(), nullptr};
  }
  void lead(MemberNode& node, Term term, bool is_reset = false) {
    ASSERT_TRUE(
        store_of(node).lead(make_lineage(LineageId::random(random_), term, is_reset), 0).ok());
  }
  void replicate(const std::vector<std::string>& words) {
    former_.ask(words);
    successor_.catch_up(former_);
  }
  // The former primary has restarted, so its readers don't see its tail.
  void fail_over(bool is_reset = false) {
    former_.restart(/*loses_power=*/false);
    lead(successor_, 2, is_reset);
  }
  void reply_early() {
    Tick tick(former_.keyspace());
    tick.begin_command(0, ReadTier::kDisk);
    tick.note_early_reply();
    ASSERT_TRUE(tick.commit().ok());
  }

  std::unique_ptr<Tail> open_tail(MemberNode& follower, MemberNode& primary) {
    const LogPosition theirs = primary.log().position();
    return *store_of(follower).open_tail(theirs.history,
                                         theirs.common_offset(follower.log().position()));
  }
  void send(Tail& tail, MemberNode& primary) {
    while (const std::optional<std::string> batch = *tail.next_batch()) {
      const Status kept = store_of(primary).set_aside(*batch);
      ASSERT_TRUE(kept.ok()) << kept.message();
    }
  }
  // Returns false if the tail needn't be set aside.
  bool hand_over() {
    const std::unique_ptr<Tail> tail = open_tail(former_, successor_);
    if (!tail) return false;
    EXPECT_TRUE(tail->is_in_log());
    send(*tail, successor_);
    return true;
  }

  static std::vector<SetAsideSummary> entries_of(MemberNode& node) {
    Tick tick(node.keyspace());
    tick.begin_command(0, ReadTier::kDisk);
    return *list_set_aside(tick);
  }
  // "key", or "key/element", with "-" before a deletion, and with "=value" behind a string.
  static std::vector<std::string> rows_aside(MemberNode& node) {
    std::vector<std::string> names;
    for (const SetAsideSummary& summary : entries_of(node)) {
      Tick tick(node.keyspace());
      tick.begin_command(0, ReadTier::kDisk);
      const SetAsideEntry entry = *read_set_aside(tick, summary.id);
      for (const auto& [row_key, bytes] : entry.rows) {
        const RowKeyView key = *decode_row_key(row_key);
        const RowView row = *decode_row(bytes);
        std::string& name = names.emplace_back(row.kind == RowKind::kTombstone ? "-" : "");
        name.append(key.key);
        if (!key.subkey.empty()) name.append("/").append(name_of(key));
        if (row.kind == RowKind::kString && !row.payload.empty())
          name.append("=").append(row.payload);
      }
    }
    return names;
  }

  SeededRandom random_{1};
  MemberNode former_{1};
  MemberNode successor_{2};
};

TEST_F(KeyspaceStoreTest, ATailOfWhichNoClientWasToldIsNotSetAside) {
  replicate({"SET", "a", "one"});
  former_.ask({"SET", "a", "two"});
  fail_over();
  EXPECT_FALSE(hand_over());
  EXPECT_LE(former_.state().applied, former_.state().committed);
}

TEST_F(KeyspaceStoreTest, AfterAResetTheLogNamesWritesAndDeletions) {
  for (const char* key : {"kept", "changed", "deleted"}) replicate({"SET", key, "old"});
  former_.ask({"SET", "changed", "first"});
  former_.ask({"SET", "changed", "last"});
  former_.ask({"DEL", "deleted"});
  former_.ask({"SET", "added", "new"});
  fail_over(/*is_reset=*/true);
  successor_.ask({"SET", "kept", "later"});
  successor_.ask({"SET", "changed", "later"});
  ASSERT_TRUE(hand_over());
  EXPECT_THAT(rows_aside(successor_),
              UnorderedElementsAre("changed=last", "-deleted", "added=new"));
  EXPECT_EQ(successor_.ask({"EXISTS", "added"}), ":0\r\n");

  // The link may break before the truncation.
  ASSERT_TRUE(hand_over());
  EXPECT_EQ(entries_of(successor_).size(), 1U);
}

TEST_F(KeyspaceStoreTest, TheFirstEarlyReplyIsFoundInTheTail) {
  replicate({"SET", "a", "one"});
  reply_early();
  former_.ask({"SET", "a", "told"});
  fail_over();
  ASSERT_TRUE(hand_over());
  EXPECT_THAT(rows_aside(successor_), ElementsAre("a=told"));
}

TEST_F(KeyspaceStoreTest, AnEarlyReplyThatWasCommittedCoversTheRestOfItsLineage) {
  reply_early();
  replicate({"SET", "a", "one"});
  former_.ask({"SET", "b", "told"});
  fail_over();
  ASSERT_TRUE(hand_over());
  EXPECT_THAT(rows_aside(successor_), ElementsAre("b=told"));
}

TEST_F(KeyspaceStoreTest, ATailThatWasCommittedIsARollback) {
  replicate({"SET", "a", "one"});
  former_.ask({"SET", "a", "two"});
  former_.commit(former_.state().end);
  ASSERT_TRUE(former_.log().sync_committed().ok());
  fail_over();
  ASSERT_TRUE(hand_over());
  EXPECT_THAT(rows_aside(successor_), ElementsAre("a=two"));
  EXPECT_THAT(entries_of(successor_).at(0).id, StartsWith("rollback-"));
}

TEST_F(KeyspaceStoreTest, AStoreThatLeavesItsShardWithItsRowsHasItsNewsSetAside) {
  lead(successor_, 1);
  former_.ask({"SET", "only here", "kept"});
  KeyspaceStore store = store_of(former_);
  store.forget_log(LineageId::random(random_));
  ASSERT_TRUE(store.follow().ok());
  former_.restart(/*loses_power=*/true);
  EXPECT_EQ(former_.state().end, 0U);
  EXPECT_EQ(former_.ask({"GET", "only here"}), "$4\r\nkept\r\n");
  const std::unique_ptr<Tail> tail = open_tail(former_, successor_);
  ASSERT_NE(tail, nullptr);
  EXPECT_FALSE(tail->is_in_log());
}

TEST_F(KeyspaceStoreTest, AStoreThatIsEmptiedLeadsWithNothingOfItsPast) {
  former_.ask({"SET", "a", "one"});
  KeyspaceStore store = store_of(former_);
  store.forget_log(std::nullopt);
  store.forget_log(LineageId::random(random_));
  ASSERT_TRUE(store.lead(make_lineage({}, 1, false), 0).ok());
  EXPECT_EQ(former_.ask({"DBSIZE"}), ":0\r\n");
  EXPECT_EQ(former_.log().position().history, (History{{make_lineage({}, 1, false), 0}}));
}

TEST_F(KeyspaceStoreTest, APartOfASnapshotIsCountedAnewBeforeItsLogBegins) {
  replicate({"SET", "a", "one"});
  replicate({"SET", "b", "two", "EX", "1000"});
  replicate({"SADD", "s", "1", "2", "3", "4", "5", "6", "7", "8", "9"});
  ASSERT_TRUE(successor_.member().begin_install().ok());
  const std::string counts = count_record_key(0);
  ASSERT_TRUE(
      successor_.member().write_to_tables(std::array{TableRecord{counts, std::nullopt}}).ok());
  lead(successor_, 2, /*is_reset=*/true);
  EXPECT_EQ(successor_.ask({"DBSIZE"}), ":3\r\n");

  // Nothing of the new lineage is synced or committed.
  successor_.restart(/*loses_power=*/true);
  lead(successor_, 3);
  EXPECT_EQ(successor_.ask({"DBSIZE"}), ":3\r\n");
  EXPECT_EQ(successor_.ask({"SCARD", "s"}), ":9\r\n");
}

TEST_F(KeyspaceStoreTest, AnUncommittedSnapshotThatTheNextPrimaryLacksIsNoRollback) {
  replicate({"SET", "a", "one"});
  const uint64_t committed = former_.state().committed;
  former_.ask({"SET", "b", "untold"});
  const uint64_t offset = former_.log().begin_segment()->offset;
  MemberNode third(3);
  ASSERT_TRUE(third.member().begin_install().ok());
  third.copy_records(former_);
  ASSERT_TRUE(
      third.member().finish_install(former_.log().position().history, offset, committed).ok());
  third.restart(/*loses_power=*/true);
  fail_over();
  EXPECT_EQ(open_tail(third, successor_), nullptr);
}

TEST_F(KeyspaceStoreTest, ARemovedElementIsSetAsideAndItsNeighborsAreNot) {
  for (const char* field : {"a", "b", "c", "d", "e", "f"}) replicate({"HSET", "h", field, "v"});
  former_.ask({"HDEL", "h", "b"});
  former_.ask({"HSET", "h", "g", "w"});
  fail_over(/*is_reset=*/true);
  ASSERT_TRUE(hand_over());
  EXPECT_THAT(rows_aside(successor_), UnorderedElementsAre("h", "-h/b", "h/g=w"));
}

TEST_F(KeyspaceStoreTest, ALongWriteThatHasNotEndedIsSetAsideWhole) {
  std::vector<std::string> words = {"SADD", "source"};
  for (int i = 0; i < 40; ++i) words.push_back("m" + std::to_string(i));
  replicate(words);
  former_.ask({"SUNIONSTORE", "s", "source"});
  ASSERT_EQ(former_.keyspace().spools().pending_count(), 1U);
  fail_over(/*is_reset=*/true);
  ASSERT_TRUE(hand_over());
  const std::vector<std::string> rows = rows_aside(successor_);
  for (int i = 0; i < 40; ++i) EXPECT_THAT(rows, Contains("s/m" + std::to_string(i)));
}

TEST_F(KeyspaceStoreTest, AFlushBecomesAnEntryWithoutRows) {
  replicate({"SET", "a", "one"});
  former_.ask({"FLUSHDB"});
  fail_over(/*is_reset=*/true);
  ASSERT_TRUE(hand_over());
  EXPECT_EQ(entries_of(successor_).size(), 1U);
  EXPECT_THAT(rows_aside(successor_), IsEmpty());
}

TEST_F(KeyspaceStoreTest, AnEntryThatWasNotCommittedIsPassedOn) {
  replicate({"SET", "a", "one"});
  former_.ask({"SET", "a", "two"});
  fail_over(/*is_reset=*/true);
  MemberNode third(3);
  third.catch_up(successor_);
  ASSERT_TRUE(hand_over());
  successor_.ask({"SET", "untold", "x"});
  successor_.restart(/*loses_power=*/false);
  lead(third, 3);
  const std::unique_ptr<Tail> tail = open_tail(successor_, third);
  ASSERT_NE(tail, nullptr);
  send(*tail, third);
  EXPECT_THAT(rows_aside(third), ElementsAre("a=two"));
}

TEST_F(KeyspaceStoreTest, WithoutASharedLineageAComparisonNamesTheRows) {
  lead(successor_, 2, /*is_reset=*/true);
  MemberNode empty(3);
  EXPECT_EQ(open_tail(empty, successor_), nullptr);

  former_.ask({"SET", "a", "one"});
  former_.restart(/*loses_power=*/false);
  const std::unique_ptr<Tail> tail = open_tail(former_, successor_);
  ASSERT_NE(tail, nullptr);
  ASSERT_FALSE(tail->is_in_log());
  const std::unique_ptr<EngineIterator> at = former_.engine().iterate({}, {}, nullptr);
  at->seek({});
  tail->add_difference(at->key(), /*is_here=*/true);
  send(*tail, successor_);
  EXPECT_THAT(rows_aside(successor_), ElementsAre("a=one"));
}

TEST_F(KeyspaceStoreTest, OnlyAPrimarySetsAsideAndOnlyABatch) {
  EXPECT_TRUE(store_of(successor_).set_aside("rows").is(StatusCode::kUnavailable));
  for (const char* bytes : {"", "rows", "\x01\x01\x01"})
    EXPECT_TRUE(store_of(former_).set_aside(bytes).is(StatusCode::kCorruption));
}

}  // namespace
}  // namespace syntropy::shipping

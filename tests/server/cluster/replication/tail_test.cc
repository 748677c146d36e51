// A node comes back with writes that its primary lacks. It never merges them. It discards them, and first has
// them set aside if a client may have seen them acknowledged.
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "membership/shard/lineage_mark.h"
#include "server/cluster/replication/tail/known_commit.h"
#include "storage/base/text_coding.h"
#include "storage/keyspace/libraries.h"
#include "storage/merge/set_aside.h"
#include "storage/row/collection_edit.h"
#include "storage/row/part.h"
#include "tests/server/cluster/replication/session_pair.h"
#include "tests/server/cluster/test_work.h"
#include "tests/support/old_unit.h"

namespace syntropy::testing {
namespace {

// `replica_` is the first primary, and `primary_` the one that replaces it.
class Tail : public SessionTest {
 protected:
  /// By key, or by "key/element": the value, or "(deleted)". A collection's own row has no value.
  using Values = std::map<std::string, std::string>;

  static LineageId of_term(Term term, bool is_reset = false) {
    return make_lineage(id('r'), term, is_reset);
  }
  /// As version 1.x has marked a lineage in merge mode.
  static LineageId marked(std::string_view mark, HlcStamp stamp) {
    std::string bytes = std::string(kRandomLineageBytes, 'm').append(mark);
    put_fixed64_le(&bytes, stamp);
    return *LineageId::from_bytes(bytes);
  }
  static void commit(Store& store, const std::function<void(Tick&)>& write) {
    store.clock.advance_ms(1);
    Tick tick(*store.keyspace);
    tick.begin_command(store.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    write(tick);
    ASSERT_TRUE(tick.commit().ok());
  }
  static void change_field(Store& store, const std::string& name, ElementChange::What what) {
    commit(store, [&](Tick& tick) {
      ElementChange change{name, what, "v"};
      tick.change_elements(0, "hash", RowKind::kHash, {&change, 1});
    });
  }

  /// Both nodes get three keys and a spread hash in that lineage, which the replica then goes on to write.
  void share(const LineageId& lineage) {
    for (Store* const store : {&primary_, &replica_})
      store->keyspace->shared().part_limits.elements = 2;
    ASSERT_TRUE(primary_.applier->stop_writing(LogApplier::Keep::kNothing).ok());
    ASSERT_TRUE(replica_.applier->begin_lineage(lineage).ok());
    for (const char* const key : {"stale", "deleted", "both"})
      ASSERT_TRUE(replica_.put(key, "old").ok());
    for (const char* const field : {"a", "b", "c", "d"})
      change_field(replica_, field, ElementChange::What::kPut);
    ASSERT_TRUE(primary_.applier->follow(replica_.log().position().history, 0, std::nullopt).ok());
    ASSERT_TRUE(primary_.applier->append(0, *replica_.log().read(0, SIZE_MAX)).ok());
    shared_stamp_ = replica_.keyspace->latest_stamp();
    replica_.clock.advance_ms(10);
  }
  void note_commit() {
    TestWork work(replica_.engine, [](const TestWork::Job& job) { job(); });
    const LogPosition position = replica_.log().position();
    KnownCommit(*replica_.keyspace, work).raise(term_of(position.lineage()), position.offset, now_);
  }
  void write_tail() {
    ASSERT_TRUE(replica_.put("new", "tail").ok());
    ASSERT_TRUE(replica_.put("both", "tail").ok());
    ASSERT_TRUE(replica_.erase("deleted").ok());
  }
  void answer_early() {
    commit(replica_, [](Tick& tick) { tick.note_early_reply(); });
  }
  /// The primary begins that lineage, and writes two of the shared keys.
  void fail_over(const LineageId& lineage) {
    primary_.clock.advance_ms(1000);
    ASSERT_TRUE(primary_.applier->begin_lineage(lineage).ok());
    ASSERT_TRUE(primary_.put("stale", "later").ok());
    ASSERT_TRUE(primary_.put("both", "later").ok());
  }
  /// Also expects that nothing of the tail has reached the primary's data.
  void come_back(LogApplier::Keep keep = LogApplier::Keep::kLog) {
    const Pairs before = data_of(primary_);
    ASSERT_TRUE(replica_.applier->stop_writing(keep).ok());
    new_replica();
    pass(2000);
    expect_equal();
    EXPECT_EQ(data_of(primary_), before);
  }

  static Pairs data_of(Store& store) {
    Pairs rows = store.rows();
    std::erase_if(rows, [](const auto& row) { return is_set_aside_row(row.first); });
    return rows;
  }
  std::map<std::string, SetAsideEntry> entries() {
    Tick tick(*primary_.keyspace);
    tick.begin_command(0, ReadTier::kDisk);
    std::map<std::string, SetAsideEntry> found;
    const Result<std::vector<SetAsideSummary>> list = list_set_aside(tick);
    for (const SetAsideSummary& entry : *list) found[entry.id] = *read_set_aside(tick, entry.id);
    return found;
  }
  /// Of the ordinary entries. Expects that there is no other.
  Values values_set_aside() {
    Values values;
    for (const auto& [entry_id, entry] : entries()) {
      EXPECT_FALSE(entry_id.starts_with("rollback-"));
      for (const auto& [row_key, bytes] : entry.rows) {
        const RowKeyView key = *decode_row_key(row_key);
        const RowView row = *decode_row(bytes);
        std::string name(key.key);
        if (!key.subkey.empty()) name.append("/").append(name_of(key));
        values[name] = row.kind == RowKind::kTombstone ? "(deleted)"
                       : row.kind == RowKind::kString  ? std::string(row.payload)
                                                       : "";
      }
    }
    return values;
  }

  const Values tail_ = {{"new", "tail"}, {"both", "tail"}, {"deleted", "(deleted)"}};
  HlcStamp shared_stamp_ = 0;
};

// --- what is set aside -----------------------------------------------------------------------------

TEST_F(Tail, ThatNobodyWasToldOfIsOnlyDiscarded) {
  share(of_term(1));
  note_commit();
  write_tail();
  fail_over(of_term(2));
  come_back();
  EXPECT_TRUE(entries().empty());
}

TEST_F(Tail, ThatWasAnsweredEarlyIsSetAsideWithoutStaleRows) {
  share(of_term(1));
  note_commit();
  write_tail();
  answer_early();
  fail_over(of_term(2));
  come_back();
  EXPECT_EQ(values_set_aside(), tail_);
}

TEST_F(Tail, IsOnlyDiscardedIfTheEarlyRepliesWereInALineageThatThePrimaryHas) {
  share(of_term(1));
  answer_early();
  ASSERT_TRUE(replica_.applier->begin_lineage(of_term(2)).ok());
  write_tail();
  fail_over(of_term(3));
  come_back();
  EXPECT_TRUE(entries().empty());
}

TEST_F(Tail, IsSetAsideAfterAReset) {
  share(of_term(1));
  note_commit();
  write_tail();
  fail_over(of_term(2, /*is_reset=*/true));
  ASSERT_TRUE(primary_.applier->begin_lineage(of_term(3)).ok());
  come_back();
  EXPECT_EQ(values_set_aside(), tail_);
}

TEST_F(Tail, IsOnlyDiscardedIfItsNodeHasFollowedTheReset) {
  share(of_term(1, /*is_reset=*/true));
  write_tail();
  fail_over(of_term(2));
  come_back();
  EXPECT_TRUE(entries().empty());
}

TEST_F(Tail, ThatWasCommittedIsARollback) {
  share(of_term(1));
  write_tail();
  note_commit();
  fail_over(of_term(2));
  come_back();
  ASSERT_EQ(entries().size(), 1U);
  EXPECT_TRUE(entries().begin()->first.starts_with("rollback-"));
}

TEST_F(Tail, ShowsTheElementsThatItHasRemovedAndNotThoseAddedSince) {
  share(of_term(1));
  note_commit();
  change_field(replica_, "b", ElementChange::What::kRemove);
  answer_early();
  fail_over(of_term(2));
  change_field(primary_, "added", ElementChange::What::kPut);
  change_field(primary_, "c", ElementChange::What::kRemove);
  come_back();
  EXPECT_EQ(values_set_aside(), (Values{{"hash", ""}, {"hash/b", "(deleted)"}}));
}

TEST_F(Tail, WithAFlushLeavesAnEntryWithoutRows) {
  share(of_term(1));
  note_commit();
  commit(replica_, [](Tick& tick) { tick.flush_db(0); });
  answer_early();
  fail_over(of_term(2));
  come_back();
  ASSERT_EQ(entries().size(), 1U);
  EXPECT_TRUE(entries().begin()->second.rows.empty());
}

// The leader has lost "deleted", which is older than its watermark. And it writes "both" without its old value.
TEST_F(Tail, HasAllThatALeaderWithoutWholeRowsLacks) {
  share(of_term(1));
  note_commit();
  std::string lost;
  encode_row_key(0, "deleted", {}, &lost);
  ASSERT_TRUE(primary_.applier->raise_watermark(shared_stamp_).ok());
  ASSERT_TRUE(primary_.applier->begin_discard().ok());
  ASSERT_TRUE(primary_.applier->discard({&lost, 1}).ok());
  fail_over(of_term(2, /*is_reset=*/true));
  come_back();
  EXPECT_EQ(values_set_aside(), (Values{{"deleted", "old"}, {"both", "old"}, {"stale", "old"}}));
}

TEST_F(Tail, OfANodeFromAnotherShardIsSetAsideWhateverWasFlushedOrPurgedHere) {
  ASSERT_TRUE(replica_.applier->begin_lineage(of_term(1)).ok());
  commit(replica_, [](Tick& tick) { tick.flush_db(0); });
  ASSERT_TRUE(replica_.put("theirs", "v").ok());
  primary_.clock.advance_ms(1000);
  commit(primary_, [](Tick& tick) { tick.flush_db(0); });
  ASSERT_TRUE(primary_.applier->purge(primary_.keyspace->latest_stamp(), {}).ok());
  come_back(LogApplier::Keep::kRows);
  EXPECT_EQ(entries().size(), 1U);
  EXPECT_EQ(values_set_aside(), (Values{{"theirs", "v"}}));
}

// --- stores of version 1.x -------------------------------------------------------------------------

TEST_F(Tail, OfAMergingPrimaryBeginsAtTheStampThatItsSuccessorHasMarked) {
  share(marked("begins", 1));
  write_tail();
  fail_over(marked("merges", shared_stamp_));
  ASSERT_TRUE(primary_.applier->begin_lineage(of_term(1)).ok());
  come_back();
  EXPECT_EQ(values_set_aside(), tail_);
}

TEST_F(Tail, OfLineagesWithoutMarksHasEveryRowThatDiffers) {
  share(id('o'));
  write_tail();
  fail_over(of_term(1));
  come_back();
  Values expected = tail_;
  expected["stale"] = "old";
  EXPECT_EQ(values_set_aside(), expected);
}

TEST_F(Tail, IsEmptyOnAMergingReplicaThatIsOnlyBehindAndOwesRows) {
  share(id('o'));
  fail_over(of_term(1));
  ASSERT_TRUE(primary_.erase("deleted").ok());
  change_field(primary_, "b", ElementChange::What::kRemove);
  ASSERT_TRUE(replica_.applier->stop_writing().ok());
  ASSERT_TRUE(replica_.applier->begin_discard().ok());
  come_back();
  EXPECT_TRUE(entries().empty());
}

TEST_F(Tail, IsEmptyOnAMergingReplicaWhoseLineageThePrimaryHasDropped) {
  share(id('o'));
  for (Term term = 1; term <= kMaxLineages; ++term) fail_over(of_term(term));
  ASSERT_TRUE(primary_.erase("deleted").ok());
  ASSERT_FALSE(primary_.log().position().common_offset(replica_.log().position()));
  come_back();
  EXPECT_TRUE(entries().empty());
}

TEST_F(Tail, HasTheOwedRowsOfAMergingReplicaThatThePrimaryLacks) {
  share(id('o'));
  Store lost_primary(300);
  ASSERT_TRUE(lost_primary.applier->begin_lineage(id('l')).ok());
  ASSERT_TRUE(lost_primary.put("copied", "v").ok());
  ASSERT_TRUE(replica_.applier->stop_writing().ok());
  ASSERT_TRUE(replica_.applier->merge(*lost_primary.log().read(0, SIZE_MAX), {id('l'), 9}).ok());
  fail_over(of_term(1));
  come_back();
  EXPECT_EQ(values_set_aside(), (Values{{"copied", "v"}}));
}

TEST_F(Tail, PassesAnEntryWithTransactionsOnAsItIs) {
  using namespace std::string_view_literals;
  share(id('o'));
  const Unit unit{
      .time_ms = 5, .keys = {{{0, "k"}, true}}, .requests = {{"INCR", "k"}}, .reply = ":1\r\n"};
  std::string bytes(1, '\1');
  put_fixed64_le(&bytes, 7);
  put_varint64(&bytes, 1);
  put_varint64(&bytes, 0);
  put_text(&bytes, "k");
  encode_unit(unit, &bytes);
  encode_rows({}, &bytes);
  put_log_point({id('o'), 3}, &bytes);
  commit(replica_, [&](Tick& tick) {
    EXPECT_TRUE(write_library(tick, "\0entry/0123456789abcdef"sv, bytes).ok());
  });
  fail_over(marked("merges", shared_stamp_));
  come_back();
  ASSERT_EQ(entries().size(), 1U);
  const SetAsideEntry entry = entries().at("0123456789abcdef");
  EXPECT_EQ(entry.time_ms, 7U);
  EXPECT_EQ(entry.units, std::vector{unit});
}

// --- on the way ------------------------------------------------------------------------------------

TEST_F(Tail, IsSyncedAtThePrimaryBeforeItsNodeRemovesARow) {
  share(id('o'));
  write_tail();
  fail_over(of_term(1));
  ASSERT_TRUE(replica_.applier->stop_writing().ok());
  new_replica();
  for (const size_t rows = replica_.rows().size(); replica_.rows().size() == rows; ++now_) {
    ASSERT_LT(now_, 5000U);
    turn_primary();
    turn_replica();
  }
  const Pairs rows = primary_.rows();
  const auto entry =
      std::ranges::find_if(rows, [](const auto& row) { return is_set_aside_row(row.first); });
  ASSERT_NE(entry, rows.end());
  std::string durable;
  EXPECT_TRUE(primary_.engine.get_durable(entry->first, &durable).ok());
  // Should the primary be replaced before a majority has the entry, it passes the entry on.
  const TailFacts facts = *read_tail_facts(*primary_.keyspace);
  const uint64_t before_entry = facts.position.offset - 1;
  EXPECT_TRUE(judge_tail(facts, {{of_term(1), 0}, {of_term(2), before_entry}}, before_entry));
}

// Offsets of the tail are none of the primary's log.
TEST_F(Tail, NeverCountsAsAcknowledged) {
  share(of_term(1));
  write_tail();
  fail_over(of_term(2));
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(primary_.put("more", std::string(150, 'x')).ok());
  ASSERT_TRUE(replica_.applier->stop_writing().ok());
  new_replica();
  for (; replica_.log().position() != primary_.log().position(); ++now_) {
    ASSERT_LT(now_, 5000U);
    ASSERT_TRUE(!primary_session_ || primary_session_->applied() == 0);
    turn_primary();
    turn_replica();
  }
  settle();
  expect_equal();
}

TEST_F(Tail, OfALaterTermIsNotTouched) {
  share(of_term(1));
  ASSERT_TRUE(replica_.applier->begin_lineage(of_term(3)).ok());
  write_tail();
  fail_over(of_term(2));
  const Pairs rows = replica_.rows();
  ASSERT_TRUE(replica_.applier->stop_writing().ok());
  new_replica();
  pass(500);
  EXPECT_NE(refusal_.find("later term"), std::string::npos);
  EXPECT_EQ(replica_.rows(), rows);
}

// The clock that the record notes must be that of the commit point, and not that of the moment of storing.
TEST_F(Tail, BeginsAtTheCommitPointThoughThatWasStoredLater) {
  share(of_term(1));
  const uint64_t committed = replica_.log().offset();
  write_tail();
  answer_early();
  TestWork work(replica_.engine, [](const TestWork::Job& job) { job(); });
  KnownCommit(*replica_.keyspace, work).raise(1, committed, now_);
  fail_over(of_term(2));
  come_back();
  EXPECT_EQ(values_set_aside()["both"], "tail");
}

}  // namespace
}  // namespace syntropy::testing

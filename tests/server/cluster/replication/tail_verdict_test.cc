#include "server/cluster/replication/tail/tail_verdict.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

// The replica's log ends at 200. Unless a test says otherwise, it is its primary's and committed up to 100.
class Tail : public ::testing::Test {
 protected:
  LineageId of_term(Term term, bool is_reset = false) {
    return make_lineage(LineageId::random(random_), term, is_reset);
  }
  static TailFacts replica(History history) {
    TailFacts facts{.committed = 100};
    facts.position.history = std::move(history);
    facts.position.offset = 200;
    return facts;
  }

  SeededRandom random_{1};
  const LineageId first_ = of_term(1);
  const LineageId termless_ = *LineageId::from_bytes(std::string(LineageId::kBytes, 'o'));
  const History primary_ = {{first_, 0}, {of_term(3), 100}};
  const TailFilter all_rows_{.takes_only_news = false};
};

TEST_F(Tail, ATailThatNobodyWasToldOfIsOnlyDiscarded) {
  EXPECT_FALSE(judge_tail(replica({{first_, 0}}), primary_, 100));
}

TEST_F(Tail, ATailThatWasAnsweredEarlyIsSetAside) {
  TailFacts facts = replica({{first_, 0}});
  facts.early_reply_lineage = first_;
  EXPECT_TRUE(judge_tail(facts, primary_, 100) == all_rows_);
}

TEST_F(Tail, EarlyRepliesInALineageThatThePrimaryHasDoNotCount) {
  TailFacts facts = replica({{first_, 0}, {of_term(2), 100}});
  facts.early_reply_lineage = first_;
  EXPECT_FALSE(judge_tail(facts, primary_, 100));
}

TEST_F(Tail, ATailIsSetAsideAfterAResetThatItsNodeHasMissed) {
  const LineageId reset = of_term(2, /*is_reset=*/true);
  const History primary = {{first_, 0}, {reset, 100}, {of_term(3), 150}};
  EXPECT_TRUE(judge_tail(replica({{first_, 0}}), primary, 100) == all_rows_);
  EXPECT_FALSE(judge_tail(replica({{first_, 0}, {reset, 100}}), primary, 150));
}

TEST_F(Tail, AReplicaThatIsMerelyBehindAResetHasOnlyItsNewsSetAside) {
  const History primary = {{first_, 0}, {of_term(2, /*is_reset=*/true), 250}};
  EXPECT_TRUE(judge_tail(replica({{first_, 0}}), primary, 200) == TailFilter());
}

TEST_F(Tail, ATailThatWasCommittedIsARollback) {
  TailFacts facts = replica({{first_, 0}});
  facts.committed = 101;
  EXPECT_TRUE(judge_tail(facts, primary_, 100) ==
              (TailFilter{.is_rollback = true, .takes_only_news = false}));
}

TEST_F(Tail, ALeaderWithoutItsHistoryMayLackAnyRow) {
  const History primary = {{of_term(2, /*is_reset=*/true), 500}};
  EXPECT_TRUE(judge_tail(replica({{first_, 0}}), primary, std::nullopt) == all_rows_);
}

TEST_F(Tail, AReplicaWhoseLineageThePrimaryHasDroppedIsOnlyBehind) {
  EXPECT_FALSE(judge_tail(replica({{first_, 0}}), {{of_term(20), 500}}, std::nullopt));
}

TEST_F(Tail, NewsOfAStoreFromElsewhereAreSetAsideWhateverWasFlushedHere) {
  EXPECT_TRUE(judge_tail(replica({{termless_, 0}}), primary_, std::nullopt) ==
              (TailFilter{.is_of_shard = false}));
}

}  // namespace
}  // namespace syntropy

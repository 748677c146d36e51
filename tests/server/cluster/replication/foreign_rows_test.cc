// Rows of slots that belong to another shard, in comparisons of a replica with its primary: the copies
// of a move that was broken off, say. They may be the only ones.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy::testing {
namespace {

class ForeignRowsTest : public ::testing::Test {
 protected:
  ForeignRowsTest() {
    EXPECT_TRUE(primary_.applier->begin_lineage(id('a')).ok());
    EXPECT_TRUE(replica_.applier->begin_lineage(id('b')).ok());
    primary_.sessions->set_foreign(SlotRanges::all());
  }

  // Runs to its end; how many rows differed through a fault.
  uint64_t compare(RowFlow flow) {
    EXPECT_TRUE(replica_.applier->stop_writing(LogApplier::Keep::kLog).ok());
    const std::shared_ptr<RowAnswers> answers = primary_.sessions->answers(RowSender::kPeer);
    EXPECT_TRUE(answers->freeze().ok());
    const LogPoint source{id('a'), answers->position().offset};
    const std::shared_ptr<RowQuestions> questions =
        replica_.sessions->questions(flow, SlotRanges::all());
    Result<RowStep> step = questions->begin(answers->marks(), source);
    while (step.ok() && !step->done) {
      std::vector<std::string> replies;
      for (const std::string& request : step->requests) replies.push_back(answers->answer(request));
      step = questions->go_on(replies, source);
    }
    EXPECT_TRUE(step.ok()) << step.status().message();
    return step.ok() ? step->differences : UINT64_MAX;
  }

  Store primary_{1};
  Store replica_{2};
};

TEST_F(ForeignRowsTest, StayOnAReplicaWhosePrimaryDoesNotHaveThem) {
  ASSERT_TRUE(replica_.put("k", "v").ok());
  const Pairs rows = replica_.rows();
  EXPECT_EQ(compare(RowFlow::kPull), 0u);
  EXPECT_EQ(replica_.rows(), rows);
}

TEST_F(ForeignRowsTest, GoToThePrimaryWithTheNextCheck) {
  ASSERT_TRUE(replica_.put("k", "v").ok());
  EXPECT_EQ(compare(RowFlow::kBoth), 0u) << "no fault of the log";
  EXPECT_EQ(primary_.rows(), replica_.rows());
}

// It had been the primary, and had removed what a move had left.
TEST_F(ForeignRowsTest, ComeBackToAReplicaThatHasThemNoMore) {
  ASSERT_TRUE(primary_.put("k", "v").ok());
  EXPECT_EQ(compare(RowFlow::kBoth), 0u) << "no fault of the log";
  EXPECT_EQ(primary_.rows(), replica_.rows());
}

}  // namespace
}  // namespace syntropy::testing

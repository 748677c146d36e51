// Which histories of a key the ledger takes for linearizable.
#include "tests/simulation/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

namespace syntropy::testing {
namespace {

using ::testing::HasSubstr;

class LedgerTest : public ::testing::Test {
 protected:
  Ledger::Number unanswered(std::optional<std::string> found, std::optional<std::string> left) {
    return ledger_.add({.key = "k", .found = found, .left = left, .at = ++now_});
  }
  void acknowledged(const std::optional<std::string>& found, const std::string& left,
                    NodeBits keepers = 0) {
    const Ledger::Number number = unanswered(found, left);
    ledger_.acknowledge(number, now_, keepers);
  }
  std::vector<Ledger::Gap> gaps(const std::string& at_rest) {
    return ledger_.find_gaps([&](const std::string&) { return at_rest; }, ++now_);
  }
  std::string verdict(const std::string& at_rest) {
    const std::vector<Ledger::Gap> found = gaps(at_rest);
    return found.empty() ? "" : found.front().what;
  }

  Ledger ledger_;
  TimeMs now_ = 0;
};

TEST_F(LedgerTest, TheLastAcknowledgedWriteMustStay) {
  acknowledged("", "a");
  acknowledged("a", "b");
  EXPECT_EQ(verdict("b"), "");
  EXPECT_THAT(verdict("a"), HasSubstr("an acknowledged write is lost"));
  EXPECT_THAT(verdict(""), HasSubstr("an acknowledged write is lost"));
}

TEST_F(LedgerTest, ADeletedKeyMustStayAway) {
  acknowledged("", "a");
  acknowledged(std::nullopt, "");
  EXPECT_EQ(verdict(""), "");
  EXPECT_THAT(verdict("a"), HasSubstr("a deleted key is back"));
}

TEST_F(LedgerTest, AWriteWithoutAReplyMayHappenUntilTheNextOneIsAcknowledged) {
  unanswered("", "a");
  EXPECT_EQ(verdict(""), "");
  EXPECT_EQ(verdict("a"), "");
  EXPECT_THAT(verdict("b"), HasSubstr("nobody wrote"));
  acknowledged("", "b");
  EXPECT_THAT(verdict("a"), HasSubstr("is lost"));
}

TEST_F(LedgerTest, ALaterWriteHidesNoLoss) {
  acknowledged("", "a");
  acknowledged("", "b");
  const std::vector<Ledger::Gap> found = gaps("b");
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].lost->at, 1U);
  EXPECT_EQ(found[0].seen_at, 2U);
  EXPECT_FALSE(found[0].may_be_absent);
}

TEST_F(LedgerTest, AReplacedPrimaryMayFindAnOldValueIfItGivesNoReply) {
  acknowledged("", "a");
  acknowledged("a", "b");
  unanswered("a", "c");
  EXPECT_EQ(verdict("b"), "");
}

TEST_F(LedgerTest, AFailedCommitMayHaveLeftAnyValueUntilTheNextReply) {
  unanswered("", std::nullopt);
  EXPECT_EQ(verdict("a"), "");
  acknowledged("a", "b");
  EXPECT_THAT(verdict("a"), HasSubstr("is lost"));
}

TEST_F(LedgerTest, KnowsUpToWhenEachNodeHadTheWrites) {
  acknowledged("", "a", bit_of(0) | bit_of(1));
  acknowledged("a", "b", bit_of(0));
  EXPECT_EQ(ledger_.last_kept_at(0, {}), 2U);
  EXPECT_EQ(ledger_.last_kept_at(1, {}), 1U);
  EXPECT_EQ(ledger_.last_kept_at(2, {}), 0U);
}

}  // namespace
}  // namespace syntropy::testing

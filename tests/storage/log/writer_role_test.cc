#include "storage/log/writer_role.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

class WriterRoleTest : public ::testing::Test {
 protected:
  WriterRoleTest() { role_.begin_writing(lineage('a'), 0); }

  static LineageId lineage(char letter) {
    return *LineageId::from_bytes(std::string(LineageId::kBytes, letter));
  }
  bool refuses(uint64_t generation = UINT64_MAX) const {
    return role_.check(generation).is(StatusCode::kUnavailable);
  }

  WriterRole role_;
};

TEST_F(WriterRoleTest, FollowerTakesNoWrites) {
  EXPECT_FALSE(refuses());
  role_.stop_writing();
  EXPECT_TRUE(refuses());
  EXPECT_TRUE(refuses(7));
}

TEST_F(WriterRoleTest, FencedIsWhatWasJudgedBefore) {
  role_.fence(7);
  EXPECT_TRUE(refuses(6));
  EXPECT_FALSE(refuses(7));
  EXPECT_FALSE(refuses()) << "what nobody judges";
}

TEST_F(WriterRoleTest, WhileSomethingIsHeldOnlyWhoKnowsOfItWrites) {
  role_.set_only_judged(true);
  EXPECT_TRUE(refuses());
  EXPECT_FALSE(refuses(7));
}

TEST_F(WriterRoleTest, AChangeOfRolesEndsAPauseAndAHold) {
  role_.set_paused(true);
  role_.set_only_judged(true);
  EXPECT_TRUE(refuses(7));
  role_.stop_writing();
  role_.begin_writing(lineage('b'), 0);
  EXPECT_FALSE(refuses());
}

TEST_F(WriterRoleTest, AnEarlyReplyIsStoredOnceInEachLineage) {
  MemoryEngine engine;
  ASSERT_TRUE(role_.lacks_early_reply_record());
  const auto batch = engine.new_batch();
  role_.stage_early_reply(*batch);
  EXPECT_TRUE(role_.lacks_early_reply_record()) << "the commit may fail";
  ASSERT_TRUE(engine.write(*batch).ok());
  role_.publish_early_reply();
  EXPECT_FALSE(role_.lacks_early_reply_record());

  WriterRole restarted;
  ASSERT_TRUE(restarted.load_early_reply(engine).ok());
  restarted.begin_writing(lineage('b'), 0);
  EXPECT_EQ(restarted.early_reply_lineage(), lineage('a'));
  EXPECT_TRUE(restarted.lacks_early_reply_record());
  restarted.stop_writing();
  EXPECT_FALSE(restarted.lacks_early_reply_record());
}

}  // namespace
}  // namespace syntropy

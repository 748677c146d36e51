#include "rpc/meet_log.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

const PeerAddress kThere{"10.0.0.2", 17379};

TEST(MeetLog, NamesTheAddressAndTheReason) {
  MeetLog log;
  EXPECT_EQ(log.note(kThere, Status::unavailable("our cluster-secrets differ"), 0),
            "CLUSTER MEET: the node at 10.0.0.2:17379 can't be met: our cluster-secrets differ");
  EXPECT_EQ(log.note(kThere, Status::unavailable("10.0.0.2:17379: Connection refused"), 0),
            "CLUSTER MEET: the node at 10.0.0.2:17379 can't be met: Connection refused");
}

TEST(MeetLog, SaysTheSameAgainOnlyAfterAWhile) {
  MeetLog log;
  const Status refused = Status::unavailable("Connection refused");
  EXPECT_TRUE(log.note(kThere, refused, 1000));
  EXPECT_FALSE(log.note(kThere, refused, 1200));
  EXPECT_TRUE(log.note({"10.0.0.3", 17379}, refused, 1200));
  EXPECT_TRUE(log.note(kThere, Status::unavailable("no answer"), 1400));
  EXPECT_FALSE(log.note(kThere, refused, 999 + MeetLog::kRepeatMs));
  EXPECT_TRUE(log.note(kThere, refused, 1000 + MeetLog::kRepeatMs));
}

TEST(MeetLog, NamesARefusedMemberOnceInAWhile) {
  MeetLog log;
  const Status why = Status::unavailable("other version");
  EXPECT_EQ(log.note_member("a:1", why, 0), "cluster: no link to the node a:1: other version");
  EXPECT_FALSE(log.note_member("a:1", why, 1000));
}

}  // namespace
}  // namespace syntropy

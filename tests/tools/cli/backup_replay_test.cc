// Replaying later writes on a restored value, and the addresses of buckets.
#include <gtest/gtest.h>

#include "server/backup/s3_client.h"
#include "storage/row/counter.h"
#include "tools/cli/backup/undo/value_replay.h"

namespace syntropy {
namespace {

void note_counter(CounterHistory& history, Version version, int64_t base) {
  std::string payload;
  encode_counter({base, {}, {{7, 100, 1}}}, &payload);
  history.note_write({RowKind::kCounter, version, 0, payload});
}

TEST(ValueReplayTest, CounterThatWasAssignedIsNotAddedTo) {
  CounterHistory counted;
  note_counter(counted, {5, 0}, 0);
  note_counter(counted, {5, 0}, 0);
  EXPECT_TRUE(counted.only_increments);
  note_counter(counted, {9, 7}, 0);
  EXPECT_FALSE(counted.only_increments);

  CounterHistory assigned;
  note_counter(assigned, {5, 7}, 10);
  EXPECT_FALSE(assigned.only_increments);
}

TEST(ValueReplayTest, RestoredElementsLieOppositeThePushes) {
  const ValueContent list{ValueShape::kList, {}, {{"a", ""}, {"b", ""}}};
  KeyHistory history;
  history.kind = RowKind::kList;
  history.first_push = ListEnd::kRight;
  EXPECT_EQ(plan_replay("k", list, 0, {}, history).commands,
            (std::vector<RespCommand>{{"LPUSH", "k", "b", "a"}}));
  history.first_push = ListEnd::kLeft;
  EXPECT_EQ(plan_replay("k", list, 0, {}, history).commands,
            (std::vector<RespCommand>{{"RPUSH", "k", "a", "b"}}));
}

TEST(ValueReplayTest, KeyThatMayBeRestoredIsLeftAlone) {
  KeyHistory history;
  history.kind = RowKind::kList;
  history.doubt = KeyHistory::Doubt::kMayBeRestored;
  const ReplayPlan plan = plan_replay("k", {ValueShape::kList, {}, {{"a", ""}}}, 0, {}, history);
  EXPECT_FALSE(plan.writes());
  EXPECT_NE(plan.shortfall, "");
}

TEST(S3OptionsTest, NameThatIsNoLabelGoesIntoThePath) {
  const auto url = [](const char* bucket, const char* region, const char* endpoint = "") {
    return S3Options{bucket, endpoint, region}.bucket_url();
  };
  EXPECT_EQ(url("shop", "eu-west-1"), "https://shop.s3.eu-west-1.amazonaws.com");
  EXPECT_EQ(url("my.shop", "eu-west-1"), "https://s3.eu-west-1.amazonaws.com/my.shop");
  EXPECT_EQ(url("my_shop", "us-east-1"), "https://s3.us-east-1.amazonaws.com/my_shop");
  EXPECT_EQ(url("shop", "cn-north-1"), "https://shop.s3.cn-north-1.amazonaws.com.cn");
  EXPECT_EQ(url("my.shop", "auto", "http://storage:9000"), "http://storage:9000/my.shop");
}

}  // namespace
}  // namespace syntropy

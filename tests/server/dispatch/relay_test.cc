#include "server/dispatch/relay.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/execution/access_checks.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

class RelayTest : public ::testing::Test {
 protected:
  using Route = Relay::Route;

  RelayTest() {
    SeededRandom random(1);
    routing_.primary = NodeId::random(random);
    routing_.relay_link = 1;
    client_.authenticated = true;
    client_.user = std::make_shared<const User>("default");
  }
  Route send(const std::vector<std::string_view>& args) {
    std::string bytes;
    append_request(&bytes, args);
    return relay_.route(client_, args, bytes, routing_);
  }
  void answer(Hold hold) {
    relay_.resumption().note_answered(relay_.output().requests.size());
    relay_.set_bond({hold});
  }
  bool may_repeat(const std::vector<std::vector<std::string_view>>& requests) {
    for (const auto& request : requests) EXPECT_EQ(send(request), Route::kTaken);
    relay_.resumption().bind(1);
    const bool may = relay_.resumption().may_repeat_all();
    answer(Hold::kNone);
    return may;
  }

  Routing routing_;
  Client client_;
  Relay relay_;
};

TEST_F(RelayTest, OnlyAnIdleClientThatNothingHoldsOutlivesItsGuest) {
  ASSERT_EQ(send({"INCR", "k"}), Route::kTaken);
  EXPECT_FALSE(relay_.lose_guest());
  ASSERT_EQ(send({"WATCH", "k"}), Route::kTaken);
  answer(Hold::kBound);
  EXPECT_FALSE(relay_.lose_guest());
  ASSERT_EQ(send({"INCR", "k"}), Route::kTaken);
  answer(Hold::kNone);
  EXPECT_TRUE(relay_.lose_guest());
}

TEST_F(RelayTest, NoRequestOvertakesOneAtTheOldPrimary) {
  ASSERT_EQ(send({"INCR", "k"}), Route::kTaken);
  EXPECT_EQ(send({"INFO"}), Route::kAfterReplies);
  routing_.relay_link = 2;
  EXPECT_EQ(send({"GET", "k"}), Route::kAfterReplies);
  answer(Hold::kNone);
  EXPECT_EQ(send({"GET", "k"}), Route::kTaken);
  EXPECT_EQ(relay_.link(), 2U);
}

TEST_F(RelayTest, WithoutAPrimaryOnlyRequestsForDataWait) {
  routing_.relay_link = 0;
  EXPECT_EQ(send({"PING"}), Route::kHere);
  EXPECT_EQ(send({"GET", "k"}), Route::kNoPrimary);
  client_.shared.readonly = true;
  EXPECT_EQ(send({"GET", "k"}), Route::kHere);
  routing_.has_copy = false;
  EXPECT_EQ(send({"GET", "k"}), Route::kNoPrimary);
}

TEST_F(RelayTest, APublishMayRunAgainOnlyBehindAWriteOfItsTransaction) {
  EXPECT_TRUE(may_repeat({{"MULTI"}, {"INCR", "k"}, {"PUBLISH", "c", "m"}, {"EXEC"}}));
  EXPECT_FALSE(may_repeat({{"INCR", "k"}, {"PUBLISH", "c", "m"}}));
  EXPECT_FALSE(may_repeat({{"MULTI"}, {"GET", "k"}, {"PUBLISH", "c", "m"}, {"EXEC"}}));
}

TEST_F(RelayTest, TheGreetingOfAClientMayRunAgain) {
  EXPECT_TRUE(may_repeat({{"AUTH", "shop", "secret"},
                          {"HELLO", "3"},
                          {"CLIENT", "SETINFO", "LIB-NAME", "library"},
                          {"CLIENT", "SETNAME", "worker"},
                          {"SELECT", "1"}}));
  EXPECT_FALSE(may_repeat({{"CLIENT", "KILL", "USER", "shop"}}));
}

TEST_F(RelayTest, AFullWindowHoldsRequestsBack) {
  ASSERT_EQ(send({"SET", "k", std::string(Relay::kWindowBytes, 'v')}), Route::kTaken);
  EXPECT_EQ(send({"GET", "k"}), Route::kAfterReplies);
}

}  // namespace
}  // namespace syntropy

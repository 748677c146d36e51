#include "server/dispatch/relay.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/execution/access_checks.h"
#include "server/network/relay_notes.h"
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

TEST_F(RelayTest, ASubcommandRunsWhereItsContainerDoesUnlessItHasKeys) {
  EXPECT_EQ(send({"MEMORY", "STATS"}), Route::kHere);
  EXPECT_EQ(send({"CONFIG", "NO-SUCH-SUBCOMMAND"}), Route::kHere);
  EXPECT_EQ(send({"CLIENT", "CAPA", "other"}), Route::kHere);
  EXPECT_EQ(send({"MEMORY", "USAGE", "k"}), Route::kTaken);
}

TEST_F(RelayTest, OnTheSetPortAllRunsAtThePrimaryAndOnlyQuestionsRunAgain) {
  client_.uses_set_port = true;
  EXPECT_TRUE(may_repeat({{"PING"}, {"INFO"}, {"ROLE"}, {"CONFIG", "GET", "timeout"}}));
  EXPECT_FALSE(may_repeat({{"SHUTDOWN"}}));
  EXPECT_FALSE(may_repeat({{"FAILOVER"}}));
  EXPECT_TRUE(relay_.lose_guest());
  routing_.relay_link = 0;
  EXPECT_EQ(send({"HELLO", "3"}), Route::kNoPrimary);
}

TEST_F(RelayTest, AnIdleClientHasAGuestAtEachPrimary) {
  relay_.follow_primary(client_, routing_);
  EXPECT_EQ(relay_.link(), 1U);
  EXPECT_EQ(send({"PING"}), Route::kHere);
  routing_.relay_link = 2;
  relay_.follow_primary(client_, routing_);
  EXPECT_EQ(relay_.output().left_link, 1U);
  EXPECT_EQ(relay_.link(), 2U);
}

TEST_F(RelayTest, AClientThatWatchesStaysWithItsGuest) {
  ASSERT_EQ(send({"WATCH", "k"}), Route::kTaken);
  answer(Hold::kBound);
  routing_.relay_link = 2;
  relay_.follow_primary(client_, routing_);
  EXPECT_EQ(relay_.link(), 1U);
}

TEST_F(RelayTest, ANoteIsAMessageOfItsOwnKind) {
  std::string batch;
  append_message(0, {RelayMessage::Kind::kReport, 7, 0, "ab"}, &batch);
  ByteReader reader(std::string_view(batch).substr(2));
  RelayMessage message;
  ASSERT_TRUE(read_message(&reader, &message));
  EXPECT_EQ(message.kind, RelayMessage::Kind::kReport);
  EXPECT_EQ(message.bytes, "ab");
}

TEST_F(RelayTest, ANoteThatIsCutShortIsIllFormed) {
  const std::string report = encode_report(client_, 0, 1000);
  const DenialLog::Entry entry{Denial::Reason::kKey, "toplevel", "k", "ann", "id=1", 1000};
  const std::string denials = encode_denials({&entry, 1});
  EXPECT_TRUE(decode_report(report + "later fields"));
  EXPECT_EQ(decode_denials(denials).value().at(0).user, "ann");
  for (size_t size = 0; size < report.size(); ++size)
    EXPECT_FALSE(decode_report(report.substr(0, size)));
  for (size_t size = 0; size < denials.size(); ++size)
    EXPECT_FALSE(decode_denials(denials.substr(0, size)));
}

TEST_F(RelayTest, AFullWindowHoldsRequestsBack) {
  ASSERT_EQ(send({"SET", "k", std::string(Relay::kWindowBytes, 'v')}), Route::kTaken);
  EXPECT_EQ(send({"GET", "k"}), Route::kAfterReplies);
}

}  // namespace
}  // namespace syntropy

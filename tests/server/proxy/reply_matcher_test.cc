// Which reply on a link belongs to which part, and what counts as the owner's refusal.
#include "server/proxy/reply_matcher.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/proxy/link_protocol.h"

namespace syntropy {
namespace {

class ReplyMatcherTest : public ::testing::Test {
 protected:
  using Kind = ProxyAnswer::Kind;

  void greet() { ASSERT_TRUE(matcher_.take_greeting(checked_).ok()); }
  static ProxyPart part(ProxyPart::Kind kind = ProxyPart::Kind::kPlain) {
    ProxyPart made;
    made.requests = "request;";
    made.kind = kind;
    if (kind == ProxyPart::Kind::kTransaction) made.replies = (made.counts = 2) + 1;
    return made;
  }
  void send(const std::vector<ProxyPart>& parts) {
    sent_.clear();
    for (const ProxyPart& one : parts) matcher_.add(one, &sent_);
    matcher_.end_batch(&sent_);
  }
  /// False if the link has to be closed.
  bool receive(const std::vector<std::string>& replies) {
    for (const std::string& reply : replies) {
      if (!matcher_.receive(reply, &answers_).ok()) return false;
    }
    return true;
  }
  void expect_answer(const ProxyPart& asked, std::vector<std::string> replies, Kind kind,
                     const std::string& reply) {
    answers_.clear();
    send({asked});
    replies.push_back(checked_);
    ASSERT_TRUE(receive(replies));
    ASSERT_EQ(answers_.size(), 1U);
    EXPECT_EQ(answers_[0].kind, kind) << reply;
    EXPECT_EQ(answers_[0].reply, reply);
  }

  const std::string checkpoint_ = encode_request({kCheckpoint, "secret"});
  const std::string moved_ = "-MOVED 1 127.0.0.1:7002\r\n";
  const std::string marked_ = std::string(kRefusalMark) + moved_;
  const std::string ok_ = "+OK\r\n";
  const std::string queued_ = "+QUEUED\r\n";
  const std::string aborted_ = "-EXECABORT Transaction discarded\r\n";
  const ProxyPart script_ = part(ProxyPart::Kind::kScript);
  const ProxyPart transaction_ = part(ProxyPart::Kind::kTransaction);
  const std::string checked_ = "+secret\r\n";
  ReplyMatcher matcher_{"secret", /*shared=*/true};
  std::string sent_;
  std::vector<ProxyAnswer> answers_;
};

TEST_F(ReplyMatcherTest, AnswersWaitForTheirCheckpoint) {
  greet();
  send({part(), part()});
  EXPECT_EQ(sent_, "request;request;" + checkpoint_);
  ASSERT_TRUE(receive({":1\r\n", ":2\r\n"}));
  EXPECT_TRUE(answers_.empty());
  ASSERT_TRUE(receive({checked_}));
  ASSERT_EQ(answers_.size(), 2U);
  EXPECT_EQ(answers_[0].reply + answers_[1].reply, ":1\r\n:2\r\n");
}

TEST_F(ReplyMatcherTest, AMissingReplyGivesNobodyAnothers) {
  greet();
  send({part(), part()});
  EXPECT_FALSE(receive({":2\r\n", checked_}));
  EXPECT_TRUE(answers_.empty());
}

TEST_F(ReplyMatcherTest, AReplyTooManyGivesNobodyAnothers) {
  greet();
  send({part(), part()});
  EXPECT_FALSE(receive({":1\r\n", ":1\r\n", ":2\r\n"}));
  EXPECT_TRUE(answers_.empty());
}

TEST_F(ReplyMatcherTest, ScriptsAndTransactionsStandBetweenCheckpoints) {
  greet();
  send({part(), script_, transaction_, part()});
  const std::string one = "request;" + checkpoint_;
  EXPECT_EQ(sent_, one + one + one + one);
}

TEST_F(ReplyMatcherTest, OnlyAMarkedErrorIsARefusal) {
  greet();
  expect_answer(script_, {moved_}, Kind::kReply, moved_);
  expect_answer(script_, {marked_}, Kind::kRefusal, moved_);
  expect_answer(part(), {moved_}, Kind::kReply, moved_);
  expect_answer(with_write_acks(transaction_, WriteAcks::kAll), {ok_, ok_, marked_, aborted_, ok_},
                Kind::kRefusal, moved_);
  expect_answer(transaction_, {ok_, std::string(kRefusalMark) + "-NOPERM no\r\n", aborted_},
                Kind::kRefusal, aborted_);
}

TEST_F(ReplyMatcherTest, AnErrorIsNoAnswerToTheGreeting) {
  EXPECT_FALSE(matcher_.take_greeting("-ERR unknown command, with args: 'secret'\r\n").ok());
}

TEST_F(ReplyMatcherTest, ALinkOfOneClientNeedsNoCheckpoints) {
  ReplyMatcher own("secret", /*shared=*/false);
  ASSERT_TRUE(own.take_greeting(checked_).ok());
  own.add(part(), &sent_);
  own.add(with_write_acks(part(), WriteAcks::kAll), &sent_);
  own.end_batch(&sent_);
  EXPECT_EQ(sent_.find(kCheckpoint), std::string::npos);
  for (const std::string& reply : {ok_, ok_, marked_})
    ASSERT_TRUE(own.receive(reply, &answers_).ok());
  EXPECT_EQ(answers_.size(), 1U);
  EXPECT_EQ(own.last_refusal().value_or(ProxyAnswer()).reply, moved_);
}

}  // namespace
}  // namespace syntropy

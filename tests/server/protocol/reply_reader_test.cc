#include "server/protocol/resp/reply_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace syntropy {
namespace {

TEST(ReplyReader, RepliesKeepTheirTypesWhereverTheBytesAreCut) {
  const std::string bytes =
      "+OK\r\n-ERR no\r\n*4\r\n:-7\r\n$-1\r\n$4\r\na\r\nb\r\n*1\r\n$0\r\n\r\n*-1\r\n";
  for (size_t step = 1; step <= bytes.size(); ++step) {
    ReplyReader reader;
    std::vector<RespReply> replies;
    for (size_t at = 0; at < bytes.size(); at += step) {
      reader.feed(bytes.substr(at, step));
      while (const std::optional<RespReply> reply = *reader.next()) replies.push_back(*reply);
    }
    ASSERT_EQ(replies.size(), 4U) << step;
    EXPECT_TRUE(replies[0].is_text());
    EXPECT_TRUE(replies[1].is_error("ERR no"));
    EXPECT_THAT(replies[2].flattened(), ::testing::ElementsAre("-7", "", "a\r\nb", ""));
    EXPECT_TRUE(replies[2].elements[1].is_nil());
    EXPECT_TRUE(replies[2].elements[3].elements[0].is_text());
    EXPECT_TRUE(replies[3].is_nil());
  }
}

TEST(ReplyReader, AnotherProtocolIsRefusedAtItsFirstByte) {
  ReplyReader reader;
  reader.feed("H");
  EXPECT_EQ(reader.next().status().message(), "Protocol error, got \"H\" as reply type byte");
}

TEST(ReplyReader, MalformedAndDeepRepliesAreRefused) {
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += "*1\r\n";
  EXPECT_FALSE(parse_reply(deep + ":1\r\n").ok());
  for (const char* bytes : {"", "\r\n", ":x\r\n", "$-2\r\n", "$2\r\nabc\r\n", "$3\r\nabc",
                            "*4000000000\r\n", "*2\r\n:1\r\n", "+a\r\n+b\r\n"})
    EXPECT_FALSE(parse_reply(bytes).ok()) << bytes;
}

TEST(ReplyReader, RedirectionIsReadFromTextAndFromBytes) {
  const auto read = [](std::string_view error) -> std::string {
    const std::optional<Redirection> to = parse_redirection(error);
    return !to ? "none" : (to->is_ask ? "ask " : "moved ") + std::string(to->address);
  };
  EXPECT_EQ(read("MOVED 3999 10.0.0.1:6381"), "moved 10.0.0.1:6381");
  EXPECT_EQ(read("-ASK 1 :7\r\n"), "ask :7");
  EXPECT_EQ(read("-TRYAGAIN 1 h:7\r\n"), "none");
}

}  // namespace
}  // namespace syntropy

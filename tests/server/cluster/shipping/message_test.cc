#include "server/cluster/shipping/message.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "membership/shard/lineage_mark.h"
#include "server/cluster/shipping/pieces.h"

namespace syntropy::shipping {
namespace {

LogPosition sample_position() {
  SeededRandom random(1);
  return {.history = {{make_lineage(LineageId::random(random), 3, false), 0},
                      {make_lineage(LineageId::random(random), 5, true), 900}},
          .offset = 1000};
}

Status decoding_of(const Message& message) {
  const ReplicationFrame frame = encode_frame(message);
  return decode_message(frame.type, frame.payload).status();
}

TEST(ShippingMessage, CheckVector) {
  const ReplicationFrame frame = encode_frame(AppendAck{300, 5, {2, false}});
  EXPECT_EQ(frame.type, 22);
  EXPECT_EQ(frame.payload, std::string("\xAC\x02\x05\x02\x00", 5));
}

TEST(ShippingMessage, EachKindSurvivesEncoding) {
  const std::vector<Message> messages = {LogOffer{sample_position(), 80},
                                         SnapshotRequest{},
                                         SnapshotOffer{sample_position(), 950},
                                         Piece{Topic::kTail, false, "rows"},
                                         FollowRequest{sample_position(), {5, true}, 4096},
                                         Append{900, 1000, 800, "bytes"},
                                         AppendAck{1000, 900, {5, false}},
                                         Heartbeat{},
                                         Refused{Refusal::kTimedOut, "why"},
                                         CheckRequest{},
                                         Fingerprint{1000, 7},
                                         CheckPassed{}};
  ASSERT_EQ(messages.size(), std::variant_size_v<Message>);
  for (const Message& message : messages) {
    const ReplicationFrame frame = encode_frame(message);
    const Result<Message> decoded = decode_message(frame.type, frame.payload);
    ASSERT_TRUE(decoded.ok()) << message.index();
    EXPECT_TRUE(*decoded == message) << message.index();
  }
}

TEST(ShippingMessage, OffsetsThatContradictEachOtherAreRefused) {
  LogPosition unreached = sample_position();
  unreached.offset = 899;
  const std::vector<Message> messages = {LogOffer{sample_position(), 1001},
                                         LogOffer{{}, 0},
                                         FollowRequest{unreached, {}},
                                         Append{998, 1000, 0, "abc"},
                                         Append{0, 1000, 1001, ""},
                                         Append{UINT64_MAX, 1000, 0, "a"},
                                         AppendAck{5, 6, {}},
                                         AppendAck{6, 5, {kMaxTerm + 1, false}}};
  for (const Message& message : messages)
    EXPECT_TRUE(decoding_of(message).is(StatusCode::kCorruption)) << message.index();
  EXPECT_FALSE(decode_message(15, "").ok());
  EXPECT_FALSE(decode_message(28, "").ok());
}

TEST(ShippingMessage, ParcelsOfAnySizeArriveWholeAndInOrder) {
  const std::vector<std::string> sent = {"", "abc", "abcdefg", "abcdef"};
  std::vector<Message> messages;
  for (const std::string& bytes : sent) add_pieces({Topic::kTail, bytes}, 3, &messages);
  EXPECT_EQ(messages.size(), 7U);
  ParcelQueue queue;
  std::vector<std::string> received;
  for (const Message& message : messages) {
    ASSERT_TRUE(queue.add(std::get<Piece>(message)));
    if (queue.has_whole()) received.push_back(queue.take().bytes);
  }
  EXPECT_EQ(received, sent);
}

TEST(ShippingMessage, ParcelQueueIsBoundedAndKeepsTopicsApart) {
  ParcelQueue mixed;
  EXPECT_TRUE(mixed.add({Topic::kTail, false, "a"}));
  EXPECT_FALSE(mixed.add({Topic::kSnapshot, true, "b"}));
  ParcelQueue flooded;
  for (size_t i = 0; i < ParcelQueue::kMaxParcels; ++i) ASSERT_TRUE(flooded.add({}));
  EXPECT_FALSE(flooded.add({}));
}

}  // namespace
}  // namespace syntropy::shipping

#include "merkle/reply_packing.h"

#include <gtest/gtest.h>

#include <string>

#include "storage/base/coding.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

TEST(ReplyPacking, ARepetitiveReplyShrinksAndComesBack) {
  const std::string reply(size_t{4} << 20, 'v');
  const std::string packed = pack_reply(reply);
  EXPECT_EQ(packed.front(), '\2');
  EXPECT_LT(packed.size(), reply.size() / 50);
  const Result<std::string> unpacked = unpack_reply(packed);
  EXPECT_TRUE(unpacked.ok() && *unpacked == reply);
}

TEST(ReplyPacking, AShortOrRandomReplyGrowsByOneByte) {
  SeededRandom random(1);
  std::string noise;
  while (noise.size() < 5000) put_fixed64_le(&noise, random.next());
  for (const std::string& reply : {std::string(), std::string(100, 'v'), noise}) {
    EXPECT_EQ(pack_reply(reply), '\0' + reply);
    EXPECT_EQ(*unpack_reply('\0' + reply), reply);
  }
}

TEST(ReplyPacking, ACutOffReplyIsCorrupt) {
  const std::string packed = pack_reply(std::string(5000, 'v'));
  for (size_t size = 0; size < packed.size(); ++size)
    EXPECT_TRUE(unpack_reply(packed.substr(0, size)).status().is(StatusCode::kCorruption)) << size;
}

TEST(ReplyPacking, AWrongSizeOrFormatIsCorrupt) {
  for (const uint64_t size : {uint64_t{0}, uint64_t{100}, uint64_t{1} << 30, UINT64_MAX}) {
    for (const char format : {'\1', '\2', '\3'}) {
      std::string packed(1, format);
      put_varint64(&packed, size);
      EXPECT_TRUE(unpack_reply(packed + "rest").status().is(StatusCode::kCorruption)) << size;
    }
  }
}

}  // namespace
}  // namespace syntropy

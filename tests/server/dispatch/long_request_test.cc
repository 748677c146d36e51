// An I/O thread doesn't copy a long request on its way to a worker, or back.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "server/dispatch/pipeline.h"
#include "server/system/byte_buffer.h"
#include "storage/base/random.h"
#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

TEST(ByteBuffer, AgreesWithAStringOnTheHeapAndInAMapping) {
  const uint64_t mapped_before = ByteBuffer::mapped_bytes();
  SeededRandom random(1);
  ByteBuffer buffer;
  std::string expected;
  for (int step = 0; step < 200; ++step) {
    const size_t offset = random.below(expected.size() + 1);
    const size_t count = random.one_in(4) ? random.below(expected.size() - offset + 1) : 0;
    const std::string bytes(random.below(ByteBuffer::kMaxHeapBytes >> random.below(8)),
                            static_cast<char>(step));
    buffer.replace(offset, count, bytes);
    expected.replace(offset, count, bytes);
    if (random.one_in(8)) buffer.set_capacity(buffer.size());
    ASSERT_TRUE(buffer.view() == expected) << step;
    const bool is_mapped = buffer.capacity() > ByteBuffer::kMaxHeapBytes;
    ASSERT_EQ(ByteBuffer::mapped_bytes() - mapped_before, is_mapped ? buffer.capacity() : 0);
  }
  buffer = {};
  EXPECT_EQ(ByteBuffer::mapped_bytes(), mapped_before);
}

class HeldRequestTest : public ::testing::TestWithParam<size_t> {};

TEST_P(HeldRequestTest, OutlivesThePipelinesBytesAndLeavesThoseBehindIt) {
  constexpr size_t kLongBytes = size_t{1} << 20;
  const std::string value(GetParam(), 'v');
  std::string bytes =
      request({"PING"}) + request({"RESTORE", "k", "0", value}) + request({"GET", "k"});
  Pipeline pipeline({});
  pipeline.append(bytes.substr(0, 20));
  pipeline.begin(std::string_view(bytes).substr(20));
  ASSERT_EQ(pipeline.next(), ParseResult::kCommand);
  pipeline.consume();
  ASSERT_EQ(pipeline.next(), ParseResult::kCommand);
  const char* const place = pipeline.args().back().data();
  const HeldRequest held = pipeline.hold();
  pipeline.consume();
  pipeline.end(/*discard=*/false);
  bytes.assign(bytes.size(), '-');
  EXPECT_EQ(held.args().back().data() == place, value.size() > kLongBytes);
  EXPECT_GE(held.bytes(), value.size());

  ByteBuffer repeated = Pipeline::encode(held.args());
  repeated.set_capacity(bytes.size());
  const char* const repeated_place = repeated.view().data();
  pipeline.repeat(std::move(repeated));
  pipeline.begin({});
  ASSERT_EQ(pipeline.next(), ParseResult::kCommand);
  EXPECT_EQ(pipeline.bytes().data() == repeated_place, value.size() > kLongBytes);
  EXPECT_TRUE(pipeline.bytes() == request({"RESTORE", "k", "0", value}));
  pipeline.consume();
  ASSERT_EQ(pipeline.next(), ParseResult::kCommand);
  EXPECT_EQ(pipeline.bytes(), request({"GET", "k"}));
  pipeline.consume();
  EXPECT_EQ(pipeline.next(), ParseResult::kNeedMore);
}

INSTANTIATE_TEST_SUITE_P(Sizes, HeldRequestTest,
                         ::testing::Values(0, 1000, 2 << 20, 3 * ByteBuffer::kMaxHeapBytes));

}  // namespace
}  // namespace syntropy::testing

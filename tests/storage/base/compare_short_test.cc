#include "storage/base/compare_short.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/splices/equal_bytes.h"

namespace syntropy {
namespace {

// Each text has its own allocation, so that a sanitizer sees a read behind it.
TEST(CompareShort, OrdersAsStringsDo) {
  constexpr char kBytes[] = {'\0', 'a', '\x80', '\xFF'};
  SeededRandom random(1);
  for (int round = 0; round < 50'000; ++round) {
    std::vector<char> first(random.below(round % 2 == 0 ? 12 : 80));
    for (char& byte : first) byte = kBytes[random.below(4)];
    std::vector<char> second = first;
    if (random.one_in(2)) second.resize(random.below(first.size() + 3));
    if (!second.empty()) second[random.below(second.size())] = kBytes[random.below(4)];
    const std::string_view a(first.data(), first.size());
    const std::string_view b(second.data(), second.size());
    ASSERT_EQ(compare_short(a, b) < 0, a < b) << round;
    ASSERT_EQ(compare_short(a, b) > 0, a > b) << round;
    ASSERT_EQ(equal_short(a, b), a == b) << round;
  }
}

TEST(EqualBytes, EndAtTheOneThatDiffers) {
  for (size_t size = 0; size < 30; ++size) {
    const std::string text(size, 'a');
    EXPECT_EQ(equal_prefix(text, text + "b"), size);
    EXPECT_EQ(equal_suffix(text, "b" + text), size);
    for (size_t at = 0; at < size; ++at) {
      std::string other = text;
      other[at] = 'b';
      EXPECT_EQ(equal_prefix(text, other), at);
      EXPECT_EQ(equal_suffix(text, other), size - 1 - at);
    }
  }
}

}  // namespace
}  // namespace syntropy

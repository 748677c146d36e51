#include "storage/base/sectioned_search.h"

#include <gtest/gtest.h>

#include <set>

namespace syntropy {
namespace {

template <uint32_t Sections>
void expect_every_border_found() {
  for (uint32_t count = 0; count <= 80; ++count) {
    for (uint32_t border = 0; border <= count; ++border) {
      std::set<uint32_t> announced;
      const auto prefetch = [&](uint32_t number) {
        EXPECT_LT(number, count);
        announced.insert(number);
      };
      const auto is_below = [&](uint32_t number) {
        EXPECT_TRUE(announced.contains(number)) << number << " of " << count;
        return number < border;
      };
      ASSERT_EQ(sectioned_search<Sections>(count, prefetch, is_below), border) << count;
    }
  }
}

TEST(SectionedSearch, FindsEveryBorderAndAnnouncesEachProbe) {
  expect_every_border_found<2>();
  expect_every_border_found<4>();
  expect_every_border_found<6>();
}

}  // namespace
}  // namespace syntropy

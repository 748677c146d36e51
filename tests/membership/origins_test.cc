#include "membership/origins.h"

#include <gtest/gtest.h>

#include "tests/membership/slots/slots_support.h"

namespace syntropy {
namespace {

using testing::node;

TEST(Origins, WhoSpeaksFromElsewhereIsToldSoEverMoreRarely) {
  Origins origins;
  EXPECT_FALSE(origins.differs(node(1), "10.0.0.1", "10.0.0.1", 0));
  EXPECT_FALSE(origins.differs(node(1), "", "10.0.0.1", 0)) << "it isn't known from where";
  int told = 0;
  for (TimeMs now = 0; now < 3'600'000; now += 100) {
    told += origins.differs(node(1), "10.0.0.2", "10.0.0.1", now);
  }
  EXPECT_EQ(told, 66) << "nine times in two minutes, then each minute";
}

TEST(Origins, WhoBeginsAnewIsToldAtOnce) {
  Origins origins;
  EXPECT_TRUE(origins.differs(node(1), "10.0.0.2", "10.0.0.1", 0));
  EXPECT_FALSE(origins.differs(node(1), "10.0.0.2", "10.0.0.1", 1));
  EXPECT_TRUE(origins.differs(node(2), "10.0.0.2", "10.0.0.1", 1));
  origins.forget(node(1));
  EXPECT_TRUE(origins.differs(node(1), "10.0.0.2", "10.0.0.1", 2));
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/own_address.h"

#include <gtest/gtest.h>

#include <set>

namespace syntropy {
namespace {

// The host that is told after a peer saw the node at `seen`, when this process answers at `here`.
std::string told_after(const std::string& told, const std::string& seen,
                       const std::vector<std::string>& listening,
                       const std::set<std::string>& here) {
  OwnAddress address;
  address.doubt(told, seen, listening, 1000);
  for (std::string host = address.question(); !host.empty(); host = address.question()) {
    const std::string next = address.answered(host, here.contains(host));
    if (!next.empty()) return next;
  }
  return told;
}

TEST(OwnAddress, FollowsAMoveToWhereAPeerSeesIt) {
  EXPECT_EQ(told_after("10.0.0.1", "10.0.0.2", {}, {"10.0.0.2", "127.0.0.1"}), "10.0.0.2");
}

TEST(OwnAddress, KeepsAnAddressThatWorksWhateverAPeerSees) {
  EXPECT_EQ(told_after("10.0.0.1", "10.9.9.9", {}, {"10.0.0.1"}), "10.0.0.1") << "a lie";
  EXPECT_EQ(told_after("10.0.0.1", "192.168.0.1", {"192.168.0.1"}, {"10.0.0.1", "192.168.0.1"}),
            "10.0.0.1")
      << "it has several";
  EXPECT_EQ(told_after("127.0.0.2", "127.0.0.1", {"127.0.0.2"}, {"127.0.0.2"}), "127.0.0.2")
      << "the kernel chooses 127.0.0.1 for all that is on loopback";
}

TEST(OwnAddress, TakesNoneThatDoesNotLeadHere) {
  EXPECT_EQ(told_after("10.0.0.1", "10.0.0.2", {}, {}), "10.0.0.1") << "the peer's own address";
  EXPECT_EQ(told_after("127.0.0.2", "127.0.0.1", {"127.0.0.9"}, {"127.0.0.9"}), "127.0.0.9");
}

TEST(OwnAddress, LoopbackTakesThePlaceOfLoopbackAlone) {
  EXPECT_EQ(told_after("10.0.0.1", "127.0.0.1", {"127.0.0.1", "::1"}, {"127.0.0.1", "::1"}),
            "10.0.0.1");
}

TEST(OwnAddress, IsNotLookedIntoAgainAndAgain) {
  OwnAddress address;
  address.doubt("10.0.0.1", "10.0.0.2", {}, 1000);
  EXPECT_EQ(address.answered("10.0.0.1", true), "");
  address.doubt("10.0.0.1", "10.0.0.2", {}, 3000);
  EXPECT_EQ(address.question(), "");
  address.doubt("10.0.0.1", "10.0.0.2", {}, 20'000);
  EXPECT_EQ(address.question(), "10.0.0.1");
}

}  // namespace
}  // namespace syntropy

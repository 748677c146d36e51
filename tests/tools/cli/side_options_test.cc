#include "tools/cli/compare/side_options.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace syntropy {
namespace {

std::pair<bool, bool> tls_with_shared_flag(const std::string& first, const std::string& second) {
  NodeAddress shared;
  shared.tls.enabled = true;
  SideOptions one;
  SideOptions other;
  one.text = first;
  other.text = second;
  const auto sides = resolve_sides(one, other, shared);
  return {sides->first.address.tls.enabled, sides->second.address.tls.enabled};
}

TEST(SideOptions, TheSchemeOfAUrlGoesBeforeTheSharedFlag) {
  EXPECT_EQ(tls_with_shared_flag("redis://old", "new:7443"), std::pair(false, true));
  EXPECT_EQ(tls_with_shared_flag("rediss://old", "redis://new"), std::pair(true, false));
  EXPECT_EQ(tls_with_shared_flag("old:7443", "new:7443"), std::pair(true, true));
}

TEST(SideOptions, TheSharedFlagIsNeverIgnored) {
  EXPECT_EQ(tls_with_shared_flag("redis://old", "redis://new"), std::pair(true, true));
}

TEST(SideOptions, AnAuthorityOfOneSideTurnsOnTlsAndItsCheck) {
  NodeAddress shared;
  shared.tls.insecure = true;
  SideOptions plain;
  plain.text = "old:7379";
  SideOptions secure = plain;
  secure.tls.ca_cert = "ca.crt";
  const auto sides = resolve_sides(plain, secure, shared);
  EXPECT_FALSE(sides->first.address.tls.enabled);
  EXPECT_TRUE(sides->second.address.tls.enabled);
  EXPECT_FALSE(sides->second.address.tls.insecure);
}

}  // namespace
}  // namespace syntropy

#include "membership/member_addresses.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/membership/gossip/gossip_support.h"

namespace syntropy {
namespace {

AddressFact address_at(std::string host, uint16_t port = 7379) {
  AddressFact address;
  address.host = std::move(host);
  address.port = port;
  return address;
}

MemberRecord member_at(uint64_t number, const std::string& host) {
  return *record_of(id_of(number), {entry_of(EntryKey::kAddress, 1, encode(address_at(host)))});
}

TEST(MemberAddresses, AMemberThatConnectsFromElsewhereGetsNoticesEverMoreRarely) {
  MemberAddresses addresses;
  const MemberRecord member = member_at(1, "10.0.0.1");
  EXPECT_FALSE(addresses.needs_notice(member, "10.0.0.1", 0));
  EXPECT_FALSE(addresses.needs_notice(member, "", 0)) << "it isn't known from where";
  int notices = 0;
  for (TimeMs now = 0; now < 3'600'000; now += 100) {
    notices += addresses.needs_notice(member, "10.0.0.2", now);
  }
  EXPECT_EQ(notices, 66) << "nine times in two minutes, then each minute";
}

TEST(MemberAddresses, AMemberThatRestartsGetsANoticeAtOnceAndIsNoLongerDisplaced) {
  MemberAddresses addresses;
  const MemberRecord member = member_at(1, "10.0.0.1");
  EXPECT_TRUE(addresses.needs_notice(member, "10.0.0.2", 0));
  EXPECT_FALSE(addresses.needs_notice(member, "10.0.0.2", 1));
  EXPECT_TRUE(addresses.needs_notice(member_at(2, "10.0.0.1"), "10.0.0.2", 1));
  addresses.displace(member.id);
  EXPECT_TRUE(addresses.is_displaced(member.id));
  addresses.forget(member.id);
  EXPECT_TRUE(addresses.needs_notice(member, "10.0.0.2", 2));
  EXPECT_FALSE(addresses.is_displaced(member.id));
}

TEST(MemberAddresses, WhatWasGivenSinceTheStartGoesBeforeWhatIsRecalled) {
  MemberAddresses addresses;
  addresses.recall(member_at(1, "10.0.0.1"));
  EXPECT_EQ(addresses.own(), address_at("10.0.0.1"));
  addresses.set_own(address_at("", 7000));
  EXPECT_EQ(addresses.own(), address_at("10.0.0.1", 7000));
  addresses.recall(member_at(1, "10.0.0.2"));
  EXPECT_EQ(addresses.own(), address_at("10.0.0.2", 7000));
  addresses.set_own(address_at("10.0.0.3", 7001));
  addresses.recall(member_at(1, "10.0.0.2"));
  EXPECT_EQ(addresses.own(), address_at("10.0.0.3", 7001));
}

}  // namespace
}  // namespace syntropy

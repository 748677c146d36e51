#include "server/services/upkeep/descriptors.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

constexpr uint64_t kClients = 10'000;  // as by default

TEST(Descriptors, EnoughForAll) {
  const DescriptorShares shares = share_descriptors(524'288, {500, -1, kClients});
  EXPECT_EQ(shares.max_open_files, -1);
  EXPECT_GE(shares.clients, 20 * kClients);  // so that 'maxclients' may be raised
}

TEST(Descriptors, ClientsGetWhatTheyAskForIfTheStoreHasEnough) {
  const DescriptorShares shares = share_descriptors(20'000, {500, -1, kClients});
  EXPECT_GE(shares.clients, kClients);
  EXPECT_EQ(shares.max_open_files, -1);
}

// The usual soft limit, where the hard one is no higher.
TEST(Descriptors, NeitherTakesTheOthersShare) {
  for (const uint64_t limit : {256u, 1024u, 4096u, 16'384u}) {
    for (const uint64_t tables : {0u, 10u, 500u, 10'000u}) {
      for (const int max_open_files : {-1, 64, 1000, 1'000'000}) {
        const DescriptorShares shares =
            share_descriptors(limit, {tables, max_open_files, kClients});
        SCOPED_TRACE(std::to_string(limit) + " " + std::to_string(tables) + " " +
                     std::to_string(max_open_files));
        ASSERT_GE(shares.clients, limit / 4);
        const uint64_t store =
            shares.max_open_files < 0 ? tables : static_cast<uint64_t>(shares.max_open_files);
        EXPECT_GE(shares.max_open_files < 0 ? 64 : shares.max_open_files, 64);
        EXPECT_LT(store + shares.clients, limit);
      }
    }
  }
}

TEST(Descriptors, OptionIsKeptWhereThereIsRoom) {
  EXPECT_EQ(share_descriptors(20'000, {500, 64, kClients}).max_open_files, 64);
  EXPECT_EQ(share_descriptors(20'000, {500, 3000, kClients}).max_open_files, 3000);
  EXPECT_EQ(share_descriptors(1024, {500, 100, kClients}).max_open_files, 100);
  EXPECT_LT(share_descriptors(1024, {500, 3000, kClients}).max_open_files, 1024);
}

}  // namespace
}  // namespace syntropy

// Eviction as a client sees it, with a clock that the test moves.
#include "server/services/upkeep/evictor.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

class EvictorTest : public ::testing::Test {
 protected:
  std::string say(const std::string& line) { return node_.exchange(session_, line + "\r\n"); }
  Evictor& evictor() { return *node_.context.evictor; }
  uint64_t stored() { return node_.keyspace->sizes().bytes(); }

  void configure(const std::string& pairs) {
    ASSERT_EQ(say("CONFIG SET " + pairs), kOk);
    evictor().configure(*node_.config.current());
    while (evictor().tend(eviction_admission(node_.context))) continue;
  }
  void limit_to(uint64_t bytes) { configure("evict-down-to 1 maxmemory " + std::to_string(bytes)); }
  /// As when another node has made the change.
  void receive(const std::vector<ConfigStore::Pair>& pairs) {
    ASSERT_TRUE(node_.config.set(pairs).ok());
    evictor().configure(*node_.config.current());
    while (evictor().tend(eviction_admission(node_.context))) continue;
  }

  /// Sends `before` N `after` for each N; how many replies were `reply`.
  int repeat(int count, const std::string& before, const std::string& after,
             std::string_view reply) {
    int same = 0;
    for (int i = 0; i < count; ++i) same += say(before + std::to_string(i) + " " + after) == reply;
    node_.clock.advance_ms(1000);
    return same;
  }
  void fill(const std::string& prefix, int count, const std::string& options = "") {
    ASSERT_EQ(repeat(count, "SET " + prefix, std::string(100, 'v') + " " + options, kOk), count);
  }
  int touch(const std::string& prefix, int count) {
    return repeat(count, "TOUCH " + prefix, "", integer(1));
  }

  TestNode node_;
  Session& session_ = node_.connect();
};

TEST_F(EvictorTest, MaxmemoryAloneNeitherEvictsNorRefuses) {
  limit_to(1000);
  fill("k", 100);
  limit_to(1);
  EXPECT_EQ(touch("k", 100), 100);
}

TEST_F(EvictorTest, LruKeepsWhatWasReadThoughTheColdKeysShareOneSlot) {
  configure("maxmemory-policy allkeys-lru");
  fill("read", 300);
  fill("{cold}", 2000);
  touch("read", 300);
  limit_to(stored() * 2 / 3);
  EXPECT_GE(touch("read", 300), 285);
  EXPECT_LT(touch("{cold}", 2000), 1300);
}

TEST_F(EvictorTest, LfuKeepsWhatWasReadOftenThroughAFloodOfNewKeys) {
  configure("maxmemory-policy allkeys-lfu maxmemory 100000");
  fill("often", 100);
  touch("often", 100);
  fill("flood", 3000);
  EXPECT_GE(touch("often", 100), 95);
  EXPECT_NEAR(static_cast<double>(stored()), 99'000, 1200);
  EXPECT_EQ(say("DBSIZE"), integer(3100 - static_cast<int64_t>(evictor().evicted_keys())));
}

TEST_F(EvictorTest, VolatileTtlTakesWhatExpiresFirst) {
  configure("maxmemory-policy volatile-ttl");
  fill("late", 300, "EX 9000");
  fill("soon", 1000, "EX 1000");
  limit_to(stored() * 2 / 3);
  EXPECT_GE(touch("late", 300), 285);
  EXPECT_LT(touch("soon", 1000), 600);
}

TEST_F(EvictorTest, VolatilePoliciesFindRareKeysAndTakeNoOthers) {
  fill("{a}kept", 12'000);
  for (const std::string order : {"lru", "lfu", "random", "ttl"}) {
    configure("maxmemory 0 maxmemory-policy volatile-" + order);
    fill("{a}" + order, 3, "EX 1000");
    limit_to(1000);
    EXPECT_EQ(say("DBSIZE"), integer(12'000));
    EXPECT_EQ(say("SET a b"), error(kStoreIsFull));
  }
  EXPECT_EQ(evictor().evicted_keys(), 12u);
}

TEST_F(EvictorTest, ExpiredKeysGoBeforeAnyIsEvicted) {
  configure("maxmemory-policy allkeys-random");
  fill("kept", 100);
  fill("expired", 200, "PX 10");
  limit_to(stored() / 2);
  EXPECT_EQ(touch("kept", 100), 100);
}

TEST_F(EvictorTest, OneLargeValueInASwappedDatabaseMakesRoomAlone) {
  configure("maxmemory-policy allkeys-lru");
  repeat(1000, "HSET large ", "value", integer(1));
  say("SWAPDB 0 1\r\nSWAPDB 1 2");
  fill("k", 2);
  configure("maxmemory-samples 64 maxmemory 2000 evict-down-to 2000");
  EXPECT_EQ(evictor().evicted_keys(), 1u);
  EXPECT_EQ(touch("k", 2), 2);
}

TEST_F(EvictorTest, NothingIsEvictedWhileWritesArePaused) {
  fill("k", 10);
  say("CLIENT PAUSE 500 WRITE");
  configure("maxmemory-policy allkeys-random maxmemory 1 evict-down-to 1");
  EXPECT_EQ(touch("k", 10), 10);
  limit_to(2);
  EXPECT_EQ(touch("k", 10), 0);
}

TEST_F(EvictorTest, ASettingThatWouldEvictMuchIsRefusedUnlessItsLimitIsConfirmed) {
  configure("maxmemory 10000");
  fill("k", 1000);
  for (const std::string more : {"", " max-stored-bytes 90000", " evict-down-to 10001"})
    EXPECT_TRUE(say("CONFIG SET maxmemory-policy allkeys-lru" + more).contains("evict-down-to"));
  configure("maxmemory-policy volatile-lru");
  EXPECT_TRUE(say("CONFIG SET maxmemory-policy allkeys-lru").contains("'evict-down-to 10000'"));
  EXPECT_EQ(say("DBSIZE"), integer(1000));
  configure("maxmemory-policy allkeys-lru max-stored-bytes " + std::to_string(stored() * 9 / 10));
  EXPECT_NEAR(touch("k", 1000), 890, 20);
  configure("max-stored-bytes 0 evict-down-to 10000");
  EXPECT_LE(stored(), 10000U);
}

TEST_F(EvictorTest, ALimitFromAnotherNodeThatWouldEvictMuchLeavesTheFormerOneInForce) {
  configure("maxmemory-policy allkeys-lru maxmemory 200000");
  fill("k", 1000);
  receive({{"maxmemory", "10000"}});
  EXPECT_EQ(say("DBSIZE"), integer(1000));
  EXPECT_EQ(evictor().limit_in_force().bytes, 200'000U);
  EXPECT_NE(evictor().refusal(), "");
  receive({{"evict-down-to", "10000"}});
  EXPECT_LE(stored(), 10000U);
  EXPECT_EQ(evictor().refusal(), "");
}

TEST_F(EvictorTest, AReplicaThatHasOutgrownItsLimitEvictsNothingWhenItIsPromoted) {
  fill("k", 1000);
  // The limit comes into force while it is confirmed, and the node may not evict.
  ASSERT_EQ(say("CONFIG SET maxmemory-policy allkeys-lru maxmemory 10000 evict-down-to 1"), kOk);
  evictor().configure(*node_.config.current());
  ASSERT_EQ(say("CONFIG SET evict-down-to 0"), kOk);
  evictor().configure(*node_.config.current());
  for (int seconds = 0; seconds < 3; ++seconds) {
    while (evictor().tend([](EvictionTerms*) { return false; })) continue;
    node_.clock.advance_ms(1000);
  }
  while (evictor().tend(eviction_admission(node_.context))) continue;
  EXPECT_EQ(say("DBSIZE"), integer(1000));
  EXPECT_NE(evictor().refusal(), "");
}

TEST_F(EvictorTest, ADeletionMakesRoomForTheNextCommandOfItsPipeline) {
  configure("max-stored-bytes 100");
  fill("k", 1);
  EXPECT_EQ(say("SET a b\r\nDEL k0\r\nSET a b"), error(kStoreIsFull) + ":1\r\n+OK\r\n");
}

TEST_F(EvictorTest, IdleTimeCountsFromTheLastUse) {
  fill("k", 1);
  say("EXISTS k0\r\nTYPE k0\r\nTTL k0\r\nOBJECT ENCODING k0\r\nMEMORY USAGE k0\r\nWATCH k0");
  EXPECT_EQ(say("OBJECT IDLETIME k0"), integer(1));
  say("GET k0\r\nCLIENT NO-TOUCH ON");
  node_.clock.advance_ms(7000);
  say("GET k0");
  EXPECT_EQ(say("OBJECT IDLETIME k0"), integer(7));
  say("TOUCH k0");
  EXPECT_EQ(say("OBJECT IDLETIME k0"), integer(0));
}

TEST_F(EvictorTest, FrequencyFallsWithIdleTime) {
  configure("maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 2");
  say("SET k v\r\nGET k\r\nGET k");
  node_.clock.advance_ms(6 * 60'000);
  EXPECT_EQ(say("OBJECT FREQ k"), integer(4));
}

}  // namespace
}  // namespace syntropy::testing

// The rules of HostCache, and a Bus that dials by them while DNS is down.

#include "rpc/host_cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "tests/rpc/recorder.h"
#include "tests/support/memory_transport.h"

namespace syntropy::testing {
namespace {

using Ips = std::vector<std::string>;

class HostCacheTest : public ::testing::Test {
 protected:
  void resolve(const std::string& host) {
    result_.reset();
    cache_.resolve(host, now_, [this](const ResolvedHost& ips) { result_ = ips; });
  }
  void pass(TimeMs ms) {
    const TimeMs end = now_ + ms;
    while (cache_.next_deadline() <= end) {
      now_ = std::max(now_, cache_.next_deadline());
      cache_.tick(now_);
    }
    now_ = end;
  }
  void answer(const std::string& name, const ResolvedHost& ips) {
    ASSERT_EQ(std::erase(asked_, name), 1u);
    cache_.on_answer(name, ips, now_);
  }
  void learn(const std::string& name, const std::string& ip) {
    cache_.keep({name});
    pass(1);
    answer(name, Ips{ip});
  }
  Ips dialed() const { return result_ && result_->ok() ? **result_ : Ips(); }

  TimeMs now_ = 1000;
  std::vector<std::string> asked_;
  HostCache cache_{[this](const std::string& name) { asked_.push_back(name); }};
  std::optional<ResolvedHost> result_;
  const Status failure_ = Status::unavailable("no DNS");
};

TEST_F(HostCacheTest, AddressesNeedNoLookup) {
  cache_.keep({"10.0.0.1", "::1", ""});
  pass(1);
  resolve("10.0.0.1");
  EXPECT_EQ(dialed(), Ips{"10.0.0.1"});
  EXPECT_TRUE(asked_.empty());
}

TEST_F(HostCacheTest, NewAnswerGoesBeforeTheLastOne) {
  learn("a", "10.0.0.1");
  resolve("a");
  answer("a", Ips{"10.0.0.2"});
  EXPECT_EQ(dialed(), Ips{"10.0.0.2"});
  EXPECT_EQ(cache_.record(), "a 10.0.0.2\n");
}

TEST_F(HostCacheTest, LastGoodAnswerStandsInForAFailure) {
  learn("a", "10.0.0.1");
  resolve("a");
  answer("a", failure_);
  EXPECT_EQ(dialed(), Ips{"10.0.0.1"});
  EXPECT_EQ(cache_.stale_names(), Ips{"a"});
  pass(1000);
  answer("a", Ips{"10.0.0.1"});
  EXPECT_TRUE(cache_.stale_names().empty());
}

TEST_F(HostCacheTest, OriginOfANodeStandsInUntilItsNameHasAnAnswer) {
  cache_.keep({"a"});
  resolve("a");
  ASSERT_TRUE(cache_.lacks_answer());
  cache_.note_origin("a", "10.0.0.9", now_);
  pass(HostCache::kStaleAfterMs);
  EXPECT_EQ(dialed(), Ips{"10.0.0.9"});
  answer("a", Ips{"10.0.0.1"});
  cache_.note_origin("a", "10.0.0.9", now_);
  EXPECT_EQ(cache_.record(), "a 10.0.0.1\n");
}

TEST_F(HostCacheTest, OnlyTheFirstDialWaitsForALookupThatHangs) {
  learn("a", "10.0.0.1");
  resolve("a");
  pass(HostCache::kStaleAfterMs - 1);
  EXPECT_FALSE(result_);
  pass(1);
  EXPECT_EQ(dialed(), Ips{"10.0.0.1"});
  resolve("a");
  EXPECT_EQ(dialed(), Ips{"10.0.0.1"});
  EXPECT_EQ(asked_, Ips{"a"});
}

TEST_F(HostCacheTest, NameThatIsNotKeptHasNoLastAnswer) {
  resolve("seed");
  answer("seed", Ips{"10.0.0.1"});
  EXPECT_EQ(dialed(), Ips{"10.0.0.1"});
  resolve("seed");
  pass(HostCache::kTimeoutMs);
  ASSERT_TRUE(result_);
  EXPECT_THAT(std::string(result_->status().message()), ::testing::HasSubstr("resolve seed"));
  learn("a", "10.0.0.2");
  cache_.keep({});
  EXPECT_EQ(cache_.record(), "");
}

TEST_F(HostCacheTest, ManyNamesAreRefreshedOnePerSecond) {
  std::set<std::string> names;
  for (int i = 0; i < 100; ++i) names.insert("n" + std::to_string(i));
  cache_.keep(names);
  const auto lookups_in = [&](TimeMs span) {
    size_t count = 0;
    for (TimeMs ms = 0; ms < span; ms += 10) {
      pass(10);
      for (; !asked_.empty(); ++count) answer(std::string(asked_.back()), Ips{"10.0.0.1"});
    }
    return count;
  };
  EXPECT_EQ(lookups_in(1000), 100u);
  EXPECT_EQ(lookups_in(HostCache::kRefreshMs - 1500), 0u);
  EXPECT_EQ(lookups_in(20'000), 20u);
}

TEST_F(HostCacheTest, RecordIsRestoredWithoutWhatIsIllFormed) {
  cache_.restore("a.example ::1 junk 10.0.0.1\n\n10.0.0.9 10.0.0.8\nb");
  EXPECT_EQ(cache_.record(), "a.example 10.0.0.1 ::1\n");
}

TEST(BusNames, PeerThatWasNeverDialedIsReachedWhileDnsIsDown) {
  for (const MemoryDns::State state : {MemoryDns::State::kFails, MemoryDns::State::kHangs}) {
    MemoryNetwork network(1);
    MemoryDns dns(network);
    dns.set("two.example", "10.0.0.2");
    Signal signal;
    Recorder first(signal);
    Recorder second(signal);
    BusOptions options;
    options.self = NodeId::random(network.random());
    const auto one = MemoryTransport::make(network, "10.0.0.1", options);
    options.self = NodeId::random(network.random());
    const auto two = MemoryTransport::make(network, "10.0.0.2", options);
    one->use_dns(dns);
    ASSERT_TRUE(two->listen({"10.0.0.2", 1}).ok());
    ASSERT_TRUE(one->start(first).ok() && two->start(second).ok());
    one->host_cache()->keep({"two.example"});
    one->set_alarm(Transport::kNoAlarm);
    network.run_until(100);

    dns.set_state(state);
    one->send({options.self, {"two.example", 1}}, kFirstMessageType, "vote");
    one->send({NodeId(), {"unknown.example", 1}}, kFirstMessageType, "meet");
    network.run_until(300);
    EXPECT_EQ(second.count(Event::kMessage), 1u);
    network.run_until(30'000);
    ASSERT_EQ(first.count(Event::kUnreachable), 1u);
    EXPECT_THAT(first.last(Event::kUnreachable).text, ::testing::HasSubstr("resolve unknown"));
  }
}

}  // namespace
}  // namespace syntropy::testing

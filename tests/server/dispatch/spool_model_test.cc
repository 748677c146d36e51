// Clients can't tell a spool from one commit: two nodes get the same commands, and only one spools.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "server/services/clients/key_watch.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/server/dispatch/random_writes.h"
#include "tests/server/dispatch/spooling_node.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

// Keeps the events of all commits.
struct EventLog final : CommitListener {
  void committed(const CommitView& commit, bool /*written*/) override {
    for (const KeyEvent& event : commit.key_changes().events)
      events.push_back(std::string(event.name) + " " + std::to_string(event.db) + " " + event.key);
  }
  Words events;
};

// On three keys, so that the commands of a transaction concern each other.
Words random_queued(std::mt19937& random, char type, uint64_t& last_id) {
  const std::string key = type + std::to_string(random() % 3);
  const std::string other = type + std::to_string(random() % 3);
  const std::vector<Words> forms = {{"RENAME", key, other},
                                    {"RENAME", key, other},
                                    {"COPY", key, other, "REPLACE"},
                                    {"RENAMENX", key, other},
                                    {"DEL", key},
                                    {"PEXPIRE", key, std::to_string(random() % 3 * 200)},
                                    {"PERSIST", key},
                                    {type == 'z'   ? "ZCARD"
                                     : type == 'h' ? "HLEN"
                                                   : "LLEN",
                                     key},
                                    {"EVAL", "return redis.call('TYPE', ARGV[1])", "0", key},
                                    {"DBSIZE"},
                                    random_filler(random, key, last_id),
                                    random_long_write(random, key, last_id)};
  return forms[random() % forms.size()];
}

// All that a client can know of the key. Only XINFO waits for the spool of a copy, so it comes last.
std::string contents(SpoolingNode& node, const std::string& key) {
  std::string all = node.ask({"TYPE", key});
  for (const Words& words : std::vector<Words>{{"XRANGE", key, "-", "+"},
                                               {"XPENDING", key, "g0"},
                                               {"ZRANGE", key, "0", "-1", "WITHSCORES"},
                                               {"LRANGE", key, "0", "-1"},
                                               {"SMEMBERS", key},
                                               {"HGETALL", key},
                                               {"HLEN", key},
                                               {"HPTTL", key, "FIELDS", "4", "1", "2", "3", "4"},
                                               {"PTTL", key}}) {
    const std::string reply = node.ask(words);
    const bool has_order = words[0] != "SMEMBERS" && words[0] != "HGETALL";
    Words parts = has_order || reply[0] != '*' ? Words{reply}
                                               : split_replies(reply.substr(reply.find('\n') + 1));
    std::ranges::sort(parts);
    for (const std::string& part : parts) all += part;
  }
  return all + node.ask({"XINFO", "STREAM", key, "FULL", "COUNT", "0"});
}

class Twins {
 public:
  explicit Twins(uint32_t seed) : random_(seed), spooling_(true, seed % 4 == 0 ? 0 : 1 << 20) {
    for (auto [node, log] : {std::pair(&spooling_, &spooled_events_), {&plain_, &plain_events_}}) {
      node->keyspace->listeners().add(log);
      node->context.watch->set_notifications(UINT32_MAX);
      if (seed % 2 == 0) keep_dead_rows(*node);
    }
  }

  void run_round() {
    const std::string key = std::string(1, "hslzx"[random_() % 5]) + std::to_string(random_() % 3);
    for (uint32_t i = random_() % (key[0] == 'x' ? 30 : 3); i > 0; --i)
      both(random_filler(random_, key, last_id_));
    if (random_() % 8 == 0) {
      const std::string payload = unwrapped(plain_.ask({"DUMP", key}));
      both({"RESTORE", key.substr(0, 1) + "0", "0", payload, "REPLACE"});
    } else if (random_() % 3 == 0) {
      run_transaction(key[0]);
    } else {
      both(random_long_write(random_, key, last_id_));
    }
    spools_ += spooling_.pending();
    ASSERT_EQ(spooling_.ask({"DBSIZE"}), plain_.ask({"DBSIZE"}));
    for (uint32_t steps = random_() % 4; steps > 0; --steps) spooling_.step();
    if (random_() % 4 == 0) compare_all();
  }

  void finish() {
    compare_all();
    while (spooling_.step()) {
    }
    compare_all();
    EXPECT_EQ(spooling_.spool_records(), 0U);
    if (spooling_.keyspace->physical_database(0) != 0) spooling_.ask({"SWAPDB", "0", "1"});
    check_derived(*spooling_.keyspace, spooling_.clock.wall_ms());
    EXPECT_GT(spools_, 10U);
    EXPECT_GT(spooled_transactions_, 0U);
    for (const char* const name : {"rename", "ltrim", "zunionstore"})
      EXPECT_EQ(spooling_.command_totals(name).calls, plain_.command_totals(name).calls);
  }

 private:
  static void keep_dead_rows(SpoolingNode& node) { ASSERT_TRUE(node.keyspace->become_site().ok()); }

  void run_transaction(char type) {
    both({"MULTI"});
    for (uint32_t i = random_() % 4; i < 4; ++i) both(random_queued(random_, type, last_id_));
    const size_t pending = spooling_.pending();
    both({"EXEC"});
    spooled_transactions_ += spooling_.pending() > pending;
  }

  void both(const Words& words) {
    spooled_events_.events.clear();
    plain_events_.events.clear();
    ASSERT_EQ(spooling_.ask(words), plain_.ask(words)) << request(words);
    // A field may be found to have expired at another moment.
    for (EventLog* const log : {&spooled_events_, &plain_events_})
      std::erase_if(log->events, [](const auto& event) { return event.starts_with("hexpired"); });
    ASSERT_EQ(spooled_events_.events, plain_events_.events) << request(words);
  }

  void compare_all() {
    for (const char type : std::string_view("hslzx")) {
      for (const char digit : std::string_view("012"))
        ASSERT_EQ(contents(spooling_, {type, digit}), contents(plain_, {type, digit})) << type;
    }
    const uint64_t ms = random_() % 40;
    for (SpoolingNode* const node : {&spooling_, &plain_}) {
      node->clock.advance_ms(ms);
      ASSERT_TRUE(expire_due(*node->keyspace, node->clock.wall_ms(), 1000).ok());
      ASSERT_TRUE(PartSweeper(*node->keyspace).step().ok());
    }
  }

  std::mt19937 random_;
  EventLog spooled_events_;
  EventLog plain_events_;
  SpoolingNode spooling_;
  SpoolingNode plain_{false};
  uint64_t last_id_ = 0;
  size_t spools_ = 0;
  size_t spooled_transactions_ = 0;
};

TEST(Spool, RepliesEventsAndDataAreThoseOfOneCommit) {
  for (uint32_t seed = 1; seed <= quick_share(soak_rounds(12)) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Twins twins(seed);
    for (int round = 0; round < 300 && !HasFailure(); ++round) twins.run_round();
    if (!HasFailure()) twins.finish();
  }
}

TEST(Spool, ApproximateTrimOfAnXaddRemovesWhatOneCommitWould) {
  SpoolingNode spooling;
  SpoolingNode plain(false);
  for (const char* const kept : {"350", "151", "2"}) {
    for (SpoolingNode* const node : {&spooling, &plain}) {
      for (int i = 0; i < 450; ++i) node->ask({"XADD", "x", "*", "f", "v"});
      node->ask({"XADD", "x", "MAXLEN", "~", kept, "*", "f", "v"});
    }
    EXPECT_EQ(spooling.pending(), 1U);
    EXPECT_EQ(contents(spooling, "x"), contents(plain, "x")) << kept;
  }
}

TEST(Spool, ApproximateTrimOfAllOlderEntriesKeepsTheLastNode) {
  for (const bool spools : {true, false}) {
    SpoolingNode node(spools);
    for (int i = 1; i <= 250; ++i) node.ask({"XADD", "x", std::to_string(i), "f", "v"});
    node.ask({"XADD", "x", "MINID", "~", "1000", "1000", "f", "v"});
    EXPECT_EQ(node.pending(), spools ? 1U : 0U);
    EXPECT_EQ(node.ask({"XLEN", "x"}), ":51\r\n") << spools;
  }
}

TEST(Spool, ApproximateTrimOfAllOlderEntriesRemovesAFullLastNode) {
  for (const bool spools : {true, false}) {
    SpoolingNode node(spools);
    for (int i = 1; i <= 300; ++i) node.ask({"XADD", "x", std::to_string(i), "f", "v"});
    // A trim that keeps little would write that anew, without a spool.
    for (int i = 0; i < 100; ++i) node.ask({"XGROUP", "CREATE", "x", std::to_string(i), "$"});
    node.ask({"XADD", "x", "MINID", "~", "1000", "1000", "f", "v"});
    EXPECT_EQ(node.pending(), spools ? 1U : 0U);
    EXPECT_EQ(node.ask({"XLEN", "x"}), ":1\r\n") << spools;
  }
}

}  // namespace
}  // namespace syntropy

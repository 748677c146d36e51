// A follower answers each read as its leader did at that offset. Three members take random commands of all
// types, with kills, truncations, installs, promotions and compactions at random points.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "storage/upkeep/size_census.h"
#include "tests/server/dispatch/random_writes.h"
#include "tests/server/follow/member_node.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/soak.h"
#include "tools/cli/verify/store_check.h"

namespace syntropy::testing {
namespace {

constexpr std::string_view kLockedKey = "locked";

// By database and key. A name that begins with '*' is no key's.
using Answers = std::map<std::pair<int, std::string>, std::string>;

std::string read_value(MemberNode& node, const std::string& key) {
  static const std::map<std::string, std::vector<Words>> kReads = {
      {"+string\r\n", {{"GET"}}},
      {"+hash\r\n", {{"HGETALL"}, {"HLEN"}, {"HPEXPIRETIME", "FIELDS", "3", "1", "2", "3"}}},
      {"+set\r\n", {{"SMEMBERS"}, {"SCARD"}}},
      {"+list\r\n", {{"LRANGE", "0", "-1"}, {"LINDEX", "7"}}},
      {"+zset\r\n", {{"ZRANGE", "0", "-1", "WITHSCORES"}, {"ZRANK", "7"}}},
      {"+stream\r\n", {{"XRANGE", "-", "+"}, {"XPENDING", "g0"}}},
      {"+ReJSON-RL\r\n", {{"JSON.GET"}}}};
  if (node.keyspace().spools().is_locked(key, /*for_writing=*/false))
    return std::string(kLockedKey);
  std::string all = node.ask({"TYPE", key});
  if (all == "+none\r\n") return all;
  const auto reads = kReads.find(all);
  if (reads == kReads.end()) {
    ADD_FAILURE() << key << ": " << all;
    return all;
  }
  for (Words words : reads->second) {
    words.insert(words.begin() + 1, key);
    all += node.ask(words);
  }
  return all + node.ask({"PEXPIRETIME", key});
}

// On a leader, DBSIZE drains what has expired. So it comes first.
Answers read_everything(MemberNode& node) {
  Answers answers;
  for (const int db : {1, 0}) {
    node.ask({"SELECT", std::to_string(db)});
    answers[{db, "*count"}] = node.ask({"DBSIZE"});
    answers[{db, "*keys"}] = node.ask({"KEYS", "*"});
    for (const char type : std::string_view("hslzxcbj")) {
      for (const char digit : std::string_view("012"))
        answers[{db, {type, digit}}] = read_value(node, {type, digit});
    }
  }
  answers[{0, "*feed"}] = read_value(node, "f") + node.ask({"FEED", "LIST"});
  answers[{0, "*functions"}] = node.ask({"FCALL_RO", "answer", "0"});
  return answers;
}

Words random_other_write(std::mt19937& random) {
  const auto number = [&](uint32_t below) { return std::to_string(random() % below); };
  const std::string counter = "c" + number(3);
  const std::string large = "b" + number(3);
  const std::string document = "j" + number(3);
  const std::string any = std::string(1, "hslzxcbj"[random() % 8]) + number(3);
  const std::vector<Words> forms = {
      {"INCR", counter},
      {"SET", counter, number(100), "PX", "1" + number(90)},
      {"SET", large, std::string(random() % 7000, 'a')},
      {"SETRANGE", large, number(12000), number(1000)},
      {"APPEND", large, number(1000)},
      {"JSON.SET", document, "$", R"({"a":[1,2,3],"b":{"c":1,"d":2,"e":3}})"},
      {"JSON.NUMINCRBY", document, "$.b.c", number(9)},
      {"JSON.DEL", document, "$.a[0]"},
      {"DEL", any},
      {"PEXPIRE", any, "1" + number(90)},
      {"PERSIST", any}};
  const std::vector<Words> rare = {
      {"FLUSHDB"},
      {"FLUSHALL"},
      {"FEED", "CREATE", "f", "PREFIX", "c", "MAXLEN", "8"},
      {"FEED", "CREATE", "f", "PREFIX", "h", "MAXLEN", "8"},
      {"FEED", "DROP", "f"},
      {"FUNCTION", "DELETE", "lib"},
      {"FUNCTION", "LOAD", "REPLACE",
       "#!lua name=lib\nredis.register_function{function_name='answer', flags={'no-writes'}, "
       "callback=function() return " +
           number(1000) + " end}"}};
  const std::vector<Words>& from = random() % 6 == 0 ? rare : forms;
  return from[random() % from.size()];
}

// How often the runs have met what they are to test.
struct Met {
  uint64_t comparisons = 0;
  uint64_t truncations = 0;  // of commits that readers had seen
  uint64_t inherited_spools = 0;
  uint64_t installs = 0;
};

class MemberModel {
 public:
  MemberModel(uint32_t seed, Met* met) : random_(seed), met_(*met), listens_(seed % 2 == 0) {
    // No cache, one that holds a few rows, and one that holds all.
    const std::array<size_t, 3> cache_bytes = {0, size_t{256} << 10, size_t{8} << 20};
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i] =
          std::make_unique<MemberNode>((uint64_t{seed} * 3) + i, cache_bytes[(seed + i) % 3]);
      note_start(i);
    }
    leader().lead();
    // It has no list of sites, so a later leader makes it a standalone store again.
    if (seed % 5 == 0) {
      EXPECT_TRUE(leader().keyspace().become_site().ok());
    }
    note_answers();
  }

  void run_round() {
    for (uint32_t writes = 1 + (random_() % 4); writes > 0; --writes) write();
    run_upkeep();
    note_answers();
    const size_t follower = (leader_ + 1 + (random_() % 2)) % 3;
    if (one_in(2)) ship(follower, random_point(nodes_[follower]->state().end));
    if (one_in(2)) apply(follower);
    if (one_in(6)) nodes_[random_() % 3]->compact();
    if (one_in(25)) restart(follower);
    if (one_in(12)) fail_over();
    if (one_in(50)) install((leader_ + 1) % 3);
  }

  // Each member takes the lead once more, and finishes what is left to do.
  void finish() {
    for (size_t turn = 0; turn < nodes_.size(); ++turn) {
      commit_all();
      for (size_t i = 0; i < nodes_.size(); ++i) {
        if (i != leader_) apply(i);
      }
      ASSERT_TRUE(leader().member().follow().ok());
      promote((leader_ + 1) % 3);
      PartSweeper sweeper(leader().keyspace());
      while (leader().step_spool() || *sweeper.step()) make_room();
      EXPECT_THAT(scan(leader().engine(), kSpoolRecordsBegin, kSpoolRecordsEnd),
                  ::testing::IsEmpty());
      EXPECT_THAT(StoreCheck(leader().engine(), {}).run().problems, ::testing::IsEmpty());
    }
  }

 private:
  struct Point {
    uint64_t wall_ms = 0;
    Answers answers;
  };

  MemberNode& leader() { return *nodes_[leader_]; }
  bool one_in(uint32_t times) { return random_() % times == 0; }

  void note_start(size_t node) {
    last_read_[node].reset();
    if (listens_) ++nodes_[node]->keyspace().interest().in_events;
  }

  // A leader refuses writes while too much of its log is uncommitted.
  void make_room() {
    if (!leader().engine().is_behind()) return;
    commit_all();
    ASSERT_TRUE(leader().engine().flush().ok());
  }

  void write() {
    make_room();
    const std::string key = std::string(1, "hslzx"[random_() % 5]) + std::to_string(random_() % 3);
    const uint32_t kind = random_() % 3;
    const Words words = kind == 0   ? random_filler(random_, key, last_id_)
                        : kind == 1 ? random_long_write(random_, key, last_id_)
                                    : random_other_write(random_);
    const std::string reply = leader().ask(words);
    ASSERT_TRUE(reply != "waits" && !reply.starts_with("refused")) << words[0] << ": " << reply;
  }

  void run_upkeep() {
    now_ms_ += random_() % 20;
    leader().clock().set_wall_ms(now_ms_);
    for (uint32_t steps = random_() % 6; steps > 0; --steps) leader().step_spool();
    // A follower's upkeep must find nothing to do.
    for (const std::unique_ptr<MemberNode>& node : nodes_) {
      ASSERT_TRUE(expire_due(node->keyspace(), now_ms_, 1 + (random_() % 5)).ok());
      ASSERT_TRUE(PartSweeper(node->keyspace()).step().ok());
      ASSERT_FALSE(node->keyspace().is_follower() && node->step_spool());
    }
  }

  void note_answers() {
    Answers answers = read_everything(leader());
    points_[leader().state().end] = {now_ms_, std::move(answers)};
  }

  // An offset at which the leader has answered, from `lowest` on.
  uint64_t random_point(uint64_t lowest) {
    const auto first = points_.lower_bound(lowest);
    const auto count = static_cast<uint32_t>(std::distance(first, points_.end()));
    return count == 0 ? lowest : std::next(first, random_() % count)->first;
  }

  void ship(size_t follower, uint64_t offset) {
    nodes_[follower]->receive(leader(), offset);
    // With the leader, that is a majority. The leader may hear of it later.
    if (one_in(3)) return;
    committed_ = std::max(committed_, offset);
    leader().commit(committed_);
  }

  void commit_all() {
    note_answers();
    committed_ = leader().state().end;
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (i != leader_) nodes_[i]->receive(leader(), committed_);
    }
    leader().commit(committed_);
  }

  void apply(size_t follower) {
    nodes_[follower]->commit(committed_);
    compare(follower);
  }

  void compare(size_t follower) {
    MemberNode& node = *nodes_[follower];
    const auto point = points_.find(node.state().applied);
    if (point == points_.end()) return;
    node.clock().set_wall_ms(point->second.wall_ms);
    const Answers answers = read_everything(node);
    ++met_.comparisons;
    for (const auto& [what, answer] : point->second.answers)
      ASSERT_EQ(answers.at(what), answer)
          << what.second << " in " << what.first << " at " << point->first;
    check_tracking(follower, answers);
    if (listens_) check_sizes(node.keyspace());
  }

  // A census fills the ledger once, and replays keep it right from then on.
  static void check_sizes(Keyspace& keyspace) {
    keyspace.sizes().set_wanted(true);
    for (SizeCensus census(keyspace); *census.advance(1000);) continue;
    EXPECT_EQ(keyspace.sizes().keys(/*expiring=*/false),
              keyspace.key_count(0) + keyspace.key_count(1));
  }

  // A client that caches has heard of each key that reads differently now.
  void check_tracking(size_t follower, const Answers& answers) {
    HeardChanges& heard = nodes_[follower]->heard();
    if (listens_ && last_read_[follower] && !heard.rearranged) {
      for (const auto& [what, before] : *last_read_[follower]) {
        const std::string& now = answers.at(what);
        const bool differs = now != before && now != kLockedKey && before != kLockedKey;
        if (!differs || what.second.starts_with('*')) continue;
        EXPECT_TRUE(heard.changed.contains(what.second)) << what.second << ": " << before << now;
      }
    }
    heard.changed.clear();
    heard.rearranged = false;
    last_read_[follower] = answers;
  }

  void restart(size_t node) {
    nodes_[node]->restart(/*loses_power=*/one_in(2));
    note_start(node);
    compare(node);
    if (!one_in(3)) return;
    ASSERT_TRUE(nodes_[node]->member().apply_uncommitted().ok());
    compare(node);
  }

  void fail_over() {
    const size_t former = leader_;
    if (one_in(3)) {
      restart(former);
    } else {
      ASSERT_TRUE(leader().member().follow().ok());
      last_read_[former].reset();
    }
    const size_t one = (former + 1) % 3;
    const size_t other = (former + 2) % 3;
    // Nobody would vote for a member without a log.
    if (std::max(nodes_[one]->state().end, nodes_[other]->state().end) == 0) return promote(former);
    promote(nodes_[one]->state().end >= nodes_[other]->state().end ? one : other);
  }

  void promote(size_t node) {
    const uint64_t end = nodes_[node]->state().end;
    points_.erase(points_.upper_bound(end), points_.end());
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i]->state().end <= end) continue;
      met_.truncations += nodes_[i]->state().applied > end ? 1 : 0;
      const Status truncated = nodes_[i]->member().truncate(end);
      ASSERT_TRUE(truncated.ok()) << truncated.message();
      compare(i);
    }
    leader_ = node;
    leader().clock().set_wall_ms(now_ms_);
    leader().lead();
    met_.inherited_spools += leader().keyspace().spools().pending_count();
    note_answers();
  }

  void install(size_t follower) {
    const Result<LogPoint> begun = leader().log().begin_segment();
    ASSERT_TRUE(begun.ok());
    commit_all();
    MemberNode& node = *nodes_[follower];
    ASSERT_TRUE(node.member().begin_install().ok());
    node.copy_records(leader());
    if (one_in(2)) {
      node.restart(/*loses_power=*/false);
      note_start(follower);
      node.copy_records(leader());
    }
    ASSERT_TRUE(
        node.member().finish_install(leader().log().position().history, begun->offset).ok());
    // The answers at that offset may be those of an earlier time.
    points_.erase(begun->offset);
    node.receive(leader(), committed_);
    apply(follower);
    ++met_.installs;
  }

  std::mt19937 random_;
  Met& met_;
  const bool listens_;
  std::array<std::unique_ptr<MemberNode>, 3> nodes_;
  std::array<std::optional<Answers>, 3> last_read_;
  size_t leader_ = 0;
  uint64_t now_ms_ = ManualClock().wall_ms();
  uint64_t committed_ = 0;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Point> points_;  // by offset in the leader's log
};

TEST(MemberModel, FollowersAnswerAsTheLeaderDid) {
  Met met;
  for (uint32_t seed = 1; seed <= quick_share(soak_rounds(10)) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    MemberModel model(seed, &met);
    for (int round = 0; round < 200 && !HasFailure(); ++round) model.run_round();
    if (!HasFailure()) model.finish();
  }
  EXPECT_GT(met.comparisons, 100U);
  EXPECT_GT(met.truncations, 5U);
  EXPECT_GT(met.inherited_spools, 0U);
  EXPECT_GT(met.installs, 0U);
}

}  // namespace
}  // namespace syntropy::testing

#include "server/services/health/problems.h"

#include <gtest/gtest.h>

#include "server/services/health/health_board.h"

namespace syntropy {
namespace {

std::string kinds_of(const HealthFacts& facts) {
  std::string kinds;
  for (const HealthProblem& problem : find_problems(facts))
    kinds += problem.kind + "@" + problem.node + " ";
  return kinds;
}

TEST(Problems, TheWorstComesFirst) {
  HealthFacts facts;
  EXPECT_EQ(kinds_of(facts), "");
  facts.tail_dropped = true;
  facts.free_bytes = 1;
  facts.clients = facts.max_clients = 10;
  EXPECT_EQ(kinds_of(facts), "clients-at-limit@ disk-low@ unsynced-writes-lost@ ");
}

TEST(Problems, AShardLosesOneNodeAfterAnother) {
  HealthFacts facts;
  facts.members = {{"a", "s", 16384}, {"b", "s"}, {"c", "s"}};
  EXPECT_EQ(kinds_of(facts), "");
  facts.members[0].failed = true;
  EXPECT_EQ(kinds_of(facts), "no-primary@a ");
  std::swap(facts.members[0].slots, facts.members[1].slots);
  EXPECT_EQ(kinds_of(facts), "node-down@a ");
  facts.members[2].failed = true;
  EXPECT_EQ(kinds_of(facts), "last-copy@a last-copy@c ");
  facts.members[1].failed = true;
  EXPECT_EQ(kinds_of(facts), "shard-down@b node-down@a node-down@c ");
}

TEST(Problems, TwoSoundMembersGetAdviceAndNoWarning) {
  HealthFacts facts;
  facts.no_margin = {.members = 2, .missing = ""};
  EXPECT_EQ(kinds_of(facts), "no-witness@ ");
  EXPECT_EQ(find_problems(facts).at(0).level, Severity::kNotice);
  facts.no_margin = {.members = 3, .missing = "c"};
  EXPECT_EQ(kinds_of(facts), "no-margin@ ");
}

TEST(Problems, NodesThatHaveGatheredOnOneHost) {
  HealthFacts facts;
  facts.members = {{"a:1", "s", 8192}, {"b:1", "s"},       {"c:1", "s"},
                   {"a:2", "t"},       {"b:2", "t", 8192}, {"c:2", "t"}};
  EXPECT_EQ(kinds_of(facts), "");
  std::swap(facts.members[3].slots, facts.members[4].slots);
  EXPECT_EQ(kinds_of(facts), "primaries-on-host@ ");
  std::swap(facts.members[3].slots, facts.members[4].slots);
  facts.members[5].address = "b:3";
  EXPECT_EQ(kinds_of(facts), "majority-on-host@b:2 ");
  // With one host, nothing could be mended.
  for (size_t i = 0; i < facts.members.size(); ++i)
    facts.members[i].address = "one:" + std::to_string(i + 1);
  EXPECT_EQ(kinds_of(facts), "");
}

TEST(Problems, AProofIsOldOnlyIfProofsAreMade) {
  HealthFacts facts;
  facts.replicas = {{"a", 600}, {"b", 601}};
  EXPECT_EQ(kinds_of(facts), "");
  facts.proof_interval_s = 60;
  EXPECT_EQ(kinds_of(facts), "proof-old@b ");
}

TEST(HealthBoard, ReportsALastingProblemOnceAndThenItsEnd) {
  const HealthProblem problem{Severity::kWarning, "kind", "a", "Title", "Act."};
  HealthBoard board;
  EXPECT_TRUE(board.note_problems({problem}, 1).empty());
  EXPECT_TRUE(board.note_problems({}, 2).empty());
  EXPECT_TRUE(board.note_problems({problem}, 3).empty());
  EXPECT_EQ(board.note_problems({problem}, 4).at(0).text, "Title. Act.");
  EXPECT_TRUE(board.note_problems({problem}, 5).empty());
  EXPECT_EQ(board.since_ms(problem), 3u);
  EXPECT_EQ(board.note_problems({}, 6).at(0).text, "Resolved: Title.");
}

TEST(HealthBoard, AProblemThatGetsWorseIsNotResolved) {
  HealthBoard board;
  for (const uint64_t now_ms : {1u, 2u})
    board.note_problems({{Severity::kWarning, "node-down", "a", "", ""}}, now_ms);
  EXPECT_TRUE(board.note_problems({{Severity::kWarning, "last-copy", "a", "", ""}}, 3).empty());
}

TEST(HealthBoard, IsBounded) {
  HealthBoard board;
  for (uint64_t second = 1; second < 2000; ++second) {
    board.note_event({});
    board.note_commands(second * 7, second * 1000);
  }
  EXPECT_EQ(board.recent().events.size(), HealthBoard::kMostEvents);
  EXPECT_EQ(board.recent().ops_per_s, std::deque<uint64_t>(HealthBoard::kMostSamples, 7));
}

}  // namespace

}  // namespace syntropy

// WATCH of an absent key in a shard, whose members drop their dead rows when they like.
#include <gtest/gtest.h>

#include <string>

#include "storage/base/slot.h"
#include "storage/keyspace/space/dropped_keys.h"
#include "tests/server/follow/member_node.h"

namespace syntropy::testing {
namespace {

class MemberWatchTest : public ::testing::Test {
 protected:
  MemberWatchTest() {
    leader_.lead();
    replicate({"SET", "other", "1"});
  }

  void replicate(const std::vector<std::string>& words) {
    leader_.ask(words);
    follower_.catch_up(leader_);
  }
  /// The key comes and goes, and both members drop its tombstone.
  void come_and_go(const std::string& key) {
    replicate({"SET", key, "1"});
    replicate({"DEL", key});
    ASSERT_TRUE(leader_.log().begin_segment().ok());
    follower_.catch_up(leader_);
    leader_.compact();
    follower_.compact();
  }
  static std::string outcome_of_exec(MemberNode& node) {
    const std::string reply = node.ask({"EXEC"});
    if (reply.starts_with("-EXECABORT")) return "unknown";
    return reply == "*-1\r\n" ? "conflict" : reply == "*0\r\n" ? "ran" : reply;
  }
  /// Of a watch that began at another node, when the key was absent.
  static std::string outcome_at(MemberNode& node, const std::string& key, HlcStamp since) {
    node.ask({"MULTI"});
    node.ask({"CLIENT", "WATCH-AT", key, "0", std::to_string(static_cast<int64_t>(since))});
    return outcome_of_exec(node);
  }
  HlcStamp watch_stamp() { return leader_.keyspace().committed_clock_stamp(); }

  MemberNode leader_{1};
  MemberNode follower_{2};
};

TEST_F(MemberWatchTest, NextPrimaryKnowsOfAKeyWhoseTombstoneIsGone) {
  const HlcStamp since = watch_stamp();
  come_and_go("k");
  const HlcStamp later = watch_stamp();
  follower_.lead();
  EXPECT_EQ(outcome_at(follower_, "k", since), "conflict");
  EXPECT_EQ(outcome_at(follower_, "untouched", since), "ran");
  EXPECT_EQ(outcome_at(follower_, "k", later), "ran");
}

TEST_F(MemberWatchTest, WatchOnAFollowerOutlastsTheTombstone) {
  follower_.ask({"WATCH", "k"});
  come_and_go("k");
  follower_.ask({"MULTI"});
  EXPECT_EQ(outcome_of_exec(follower_), "conflict");
}

TEST_F(MemberWatchTest, MemberThatHasRestartedCannotTell) {
  const HlcStamp since = watch_stamp();
  come_and_go("k");
  follower_.restart(/*loses_power=*/false);
  replicate({"SET", "other", "2"});
  const HlcStamp later = watch_stamp();
  follower_.lead();
  EXPECT_EQ(outcome_at(follower_, "untouched", since), "unknown");
  EXPECT_EQ(outcome_at(follower_, "untouched", later), "ran");
}

std::string row_key_of_watched(const std::string& key) {
  std::string row_key;
  encode_row_key(0, key, {}, &row_key);
  return row_key;
}

TEST(DroppedKeysTest, ForgottenKeyNeverCountsAsUntouched) {
  using Fate = DroppedKeys::Fate;
  constexpr size_t kKeys = 2 * DroppedKeys::kBuckets;
  DroppedKeys dropped;
  dropped.begin(0);
  for (size_t i = 0; i < kKeys; ++i)
    dropped.note_dropped(row_key_of_watched(std::to_string(i)), 10 + i * 7919 % kKeys);
  size_t forgotten = 0;
  for (size_t i = 0; i < kKeys; ++i) {
    const std::string row_key = row_key_of_watched(std::to_string(i));
    const Fate fate = dropped.fate(row_key, 9 + i * 7919 % kKeys, false);
    ASSERT_NE(fate, Fate::kStayedAbsent) << i;
    forgotten += fate == Fate::kUnknown ? 1 : 0;
    ASSERT_EQ(dropped.fate(row_key, 10 + kKeys, false), Fate::kStayedAbsent);
  }
  EXPECT_GT(forgotten, 0U);
}

TEST(DroppedKeysTest, OnlyTheSlotsThatHaveArrivedAreUnknown) {
  using Fate = DroppedKeys::Fate;
  DroppedKeys dropped;
  dropped.begin(0);
  const SlotRanges moved{{slot_of("moved"), slot_of("moved")}};
  dropped.note_arrival(moved, 10);
  EXPECT_EQ(dropped.fate(row_key_of_watched("moved"), 9, true), Fate::kUnknown);
  EXPECT_EQ(dropped.fate(row_key_of_watched("moved"), 10, true), Fate::kStayedAbsent);
  EXPECT_EQ(dropped.fate(row_key_of_watched("stays"), 9, true), Fate::kStayedAbsent);
}

}  // namespace
}  // namespace syntropy::testing

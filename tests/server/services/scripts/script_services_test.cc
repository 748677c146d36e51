// The cache of scripts, the gate, and sets of libraries.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <thread>

#include "server/services/scripts/scripting.h"

namespace syntropy {
namespace {

TEST(ScriptCache, EvictsTheLeastRecentlyUsedAndNeverAPinnedOne) {
  ScriptCache cache;
  const auto add = [&](const char* name, bool pinned) {
    const Script script{sha1_hex(name), std::string(10'000, ' '), 0};
    return cache.add(std::make_shared<Script>(script), pinned, 35'000);
  };
  const auto has = [&](const char* name) { return cache.find(sha1_hex(name)) != nullptr; };
  EXPECT_TRUE(add("a", true) && add("b", false) && add("c", false) && has("b") && add("d", false));
  EXPECT_FALSE(has("c"));
  EXPECT_TRUE(add("b", true) && add("d", true));
  EXPECT_FALSE(add("e", true) || add("e", false));
  EXPECT_TRUE(has("a") && has("b") && has("d"));
  EXPECT_EQ(cache.figures().evicted, 1u);
}

TEST(ScriptCache, AScriptInUseComesAgainBeforeOtherNodesEvictIt) {
  ScriptCache primary;
  ScriptCache member;
  uint64_t serial = 0;
  const auto add = [&](const std::string& code) {
    primary.add(std::make_shared<Script>(Script{sha1_hex(code), code, 0}), false, SIZE_MAX);
    for (const ScriptCache::Added& added : primary.added_after(serial)) {
      if (!member.find(added.script->sha)) member.add(added.script, added.pinned, SIZE_MAX);
      serial = std::max(serial, added.serial);
    }
  };
  add("used");
  add("unused");
  for (size_t i = 0; i < 2 * ScriptCache::kMaxUnpinned; ++i) {
    ASSERT_NE(primary.find(sha1_hex("used")), nullptr);
    add(std::to_string(i));
    ASSERT_NE(member.peek(sha1_hex("used")), nullptr) << i;
  }
  EXPECT_EQ(member.peek(sha1_hex("unused")), nullptr);
  EXPECT_EQ(member.figures().scripts, ScriptCache::kMaxUnpinned);
}

TEST(ScriptGate, ClosesOnlyWhenThePassesHaveEnded) {
  ScriptGate gate;
  std::optional<ScriptGate::Pass> pass(std::in_place, gate);
  std::atomic<bool> has_closed = false;
  std::thread worker([&] {
    const ScriptGate::Closure closure(gate);
    has_closed = true;
  });
  while (ScriptGate::Pass(gate).is_valid() && !has_closed) std::this_thread::yield();
  EXPECT_FALSE(has_closed);
  pass.reset();
  worker.join();
  EXPECT_TRUE(ScriptGate::Pass(gate).is_valid());
}

TEST(ScriptGate, AScriptIsKilledOrWrites) {
  ScriptGate gate;
  const ScriptGate::Closure closure(gate);
  gate.begin({});
  EXPECT_EQ(gate.busy_error(4999, 5), "");
  EXPECT_EQ(gate.busy_error(5000, 0), "");
  EXPECT_TRUE(gate.busy_error(5000, 5).starts_with("BUSY "));
  EXPECT_EQ(gate.kill(/*is_function=*/false), "");
  EXPECT_FALSE(gate.begin_write());
  gate.begin({});
  EXPECT_TRUE(gate.begin_write());
  EXPECT_TRUE(gate.kill(/*is_function=*/false).starts_with("UNKILLABLE "));
}

TEST(LibrarySet, TheLaterLibraryGetsAFunctionsName) {
  LibrarySet set;
  EXPECT_TRUE(set.add(std::make_shared<Library>(Library{"a", "", {{"f", {}, 0}}})).ok());
  EXPECT_FALSE(set.add(std::make_shared<Library>(Library{"b", "", {{"F", {}, 0}}})).ok());
  EXPECT_TRUE(set.remove("a"));
  EXPECT_EQ(set.find_function("f")->library->name, "b");
}

}  // namespace
}  // namespace syntropy

// What `syntropy follow` sends to its target, also when either end fails at any moment.
#include "tools/cli/follow/change_tracker.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

using Reach = ChangeTracker::Reach;
constexpr uint64_t kLarge = ChangeTracker::kLargeBytes;

Reach note(ChangeTracker& tracker, const RespCommand& command, StreamPoint end = {1, 100}) {
  return tracker.note_command(0, std::vector<std::string_view>(command.begin(), command.end()), end,
                              0);
}

std::string stale_of(const ChangeTracker& tracker) {
  std::string text;
  for (const auto& [db, key] : tracker.stale_keys()) text += std::to_string(db) + key + " ";
  return text;
}

TEST(ChangeTrackerTest, CommandMakesTheKeysStaleThatItWrites) {
  for (const auto& [command, stale] :
       std::map<RespCommand, std::string>{{{"SUNIONSTORE", "d", "a", "b"}, "0d "},
                                          {{"rename", "a", "b"}, "0a 0b "},
                                          {{"MOVE", "a", "3"}, "0a 3a "},
                                          {{"COPY", "a", "b", "DB", "3"}, "0b 3b "},
                                          {{"XGROUP", "CREATE", "s", "g", "0"}, "0s "},
                                          {{"TS.ADD", "j", "*", "1"}, "0j "},
                                          {{"PUBLISH", "c", "m"}, ""}}) {
    ChangeTracker tracker;
    note(tracker, command);
    EXPECT_EQ(stale_of(tracker), stale) << command[0];
  }
  ChangeTracker tracker;
  EXPECT_EQ(note(tracker, {"FLUSHALL"}), Reach::kAnyKey);
  EXPECT_EQ(note(tracker, {"SWAPDB", "0", "1"}), Reach::kAnyKey);
  EXPECT_EQ(note(tracker, {"FUNCTION", "FLUSH"}), Reach::kLibraries);
}

TEST(ChangeTrackerTest, LargeKeyIsNotReadAgainUnlessItMayHaveExpired) {
  ChangeTracker tracker;
  tracker.note_copy({0, "q"}, {kLarge, StreamPoint{1, 50}}, 0);
  note(tracker, {"LMOVE", "q", "working", "RIGHT", "LEFT"});
  EXPECT_EQ(tracker.take_replays().at(0).command, (RespCommand{"RPOP", "q"}));
  note(tracker, {"PEXPIREAT", "q", "1000"});
  EXPECT_EQ(stale_of(tracker), "0working ");
  note(tracker, {"PERSIST", "q"});
  EXPECT_EQ(stale_of(tracker), "0working 0q ");
}

// Strings to which the source appends. The stream lags, and the target loses what isn't confirmed.
class FollowModel {
 public:
  using Values = std::map<std::string, std::string>;

  explicit FollowModel(uint64_t seed) : random_(seed) {}

  void step() {
    const std::string key(1, static_cast<char>('a' + random_.below(3)));
    const uint64_t dice = random_.below(100);
    if (dice < 2) {
      source_[key] = "new";
      stream_.push_back({"SET", key, "new"});
    } else if (dice < 40) {
      source_[key] += key;
      stream_.push_back({"APPEND", key, key});
    } else if (dice < 80) {
      read(1);
    } else if (dice < 94) {
      copy();
    } else if (dice < 97) {
      copy();
      tracker_.confirm();
      confirmed_ = target_;
    } else {
      if (random_.one_in(2)) target_ = confirmed_;
      tracker_.doubt();
    }
  }
  void expect_level() {
    read(stream_.size());
    copy();
    EXPECT_EQ(target_, source_);
  }
  uint64_t replays() const { return replays_; }

 private:
  void read(size_t count) {
    for (; count != 0 && offset_ < stream_.size(); --count, ++offset_)
      note(tracker_, stream_[offset_], {1, offset_ + 1});
  }
  void copy() {
    for (const auto& [key, command] : tracker_.take_replays()) {
      target_[key.key] += command[2];
      ++replays_;
    }
    while (tracker_.has_stale()) {
      for (const DatabaseKey& key : tracker_.take_stale(2, 0, /*is_urgent=*/true)) {
        target_[key.key] = source_[key.key];
        tracker_.note_copy(
            key, {source_[key.key].size() > 5 ? kLarge : 1, StreamPoint{1, stream_.size()}}, 0);
      }
    }
  }

  SeededRandom random_;
  ChangeTracker tracker_;
  std::vector<RespCommand> stream_;
  uint64_t offset_ = 0;
  Values source_;
  Values target_;
  Values confirmed_;
  uint64_t replays_ = 0;
};

TEST(ChangeTrackerTest, EachCommandTakesEffectOnceWhateverFails) {
  uint64_t replays = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    FollowModel model(seed);
    for (int i = 0; i < 300; ++i) model.step();
    model.expect_level();
    replays += model.replays();
  }
  EXPECT_GT(replays, 3000u);
}

}  // namespace
}  // namespace syntropy

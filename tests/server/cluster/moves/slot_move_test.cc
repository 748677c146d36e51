// SlotExport and SlotImport against each other: what is asked of their nodes, and in which order.
// The rows themselves are counted only; tests/simulation moves real ones.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/moves/slot_export.h"
#include "server/cluster/moves/slot_import.h"

namespace syntropy {
namespace {

using Stage = SlotExport::Stage;

// Each round has as many rows as the next of `rounds` says, in `batches` batches.
class CountedRows final : public ExportStore {
 public:
  std::deque<uint64_t> rounds;
  size_t batches = 1;
  size_t batch_bytes = 1;
  bool has_spool = false;

  bool has_pending_spool(const SlotRanges&) const override { return has_spool; }
  std::shared_ptr<void> pause_spools() override { return nullptr; }
  HlcStamp latest_stamp() const override { return 0; }

  void begin_anew() {
    read_ = 0;
    is_first_round_ = true;
  }
  OutgoingBatch next() {
    OutgoingBatch batch{.bytes = std::string(batch_bytes, 'r'), .needs_commit = read_ == 0};
    if (read_ == 0 && !rounds.empty()) {
      batch.rows = rounds.front();
      rounds.pop_front();
    }
    batch.ends_round = ++read_ == batches;
    batch.is_paced = is_first_round_ && !batch.ends_round;
    if (batch.ends_round) {
      read_ = 0;
      is_first_round_ = false;
    }
    return batch;
  }

 private:
  size_t read_ = 0;  // batches of this round
  bool is_first_round_ = true;
};

class SlotMove : public ::testing::Test {
 protected:
  void begin() { owner.emplace(rows, slots, SlotExport::Kind::kMove, 7, options, now); }

  // Messages arrive at once; what a node is asked for is done at once, but reading and storing a batch
  // each take `takes`.
  void turn() {
    turn_owner();
    if (target) turn_target();
  }

  void turn_owner() {
    SlotExport::Ready asked = owner->take_ready(now);
    if (asked.connect) {
      target.emplace(target_rate);
      stored_at.reset();
      owner->connected(now);
    }
    for (const SlotMessage& message : asked.send) {
      if (std::holds_alternative<SlotGrant>(message)) ++grants;
      EXPECT_TRUE(target->step(message).ok());
    }
    if (asked.resume) events.emplace_back("resume");
    if (asked.read_anew) {
      ++beginnings;
      rows.begin_anew();
    }
    if (asked.read) {
      reading = rows.next();
      read_at = now + takes;
    }
    if (reading && now >= read_at) owner->read(*std::exchange(reading, {}), now);
    if (asked.commit)
      owner->committed(commits ? Status() : Status::unavailable("no majority"), now);
    if (asked.pause) {
      events.emplace_back("pause");
      owner->paused(Status(), now);
    }
    if (asked.give) {
      events.emplace_back("give");
      owner->given(giving, now);
    }
  }

  void turn_target() {
    SlotImport::Ready told = target->take_ready(now);
    if (told.judge) target->accept(0);
    for (const SlotMessage& message : told.send) owner->step(message, now);
    if (told.batch) arrived.push_back(told.batch->size());
    if (told.store) stored_at = now + takes;
    if (stored_at && now >= *stored_at) {
      stored_at.reset();
      target->stored(step, now);
    }
    if (told.secure) {
      events.emplace_back("secure");
      target->secured(safe ? Status() : Status::unavailable("a replica is behind"));
    }
  }

  void move_gently(size_t side);

  void run_until_writes_pause() {
    while (events != std::vector<std::string>{"secure", "pause"}) {
      ASSERT_LT(now, 3000u);
      turn();
      ++now;
    }
  }
  void run_for(TimeMs ms) {
    for (const TimeMs end = now + ms; now < end; ++now) turn();
  }

  const SlotRanges slots{{0, 99}};
  SlotExportOptions options;
  CompareRate target_rate;
  CountedRows rows;
  TimeMs now = 1000;
  std::optional<SlotExport> owner;
  std::optional<SlotImport> target;
  bool safe = true;     // what the target's node says when it is asked
  bool commits = true;  // the same of the owner's
  IncomingRows::Step step = IncomingRows::Step::kDone;  // of the target's store
  std::vector<size_t> arrived;                          // the bytes of each batch
  int beginnings = 0;
  std::vector<std::string> events;
  Status giving;
  int grants = 0;
  TimeMs takes = 0;
  std::optional<OutgoingBatch> reading;
  TimeMs read_at = 0;
  std::optional<TimeMs> stored_at;
};

TEST_F(SlotMove, HoldsWritesOnlyWhenTheTargetHasMostOfItForSure) {
  rows.rounds = {100'000, 10, 0};
  begin();
  run_for(1000);
  EXPECT_EQ(events, (std::vector<std::string>{"secure", "pause", "secure", "give"}));
  EXPECT_EQ(owner->stage(), Stage::kGranting);
  EXPECT_TRUE(owner->is_given());
  EXPECT_EQ(owner->rows_moved(), 100'010u);
  EXPECT_GT(grants, 0);
  owner->taken();
  turn();
  EXPECT_EQ(owner->stage(), Stage::kDone);
  EXPECT_EQ(events.back(), "resume");
}

TEST_F(SlotMove, HoldsNoWritesWhileTheTargetsReplicasAreBehind) {
  safe = false;
  begin();
  run_for(5000);
  EXPECT_EQ(std::count(events.begin(), events.end(), "pause"), 0);
  EXPECT_GT(std::count(events.begin(), events.end(), "secure"), 5) << "it is asked again";
  safe = true;
  run_for(1000);
  EXPECT_EQ(owner->stage(), Stage::kGranting);
}

TEST_F(SlotMove, LetsWritesGoOnAndSettlesAnewWhenTheLastRowsTakeTooLong) {
  rows.rounds = {10, 10};
  begin();
  ASSERT_NO_FATAL_FAILURE(run_until_writes_pause());
  safe = false;
  run_for(options.pause_ms + options.retry_ms + 10);
  const auto resumed = std::find(events.begin(), events.end(), "resume");
  ASSERT_NE(resumed, events.end());
  EXPECT_EQ(std::count(events.begin(), events.end(), "pause"), 1);
  EXPECT_FALSE(owner->is_given());
  EXPECT_EQ(owner->trouble(), "the last rows took too long");
  safe = true;
  run_for(2000);
  EXPECT_EQ(owner->stage(), Stage::kGranting);
  EXPECT_EQ(std::count(events.begin(), events.end(), "pause"), 2);
}

TEST_F(SlotMove, EndsThoughClientsWriteAsFastAsItCopies) {
  takes = 2 * options.pause_ms;
  options.silence_ms = 100 * takes;
  rows.rounds = {50'000};
  begin();
  for (const TimeMs end = now + 30 * takes; now < end && !owner->is_given(); ++now) {
    // The first round of a pause still finds what was written before.
    if (owner->stage() < Stage::kPausing) rows.rounds = {50'000};
    turn();
  }
  EXPECT_TRUE(owner->is_given());
}

TEST_F(SlotMove, SendsNoRowsBeforeTheyAreCommittedAndKeepsThemMeanwhile) {
  commits = false;
  rows.rounds = {10};
  begin();
  run_for(2000);
  EXPECT_TRUE(arrived.empty());
  EXPECT_EQ(owner->trouble(), "no majority");
  commits = true;
  run_for(1000);
  EXPECT_EQ(owner->stage(), Stage::kGranting);
  EXPECT_EQ(beginnings, 1);
}

TEST_F(SlotMove, ALongBatchArrivesWhole) {
  rows.batch_bytes = (3 * options.frame_bytes) + 1;
  begin();
  run_for(100);
  ASSERT_FALSE(arrived.empty());
  for (const size_t bytes : arrived) EXPECT_EQ(bytes, rows.batch_bytes);
}

TEST_F(SlotMove, ReadsOnlyAFewBatchesAheadOfATargetThatIsSlow) {
  rows.batches = 100;
  step = IncomingRows::Step::kMore;
  begin();
  run_for(2 * options.silence_ms);  // the target would refuse one batch too many
  EXPECT_EQ(beginnings, 1) << "each step is a sign of life";
  EXPECT_TRUE(events.empty());
  EXPECT_TRUE(target->step(SlotRows{7, true, false, 0, "r"}).is(StatusCode::kCorruption));
}

TEST_F(SlotMove, HoldsNoWritesWhileASpoolIsPending) {
  rows.has_spool = true;
  begin();
  run_for(1000);
  EXPECT_EQ(events, std::vector<std::string>{"secure"});
  rows.has_spool = false;
  run_for(1000);
  EXPECT_EQ(owner->stage(), Stage::kGranting);
}

TEST_F(SlotMove, RefusalForNowIsRetriedSoonAndThenLessOften) {
  begin();
  std::vector<TimeMs> tries;
  for (const TimeMs end = now + 3000; now < end; ++now) {
    if (!owner->take_ready(now).connect) continue;
    tries.push_back(now);
    owner->connected(now);
    owner->step(SlotMessage(SlotRefusal{7, true, "not yet"}), now);
  }
  ASSERT_GT(tries.size(), 3U);
  EXPECT_LE(tries[1] - tries[0], 10U);
  EXPECT_EQ(tries.back() - tries[tries.size() - 2], options.retry_ms);
}

TEST_F(SlotMove, GivesNothingBeforeARoundHasFoundAllThere) {
  rows.rounds = {10, 10, 5, 1, 0};  // the third is the first without writers
  begin();
  run_for(1000);
  EXPECT_EQ(events, (std::vector<std::string>{"secure", "pause", "secure", "give"}));
  EXPECT_TRUE(rows.rounds.empty());
}

TEST_F(SlotMove, TheTargetSecuresNothingBeforeAllHasCome) {
  step = IncomingRows::Step::kBusy;
  begin();
  run_for(300);
  ASSERT_TRUE(target->step(SlotConfirm{7, owner->rounds()}).ok());
  run_for(300);
  EXPECT_TRUE(events.empty());
  step = IncomingRows::Step::kDone;
  run_for(1000);
  EXPECT_EQ(owner->stage(), Stage::kGranting);
}

TEST_F(SlotMove, GivesNothingOnceWritesGoOn) {
  begin();
  ASSERT_NO_FATAL_FAILURE(run_until_writes_pause());
  safe = false;
  while (owner->stage() != Stage::kConfirming) {
    ASSERT_LT(now, 3000u);
    turn();
    ++now;
  }
  now += options.pause_ms;
  owner->step(SlotMessage(SlotReady{7, owner->rounds()}), now);
  EXPECT_EQ(owner->stage(), Stage::kConfirming) << "the target was ready too late";
}

TEST_F(SlotMove, BeginsAgainFromTheOfferWhenTheConnectionEnds) {
  rows.rounds = {10, 10};
  begin();
  for (; events.empty(); ++now) {
    ASSERT_LT(now, 3000u);
    turn();
  }
  owner->disconnected(now);
  EXPECT_EQ(owner->stage(), Stage::kConnecting);
  events.clear();
  run_for(options.retry_ms);
  EXPECT_EQ(events, (std::vector<std::string>{"secure", "pause", "secure", "give"}))
      << "the new connection's target has settled nothing";
  EXPECT_EQ(beginnings, 2) << "and it may lack any row";
}

TEST_F(SlotMove, CopiesNothingAgainWhileTheSlotsCannotBeGiven) {
  giving = Status::unavailable("a feed has unread entries");
  begin();
  run_for(5000);
  EXPECT_GT(std::ranges::count(events, "give"), 3);
  EXPECT_GE(std::ranges::count(events, "resume"), std::ranges::count(events, "give") - 1);
  EXPECT_EQ(owner->trouble(), giving.message());
  giving = {};
  run_for(1000);
  EXPECT_TRUE(owner->is_given());
  EXPECT_EQ(beginnings, 1);
}

TEST_F(SlotMove, EndsWhenWhatWasGivenIsTakenBack) {
  begin();
  run_for(1000);
  ASSERT_TRUE(owner->is_given());
  EXPECT_FALSE(owner->cancel("canceled")) << "the target may have taken them";
  owner->taken_back();
  EXPECT_EQ(owner->stage(), Stage::kFailed);
  turn();
  EXPECT_EQ(events.back(), "resume");
}

TEST_F(SlotMove, IsCanceledAsLongAsNothingIsGiven) {
  safe = false;
  begin();
  run_for(100);
  EXPECT_TRUE(owner->cancel("canceled"));
  EXPECT_EQ(owner->stage(), Stage::kFailed);
  EXPECT_EQ(owner->trouble(), "canceled");
}

// In the first round `side` (0: the owner) may work for a quarter of the time.
void SlotMove::move_gently(size_t side) {
  rows.rounds = {100'000, 100'000, 10};
  rows.batches = 80;
  takes = 4;
  (side == 0 ? options.rate : target_rate).percent = 25;
  begin();
  std::vector<TimeMs> began;  // of each round
  TimeMs busy = 0;            // in the first
  for (const TimeMs end = now + 10'000; now < end && !owner->is_given(); ++now) {
    turn();
    if (owner->rounds() > began.size()) began.push_back(now);
    if (began.size() == 1) busy += side == 0 ? reading.has_value() : stored_at.has_value();
  }
  ASSERT_GE(began.size(), 3u);
  EXPECT_GE(busy, 80 * takes);
  EXPECT_LE(busy * 100, (began[1] - began[0]) * 30);
  // What was written meanwhile has to be caught up with.
  EXPECT_LE(began[2] - began[1], 80 * (takes + 2));
}

TEST_F(SlotMove, TheOwnerLeavesTimeToClientsUntilMostHasMoved) { move_gently(0); }

TEST_F(SlotMove, TheTargetLeavesTimeToClientsUntilMostHasMoved) { move_gently(1); }

TEST_F(SlotMove, FailsWhenTheTargetRefusesForGood) {
  begin();
  turn();
  turn();
  ASSERT_TRUE(target);
  owner->step(SlotMessage(SlotRefusal{7, false, "the target owns some of the slots already"}), now);
  EXPECT_EQ(owner->stage(), Stage::kFailed);
  EXPECT_EQ(owner->trouble(), "the target owns some of the slots already");
}

}  // namespace
}  // namespace syntropy

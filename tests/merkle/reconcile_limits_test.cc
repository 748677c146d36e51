// Replies that are full: what didn't fit comes with the next ones.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "merkle/reconcile_message.h"
#include "merkle/reconciler.h"
#include "merkle/responder.h"
#include "storage/base/random.h"
#include "tests/merkle/memory_rows.h"

namespace syntropy {
namespace {

using testing::MemoryRows;

TEST(ReconcileLimits, AWalkKeepsTheRowsOfAPositionTogether) {
  MemoryRows rows;
  rows.put(5, "a", std::string(Responder::kMostReplyBytes, 'v'));
  rows.put(5, "b", "v");
  rows.put(9, "c", "v");
  Responder responder(&rows);
  OpenRequest open;
  open.slots = SlotRanges::all();
  (void)responder.answer(encode_request({1, open}));
  WalkRequest walk;
  const auto next = [&] {
    return std::get<WalkReply>(*decode_reply(responder.answer(encode_request({1, walk}))));
  };
  const WalkReply first = next();
  EXPECT_EQ(first.rows.size(), 2u);
  EXPECT_EQ(first.next, 9u);
  walk.from = first.next;
  const WalkReply last = next();
  ASSERT_EQ(last.rows.size(), 1u);
  EXPECT_EQ(last.rows.front().key, MemoryRows::key_of(9, "c"));
}

// Pulls into an empty side, in replies of about ten rows. Returns the most requests that were under way.
size_t walk_in_small_replies(MemoryRows* theirs, const SlotRanges& slots, uint64_t wanted_rows) {
  MemoryRows mine;
  ReconcileOptions options;
  options.pull = true;
  options.slots = slots;
  Reconciler reconciler(&mine, options, nullptr);
  Responder responder(theirs);
  size_t most = 0;
  while (!reconciler.done()) {
    const std::vector<std::string> requests = reconciler.take_requests();
    most = std::max(most, requests.size());
    for (const std::string& request : requests) {
      ReconcileReply reply = *decode_reply(responder.answer(request));
      if (auto* walk = std::get_if<WalkReply>(&reply); walk != nullptr && walk->rows.size() > 10) {
        walk->next = position_of(theirs->mark(walk->rows[10].key, walk->rows[10].value)->element);
        walk->rows.resize(10);
      }
      EXPECT_TRUE(reconciler.receive(encode_reply(reply)).ok());
    }
  }
  EXPECT_TRUE(reconciler.summary().proven);
  EXPECT_EQ(reconciler.summary().passes, 1U);
  EXPECT_EQ(reconciler.summary().rows_pulled, wanted_rows);
  EXPECT_EQ(mine.rows().size(), wanted_rows);
  return most;
}

TEST(ReconcileLimits, ALongWalkHasSeveralRequestsUnderWayAndTakesEachRowOnce) {
  MemoryRows rows;
  for (uint64_t slot = 0; slot < 1000; ++slot) rows.put(first_position(kSlotLevel, slot), "k", "v");
  EXPECT_EQ(walk_in_small_replies(&rows, {{0, 999}}, 1000), WalkPlan::kStretches);
  EXPECT_EQ(walk_in_small_replies(&rows, {{3, 3}, {100, 399}, {700, 999}}, 601),
            WalkPlan::kStretches);
  EXPECT_EQ(walk_in_small_replies(&rows, SlotRanges::all(), 1000), WalkPlan::kStretches)
      << "two stretches are empty";
  EXPECT_EQ(walk_in_small_replies(&rows, {{0, 99}}, 100), 1U);
}

// As if each node had so many rows that one fills a reply.
TEST(ReconcileLimits, NodesThatDidNotFitIntoAListAreAskedForAgain) {
  SeededRandom random(1);
  MemoryRows mine;
  MemoryRows theirs;
  for (int i = 0; i < 3000; ++i) {
    // So many at each of a few positions that no sums can tell them apart.
    const uint64_t position = random.below(50) * (kPositions / 50);
    const std::string name = "k" + std::to_string(i);
    mine.put(position, name, "v");
    theirs.put(position, name, i % 3 == 0 ? "w" : "v");
  }
  ReconcileOptions options;
  options.pull = true;
  Reconciler reconciler(&mine, options, nullptr);
  Responder responder(&theirs);
  int cut = 0;
  while (!reconciler.done()) {
    for (const std::string& request : reconciler.take_requests()) {
      ReconcileReply reply = *decode_reply(responder.answer(request));
      if (auto* list = std::get_if<ListReply>(&reply); list != nullptr && list->nodes.size() > 1) {
        list->nodes.resize(1);
        ++cut;
      }
      ASSERT_TRUE(reconciler.receive(encode_reply(reply)).ok());
    }
  }
  EXPECT_GT(cut, 0);
  EXPECT_TRUE(reconciler.summary().proven);
  EXPECT_EQ(mine.rows(), theirs.rows());
}

}  // namespace
}  // namespace syntropy

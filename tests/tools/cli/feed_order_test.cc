#include "tools/cli/feed/feed_order.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace syntropy {
namespace {

FeedItem fed(uint64_t id, uint64_t previous, std::string version) {
  return {{id, 0}, {previous, 0}, std::move(version), {}};
}

// The versions of all that is due, with "!" before an entry behind a gap.
std::string take_due(FeedOrder& order) {
  std::string versions;
  while (const std::optional<FeedOrder::Run> run = order.take_run()) {
    for (const auto& [entry, gap_after] : run->items)
      versions += (gap_after ? "!" : "") + entry.version;
  }
  return versions;
}

TEST(FeedOrder, AnEntryWaitsUntilTheOtherShardsWereReadAfterIt) {
  FeedOrder order({{}, {}});
  order.add(0, {}, /*is_at_end=*/true);
  order.add(1, {fed(1, 0, "c")}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "");
  order.add(0, {fed(7, 0, "a")}, /*is_at_end=*/false);
  EXPECT_EQ(take_due(order), "a");
  EXPECT_EQ(order.next_read(0), (EntryId{7, 0}));
  EXPECT_EQ(order.next_read(1), std::nullopt);
  order.add(0, {fed(8, 7, "b")}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "bc");
  EXPECT_TRUE(order.is_at_end());
}

TEST(FeedOrder, TrimmedEntriesAreAGap) {
  FeedOrder order({{{3, 0}, ""}});
  order.add(0, {fed(6, 5, "a"), fed(7, 6, "b")}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "!ab");
}

TEST(FeedOrder, RemovedLastEntriesAreOneGap) {
  FeedOrder order({{{3, 0}, "a"}});
  order.add(0, {FeedItem::removed_up_to({5, 0})}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "!");
  order.add(0, {fed(6, 5, "b")}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "b");
}

TEST(FeedOrder, LateEntriesOfAReplacedPrimaryAreLeftOut) {
  FeedOrder order({{{1, 0}, "a"}});
  order.add(0, {fed(2, 1, "x"), fed(3, 1, "b"), fed(4, 3, "c"), fed(5, 4, "y")}, true);
  EXPECT_EQ(take_due(order), "xy");
}

TEST(FeedOrder, VersionsMayBeginAnewAfterARestore) {
  FeedOrder order({{{1, 0}, "x"}});
  order.add(0, {fed(2, 1, "a"), fed(3, 2, "b")}, /*is_at_end=*/true);
  EXPECT_EQ(take_due(order), "ab");
}

TEST(FeedLine, TextsThatAreNotUtf8ComeInBase64) {
  FeedItem item{
      {1, 2}, {}, "v", {"event", "update", "key", "k", "+a\"\n", "1", "?b", "", "-c", ""}};
  EXPECT_EQ(feed_line(item), R"({"event":"update","key":"k","slot":7629,)"
                             R"("written":{"a\"\n":"1","b":null},"removed":["c"],"id":"1-2"})"
                             "\n");
  item.fields = {"event", "set", "key", "k", "value", "\xFF"};
  EXPECT_EQ(feed_line(item), R"({"event":"set","key":"aw==","slot":7629,"value":"/w==","id":"1-2",)"
                             R"("encoding":"base64"})"
                             "\n");
}

}  // namespace
}  // namespace syntropy

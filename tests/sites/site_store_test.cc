// What a linked store does with the rows of other sites, one scene at a time.
#include "server/sites/site_store.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "server/sites/group/invitation.h"
#include "server/sites/lost_deletions.h"
#include "storage/merge/sites/history_conflicts.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/local_keys.h"
#include "storage/row/sites/history_format.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/streams/stream.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/sites/lone_store.h"
#include "tests/support/manual_clock.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

class SiteStoreTest : public ::testing::Test {
 protected:
  void pass_time() { clock_.advance_ms(100); }

  ManualClock clock_;
  LinkedStore eu_{clock_, 1};
  LinkedStore us_{clock_, 3};
};

TEST_F(SiteStoreTest, ASiteThatHasLostTombstonesAgreesWithItsPeerAgain) {
  const TempDir dir;
  const std::unique_ptr<RowTrees> trees =
      std::move(*RowTrees::open(*eu_.keyspace, {.dir = dir / "trees", .background = false}));
  ASSERT_TRUE(trees->make_ready().ok());
  eu_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "v", 0); });
  const std::vector<SiteRow> of_peer = eu_.rows();
  pass_time();
  eu_.purge_all();
  pass_time();
  eu_.run([](Tick& tick) { tick.erase(0, "key"); });
  eu_.purge.set_mode(PurgePolicy::Mode::kImmediate);
  ASSERT_TRUE(eu_.engine.compact({}, {}).ok() && eu_.rows().empty());
  eu_.purge.set_mode(PurgePolicy::Mode::kNever);
  eu_.keyspace->set_row_cache_bytes(0);  // as after a start
  const auto compare = [&] {
    const LinkTerms terms =
        make_link_terms(eu_.keyspace->site().list()->own(), {.id = 2, .databases = 1}, {},
                        SlotRanges::all(), eu_.store->reign().lineage);
    const SlotStamps watermark;
    return *eu_.store->merge(terms, of_peer, {.watermark = &watermark});
  };
  EXPECT_EQ(compare().refused, 1U);

  EXPECT_EQ(*check_deletions(*trees), DeletionState::kLost);
  EXPECT_TRUE(TreeVerifier(*trees).verify({0, kSlotCount - 1})->wrong_leaves.empty());
  EXPECT_EQ(*check_deletions(*trees), DeletionState::kLost);
  EXPECT_EQ(compare().changed, 1U);
  EXPECT_EQ(eu_.rows(), of_peer);
}

TEST_F(SiteStoreTest, AnExpiryAppliesToAStringThatAnotherSiteHasSetBefore) {
  const auto set = [](std::string_view text) {
    return [text](Tick& tick) { tick.put(0, "key", RowKind::kString, text, 0); };
  };
  eu_.run(set("first"));
  ASSERT_TRUE(us_.merge(eu_.rows()).ok());
  pass_time();
  us_.run(set("second"));
  pass_time();
  const uint64_t at_ms = clock_.wall_ms() + 5000;
  eu_.run([at_ms](Tick& tick) { tick.set_expiry(0, "key", at_ms); });
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());
  const std::vector<SiteRow> rows = eu_.rows();
  const RowView row = *decode_row(rows.at(0).value);
  EXPECT_EQ(row.payload, "second");
  EXPECT_EQ(row.expires_at_ms, at_ms);
}

TEST_F(SiteStoreTest, OnlyTheSiteWhoseWriteWinsListsTheLoser) {
  us_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "loser", 0); });
  pass_time();
  eu_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "winner", 0); });
  const std::vector<SiteRow> of_us = us_.rows();
  ASSERT_TRUE(us_.merge(eu_.rows()).ok() && eu_.merge(of_us).ok());
  eu_.run([](Tick& tick) { EXPECT_EQ(list_set_aside(tick)->size(), 1U); });
  us_.run([](Tick& tick) { EXPECT_TRUE(list_set_aside(tick)->empty()); });
}

TEST_F(SiteStoreTest, ANearlyFullSiteTakesOnlyDeletions) {
  us_.is_disk_spent = true;
  eu_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "v", 0); });
  EXPECT_EQ(us_.merge(eu_.rows()).code(), StatusCode::kNoSpace);
  eu_.run([](Tick& tick) { tick.erase(0, "key"); });
  EXPECT_TRUE(us_.merge(eu_.rows()).ok());
  EXPECT_EQ(us_.rows(), eu_.rows());
}

TEST_F(SiteStoreTest, AnEmptyShardOfTheFounderLoadsFromAPeerIfThereIsOne) {
  SeededRandom random(1);
  const SiteList alone = *found_group("eu", "secret", {}, random);
  SiteList with_peer = alone;
  with_peer.join({.id = 2, .name = "us", .number = 1, .standing = SiteStanding::kActive}, true);
  const auto is_loading = [this](const SiteList& list, bool has_key) {
    LoneStore shard(clock_, 3);
    if (has_key) shard.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "v", 0); });
    EXPECT_TRUE(shard.store->adopt(list).ok());
    return shard.store->is_site_loading();
  };
  EXPECT_TRUE(is_loading(with_peer, /*has_key=*/false));
  EXPECT_FALSE(is_loading(with_peer, /*has_key=*/true));
  EXPECT_FALSE(is_loading(alone, /*has_key=*/false));
}

TEST_F(SiteStoreTest, AHubTakesNoRowOfABatchThatLeavesTheEdgesPrefixes) {
  us_.run([](Tick& tick) {
    for (const char* const key : {"shop:stock", "prices:tea"})
      tick.put(0, key, RowKind::kString, "0", 0);
  });
  const Site edge{
      .id = 3, .name = "till", .hub = 2, .databases = 1, .scope = {{"prices:"}, {"shop:"}}};
  const Status merged = eu_.merge(us_.rows(), edge);
  EXPECT_TRUE(merged.is(StatusCode::kInvalidArgument));
  EXPECT_NE(merged.message().find("'till' has sent a key that it may not write"),
            std::string::npos);
  EXPECT_TRUE(eu_.rows().empty());
}

TEST_F(SiteStoreTest, AnEdgeTakesNoPartOfAKeyThatItHasPurged) {
  LinkedStore hub(clock_, 5, /*max_row_elements=*/0);
  SiteList list = *hub.keyspace->site().list();
  SiteList given = *read_invitation(*invite_site(&list, "till", KeyScope{{"key"}, {}}, hub.random));
  accept_invitation(&given, {.databases = 1}, hub.random);
  LoneStore edge(clock_, 7, /*max_row_elements=*/0);
  ASSERT_TRUE(edge.store->join(given).ok());
  for (const char* const name : {"one", "two"})
    hub.change(RowKind::kSet, {name, ElementChange::What::kAdd, {}});
  std::vector<SiteRow> parts = hub.rows();
  std::erase_if(parts, [](const SiteRow& row) { return !has_subkey(row.key); });
  ASSERT_FALSE(parts.empty());
  pass_time();
  edge.purge_all();
  ASSERT_TRUE(edge.merge(parts).ok());
  EXPECT_TRUE(edge.rows().empty());
}

TEST_F(SiteStoreTest, AReadingEdgeThatMissesAChangeOfTypeEndsWithTheRowOfItsHub) {
  SiteList list = *eu_.keyspace->site().list();
  SiteList given = *read_invitation(*invite_site(&list, "till", KeyScope{{"key"}, {}}, eu_.random));
  accept_invitation(&given, {.databases = 1}, eu_.random);
  LoneStore edge(clock_, 7);
  ASSERT_TRUE(edge.store->join(given).ok());
  const uint64_t expires_at_ms = clock_.wall_ms() + 50;
  eu_.run([&](Tick& tick) { tick.put(0, "key", RowKind::kString, "1", expires_at_ms); });
  ASSERT_TRUE(edge.merge(eu_.rows()).ok());
  pass_time();
  eu_.change(RowKind::kSet, {"member", ElementChange::What::kAdd, {}});
  pass_time();
  us_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "2", 0); });
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());

  ASSERT_TRUE(edge.merge(eu_.rows()).ok());
  EXPECT_EQ(edge.rows(), eu_.rows());
}

// The purger looks for dead rows only if it has more rows than keys and listed parts.
TEST_F(SiteStoreTest, PartsThatCameAheadOfAValueOfAnotherKindCountAsDead) {
  LinkedStore sender(clock_, 5, /*max_row_elements=*/0);
  for (const char* const name : {"one", "two"})
    sender.change(RowKind::kSet, {name, ElementChange::What::kAdd, {}});
  ASSERT_EQ(*count_listed_parts(*sender.keyspace), 2U);
  sender.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "v", 0); });
  std::vector<SiteRow> rows = sender.rows();
  std::ranges::reverse(rows);
  ASSERT_TRUE(eu_.merge(rows).ok());
  EXPECT_EQ(eu_.rows().size(), 3U);
  EXPECT_EQ(*count_listed_parts(*eu_.keyspace), 0U);
}

TEST_F(SiteStoreTest, HyperLogLogsThatBeganAtDifferentWatermarksUniteAtBothSites) {
  eu_.purge_all();
  pass_time();
  for (const auto& [site, element] : {std::pair(&eu_, "a"), std::pair(&us_, "b")}) {
    const std::string_view seen = element;
    site->run([&](Tick& tick) { (void)observe_elements(tick, 0, "key", {&seen, 1}); });
  }
  const std::vector<SiteRow> of_eu = eu_.rows();
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());
  ASSERT_TRUE(us_.merge(of_eu).ok());
  for (LinkedStore* const site : {&eu_, &us_})
    site->run([](Tick& tick) { EXPECT_EQ(*estimate_elements(tick, 0, "key"), 2U); });
}

TEST_F(SiteStoreTest, ADeletionOfAHyperLogLogKeepsThePartsDeadThatItHadEnded) {
  LinkedStore sender(clock_, 5, /*max_row_elements=*/0);
  sender.change(RowKind::kSet, {"member", ElementChange::What::kAdd, {}});
  ASSERT_TRUE(eu_.merge(sender.rows()).ok());
  pass_time();
  // A HyperLogLog has the version of the deletion on which it began.
  us_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "v", 0); });
  us_.run([](Tick& tick) { tick.erase(0, "key"); });
  const std::string_view element = "a";
  us_.run([&](Tick& tick) { (void)observe_elements(tick, 0, "key", {&element, 1}); });
  ASSERT_TRUE(sender.merge(us_.rows()).ok());
  ASSERT_EQ(*count_listed_parts(*sender.keyspace), 0U);
  pass_time();
  ValueHistory deletion;
  deletion.remove({{hlc_stamp(clock_.wall_ms(), 0), 9}, 0, clock_.wall_ms()});
  SiteRow tombstone{us_.rows().front().key, {}};
  encode_history_row(deletion, &tombstone.value);
  ASSERT_TRUE(sender.merge({tombstone}).ok());

  ASSERT_TRUE(eu_.merge(sender.rows()).ok());
  EXPECT_EQ(*count_listed_parts(*eu_.keyspace), 0U);
}

// The deleting site's clock is ahead, so there the counter has expired, and here it is still counted up.
TEST(SiteExpiry, AnIncrementUnderAnExpiryThatAMergeHasLetLapseStillExpires) {
  const auto write_at = [](uint64_t ms, WriterId writer) {
    return WriteTerms{{hlc_stamp(ms, 0), writer}};
  };
  ValueHistory counted;
  counted.add(write_at(10, 1), "1");
  counted.set_expiry(write_at(11, 1), 50);
  ValueHistory deleted;
  deleted.remove(write_at(60, 2));
  const std::string lapsed = resolve_value_expiry(deleted, counted, 70).value();
  counted = join(counted, deleted);
  counted.add(write_at(61, 1), "1");

  const std::string resolved =
      resolve_value_expiry(counted, history_of(*decode_row(lapsed), HistoryUse::kKey), 40).value();
  EXPECT_EQ(decode_row(resolved)->expires_at_ms, 50U);
}

TEST(SiteExpiry, AFieldThatOutlivesALaterLifeOfItsHashKeepsItsOwnExpiry) {
  const auto hash = [](Version written, Version cleared, Version expiry, uint64_t expires_at_ms) {
    CollectionHead head;
    head.cleared = cleared;
    head.seen = {written};
    head.set_expiry({expiry, expires_at_ms, expiry.stamp});
    std::string row;
    CollectionBuilder().finish(RowKind::kHash, written, std::move(head), &row);
    return row;
  };
  const auto at = [](uint64_t ms, WriterId writer) { return Version{hlc_stamp(ms, 0), writer}; };
  const std::string lasting = hash(at(40, 1), {}, at(10, 1), 80);
  const std::string spent = hash(at(25, 2), at(20, 2), at(25, 2), 30);
  const std::string resolved =
      resolve_collection_expiry(*decode_row(spent), *decode_row(lasting), 50).value();
  EXPECT_EQ(parse_collection(*decode_row(resolved))->head.expires_at_ms, 80U);
}

TEST_F(SiteStoreTest, MembersOfAnExpiredSetDoNotPassToItsSuccessor) {
  LinkedStore quick(clock_, 5, /*max_row_elements=*/0);
  LinkedStore slow(clock_, 7, /*max_row_elements=*/0);
  for (const char* const name : {"old", "older"})
    quick.change(RowKind::kSet, {name, ElementChange::What::kAdd, {}});
  quick.run([&](Tick& tick) { tick.set_expiry(0, "key", clock_.wall_ms() + 1); });
  ASSERT_TRUE(slow.merge(quick.rows()).ok());
  pass_time();
  quick.purge_all();
  ASSERT_TRUE(quick.rows().empty());
  pass_time();
  for (const char* const name : {"new", "newer"})
    quick.change(RowKind::kSet, {name, ElementChange::What::kAdd, {}});
  ASSERT_TRUE(slow.merge(quick.rows()).ok());
  EXPECT_EQ(slow.names(RowKind::kSet), (std::set<std::string>{"new", "newer"}));
}

TEST_F(SiteStoreTest, ASiteThatLoadsDeliversNoEntryAgainThatWasAcknowledgedAndPurged) {
  us_.run([](Tick& tick) {
    Stream stream(tick, 0, "key");
    stream.add({1, 0}, {{"field", "value"}});
    stream.set_group("group", {}, 0);
  });
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());
  eu_.run([](Tick& tick) {
    Stream stream(tick, 0, "key");
    stream.deliver({"group", "c"}, 1, true, [](TaggedId, std::string_view) {});
    const EntryId id{1, 0};
    stream.acknowledge("group", {&id, 1});
  });
  pass_time();
  eu_.purge_all();
  LinkedStore joiner(clock_, 5);
  joiner.set_marks(0, 0);
  ASSERT_TRUE(joiner.merge(eu_.rows()).ok());
  EXPECT_EQ(joiner.rows().size(), eu_.rows().size());
}

TEST_F(SiteStoreTest, AGroupThatTwoSitesHaveMadeKeepsTheEarlierStart) {
  const auto add_group = [](LinkedStore& site, EntryId start) {
    site.run([&](Tick& tick) { Stream(tick, 0, "key").set_group("group", start, 0); });
  };
  const auto exchange = [this] {
    for (int turn = 0; turn < 2; ++turn) {
      const std::vector<SiteRow> of_eu = eu_.rows();
      ASSERT_TRUE(eu_.merge(us_.rows()).ok() && us_.merge(of_eu).ok());
    }
    ASSERT_EQ(eu_.rows(), us_.rows());
  };
  const auto next_after = [](LinkedStore& site) {
    EntryId last;
    site.run([&](Tick& tick) { last = Stream(tick, 0, "key").group("group")->last_id; });
    return last.ms;
  };
  add_group(eu_, {1, 0});
  pass_time();
  add_group(us_, {5, 0});
  exchange();
  EXPECT_EQ(next_after(us_), 1U);

  // A site that destroys the group, and makes it again, means the later start.
  pass_time();
  us_.run([](Tick& tick) { Stream(tick, 0, "key").remove_group("group"); });
  add_group(us_, {7, 0});
  exchange();
  EXPECT_EQ(next_after(eu_), 7U);
}

TEST_F(SiteStoreTest, ALateMarkDoesNotBringBackADeletedStream) {
  const auto add = [](LinkedStore& site, EntryId id) {
    site.run([&](Tick& tick) { Stream(tick, 0, "key").add(id, {{"field", "value"}}); });
  };
  add(us_, {3, 0});
  add(eu_, {5, 0});
  eu_.run([](Tick& tick) { Stream(tick, 0, "key").set_group("group", {}, 0); });
  eu_.run([](Tick& tick) {
    Stream(tick, 0, "key").deliver({"group", "c"}, 1, true, [](TaggedId, std::string_view) {});
  });
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());
  std::vector<SiteRow> marks = eu_.rows();
  std::erase_if(marks, [](const SiteRow& row) { return row.key.find("l\5group") == row.key.npos; });
  ASSERT_EQ(marks.size(), 1U);
  pass_time();
  eu_.run([](Tick& tick) { (void)tick.erase(0, "key"); });
  marks[0].value.clear();
  encode_row({RowKind::kString, {eu_.keyspace->clock_stamp() + 1, 0}, 0, {}}, &marks[0].value);
  ASSERT_TRUE(eu_.merge(marks).ok());
  pass_time();
  eu_.purge_all();
  EXPECT_TRUE(eu_.rows().empty());
}

// The new primary still has a tombstone from before the shard joined, which its predecessor had compacted.
TEST_F(SiteStoreTest, ADeletionFromBeforeTheJoinDeletesNoKeyOfTheGroup) {
  struct ShardHome final : SiteHome {
    bool is_alone() const override { return false; }
    LedSlots slots() const override { return {SlotRanges::all(), SlotRanges::all()}; }
  } shard;
  us_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "of the group", 0); });
  pass_time();
  eu_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "old", 0); });
  eu_.run([](Tick& tick) { tick.erase(0, "key"); });
  ASSERT_TRUE(SiteStore(*eu_.keyspace, shard).drop_deletions_of_unloaded_slots().ok());
  ASSERT_EQ(eu_.rows().size(), 1U) << "the slot is loaded, so the deletion is the group's";

  eu_.set_marks(0, 0);
  ASSERT_TRUE(SiteStore(*eu_.keyspace, shard).drop_deletions_of_unloaded_slots().ok());
  ASSERT_TRUE(eu_.merge(us_.rows()).ok());
  EXPECT_EQ(eu_.rows(), us_.rows());
}

TEST_F(SiteStoreTest, AValueThatWasDeletedBeforeTheGroupBeganLeavesNoPartsForOtherSites) {
  LoneStore founder(clock_, 5, /*max_row_elements=*/1, /*is_site=*/false);
  founder.purge.set_mode(PurgePolicy::Mode::kImmediate);
  const std::string content(PartLimits().wide_bytes, 'v');
  for (const char* const name : {"a", "b", "c"}) {
    founder.run([&](Tick& tick) {
      const std::string_view pair[] = {name, content};
      set_fields(tick, 0, "key", pair);
    });
  }
  founder.run([](Tick& tick) { tick.erase(0, "key"); });
  ASSERT_TRUE(founder.engine.compact({}, {}).ok());
  ASSERT_EQ(founder.rows().size(), 3U) << "the tombstone is gone, and the parts are not swept yet";
  founder.link();
  EXPECT_TRUE(founder.rows().empty());
}

TEST_F(SiteStoreTest, MarksThatAMoveHandsOverCount) {
  const HlcStamp now = hlc_stamp(clock_.wall_ms(), 0);
  us_.set_marks(now, now);
  const RowRef marks = *us_.keyspace->committed_row(site_marks_row_key());
  eu_.run([&](Tick& tick) {
    EXPECT_TRUE(take_over_site_row(tick, marks->key(), marks->value()).ok());
  });
  EXPECT_EQ(eu_.keyspace->purged_up_to(0), now);
}

}  // namespace
}  // namespace syntropy::testing

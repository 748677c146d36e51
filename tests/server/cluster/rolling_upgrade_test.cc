// Nodes of two versions in one cluster: no node gets a format that it hasn't announced.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "membership/base/announced_formats.h"
#include "storage/keyspace/format_gate.h"
#include "storage/keyspace/libraries.h"
#include "storage/types/cardinality.h"
#include "storage/types/json/document_editor.h"
#include "storage/types/string_reader.h"
#include "tests/server/cluster/cluster_scene.h"

namespace syntropy {
namespace {

using testing::SimNode;

MemberRecord record_with(const std::vector<std::pair<EntryKey, std::string>>& entries) {
  MemberRecord record;
  for (const auto& [key, value] : entries)
    record.entries.push_back({key, ++record.max_version, std::make_shared<std::string>(value)});
  return record;
}

TEST(AnnouncedFormats, SilentNodeIsJudgedByItsClockEntry) {
  const std::pair silent{EntryKey::kSoftware, encode(SoftwareFact{"0.1.0"})};
  const std::pair clock{EntryKey::kClock, encode(ClockFact{7})};
  EXPECT_EQ(formats_read_by(record_with({})), FormatLevel::kStrings);
  EXPECT_EQ(formats_read_by(record_with({silent})), FormatLevel::kStrings);
  EXPECT_EQ(formats_read_by(record_with({silent, clock})), FormatLevel::kAllTypes);
  EXPECT_EQ(formats_read_by(record_with({clock, silent})), FormatLevel::kStrings)
      << "the clock entry is of the version that it had before";
}

TEST(AnnouncedFormats, AnnouncementIsReadEvenFromANewerVersion) {
  EXPECT_EQ(announce_formats("0.1.0", FormatLevel::kAllTypes), "0.1.0+formats.2");
  const std::string software = announce_formats(std::string(64, 'v'), FormatLevel{17});
  EXPECT_EQ(formats_read_by(record_with({{EntryKey::kSoftware, encode(SoftwareFact{software})}})),
            FormatLevel{17});
}

// Nodes 3, 4 and 5 replicate 0, 1 and 2.
class RollingUpgradeTest : public testing::ClusterScene {
 protected:
  static constexpr TimeMs kSettleMs = 30'000;

  void SetUp() override { form(3, 6); }

  void restart_as(size_t index, FormatLevel formats) {
    node(index).kill();
    node(index).install(formats);
    node(index).start();
    run(3000);
  }
  void join_as_replica(FormatLevel formats, size_t primary) {
    const size_t index = nodes_.size();
    nodes_.push_back(std::make_unique<SimNode>(index, network_, settings_, index + 1, watch_));
    node(index).install(formats);
    node(index).start();
    ASSERT_TRUE(
        node(0).membership().meet(node(index).host(), SimNode::kBusPort, node(0).now()).ok());
    node(0).cluster().obey_membership();
    ASSERT_TRUE(run_until([&] { return all_have_met(); }, kSettleMs));
    ASSERT_TRUE(node(index).membership().replicate(node(primary).id(), node(index).now()).ok());
    node(index).cluster().obey_membership();
    run(3000);
  }

  Status write(size_t index, const std::function<void(Tick&)>& change) {
    return node(index).write(node(index).generation(), change);
  }
  Status put_hash(size_t index, const std::string& key) {
    return write(index, [&key](Tick& tick) {
      ElementChange field{.name = "f", .value = "v"};
      tick.change_elements(0, key, RowKind::kHash, {&field, 1});
    });
  }
  /// The highest among its rows.
  FormatLevel level_in(size_t index) {
    FormatLevel level = FormatLevel::kStrings;
    const auto at = node(index).engine().iterate({}, kRowKeysEnd, nullptr);
    for (at->seek({}); at->valid(); at->next())
      level = std::max(level, format_level_of_row(at->key(), at->value()));
    return level;
  }
  SlotMigration move_to_end(size_t from, size_t to) {
    node(from).cluster().mover().start(slots_, node(to).id());
    const auto last = [&] { return node(from).cluster().mover().migrations().back(); };
    EXPECT_TRUE(run_until([&] { return last().ended; }, kSettleMs));
    return last();
  }

  const SlotRanges slots_{{100, 199}};
  const std::vector<std::string> keys_ = keys_in(slots_, 4);
};

TEST_F(RollingUpgradeTest, LongStringsStayInOneRowUntilTheLastNodeIsUpgraded) {
  const std::string text(300'000, 'x');
  const auto write_strings = [&](Tick& tick) {
    tick.put(0, keys_[0], RowKind::kString, text, 0);
    write_range(tick, 0, keys_[1], 20'000, "end");
  };
  restart_as(3, FormatLevel::kStrings);
  ASSERT_TRUE(write(0, write_strings).ok());
  ASSERT_TRUE(run_until([&] { return has_row(node(3), keys_[1]); }, kSettleMs));
  EXPECT_EQ(level_in(3), FormatLevel::kStrings);
  restart_as(3, kNewestFormatLevel);
  ASSERT_TRUE(write(0, write_strings).ok());
  EXPECT_EQ(level_in(0), FormatLevel::kAllTypes);
}

TEST_F(RollingUpgradeTest, DocumentsAreRefusedUntilTheLastNodeIsUpgraded) {
  const auto put = [&](Tick& tick) { put_document(tick, 0, keys_[0], {nullptr}, 0); };
  restart_as(3, FormatLevel::kHistories);
  EXPECT_FALSE(write(0, put).ok());
  const auto expire_string = [&](Tick& tick) {
    tick.put(0, keys_[1], RowKind::kString, "text", 0);
    tick.set_expiry(0, keys_[1], UINT64_MAX / 4);
  };
  EXPECT_TRUE(write(0, expire_string).ok()) << "its expiry has a version, which is no new format";
  restart_as(3, kNewestFormatLevel);
  ASSERT_TRUE(write(0, put).ok());
  ASSERT_TRUE(run_until([&] { return has_row(node(3), keys_[0]); }, kSettleMs));
  EXPECT_EQ(node(3).keyspace().formats().held(), FormatLevel::kDocuments);
}

TEST_F(RollingUpgradeTest, LogHasWholeCollectionsUntilTheLastNodeReadsElementPatches) {
  const std::string row_key = [&] {
    std::string encoded;
    encode_row_key(0, keys_[0], {}, &encoded);
    return encoded;
  }();
  // Returns whether the replica has got the field by a patch.
  const auto put_field = [&](std::string_view name) {
    const uint64_t before = node(0).keyspace().replication_log()->offset();
    const std::string value(1000, 'v');
    const Status written = write(0, [&](Tick& tick) {
      ElementChange field{.name = name, .value = value};
      tick.change_elements(0, keys_[0], RowKind::kHash, {&field, 1});
    });
    EXPECT_TRUE(written.ok());
    const auto are_equal = [&] {
      const RowRef copy = *node(3).keyspace().committed_row(row_key);
      return copy && copy->value() == (*node(0).keyspace().committed_row(row_key))->value();
    };
    EXPECT_TRUE(run_until(are_equal, kSettleMs));
    return node(3).keyspace().replication_log()->has_patch_from(before);
  };
  restart_as(3, FormatLevel::kPatches);
  put_field("a");
  EXPECT_FALSE(put_field("b"));
  restart_as(3, FormatLevel::kElementPatches);
  put_field("c");
  EXPECT_TRUE(put_field("d"));
  restart_as(3, FormatLevel::kPatches);
  put_field("e");
  EXPECT_FALSE(put_field("f")) << "no store holds the level, so a node may go back";
}

TEST_F(RollingUpgradeTest, WriteWithoutAnOldFormIsRefusedAndNamesTheNode) {
  restart_as(3, FormatLevel::kStrings);
  const Status refused = put_hash(0, keys_[0]);
  EXPECT_NE(refused.message().find(node(3).host()), std::string::npos) << refused.message();
  EXPECT_FALSE(write(0, [&](Tick& tick) { write_registers(tick, 0, keys_[1], {}); }).ok());
  EXPECT_FALSE(
      write(0, [](Tick& tick) { EXPECT_FALSE(write_library(tick, "name", "code").ok()); }).ok());
  EXPECT_EQ(level_in(0), FormatLevel::kStrings);
  EXPECT_TRUE(put_hash(1, keys_in({{6000, 7000}}, 1)[0]).ok()) << "other shards are not limited";
}

TEST_F(RollingUpgradeTest, NewReplicaOfThisVersionNeverCountsAsAnOldOne) {
  nodes_.push_back(std::make_unique<SimNode>(6, network_, settings_, 7, watch_));
  node(6).start();
  run(3000);
  meet(6, 0);
  const auto replicates = [&] {
    return node(6).membership().replicate(node(0).id(), node(6).now()).ok();
  };
  ASSERT_TRUE(run_until(replicates, kSettleMs));
  // The new node's messages are slow, so its replication stream comes before its gossip.
  for (size_t i = 1; i < 6; ++i) network_.set_link(node(6).host(), node(i).host(), 300, 0);
  sent_ = [this](SimNode& from, const NodeId& to, uint8_t, std::string_view) {
    if (from.index() != 6 || to != node(0).id()) return;
    network_.set_link(node(6).host(), node(0).host(), 300, 0);
    network_.at(network_.now(),
                [this] { network_.set_link(node(6).host(), node(0).host(), 1, 0); });
  };
  node(6).cluster().obey_membership();
  const auto is_limited = [&] { return !node(0).keyspace().formats().allows(kNewestFormatLevel); };
  EXPECT_FALSE(run_until(is_limited, 3000));
  ASSERT_TRUE(put_hash(0, keys_[0]).ok());
  EXPECT_TRUE(run_until([&] { return has_row(node(6), keys_[0]); }, kSettleMs));
}

TEST_F(RollingUpgradeTest, OldNodeCountsWhileItIsDownUntilItIsForgotten) {
  restart_as(3, FormatLevel::kStrings);
  node(3).kill();
  run(5000);
  EXPECT_FALSE(put_hash(0, keys_[0]).ok());
  restart_as(0, kNewestFormatLevel);
  ASSERT_TRUE(run_until([&] { return node(0).serves(100); }, kSettleMs));
  EXPECT_FALSE(put_hash(0, keys_[0]).ok()) << "after a restart of the primary";
  ASSERT_TRUE(node(0).membership().forget(node(3).id(), node(0).now()).ok());
  node(0).cluster().obey_membership();
  EXPECT_TRUE(put_hash(0, keys_[0]).ok());
}

TEST_F(RollingUpgradeTest, PromotedNodeMindsItsOldPrimary) {
  restart_as(0, FormatLevel::kStrings);
  ASSERT_TRUE(run_until([&] { return at_rest(); }, kSettleMs));
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(100); }, kSettleMs));
  EXPECT_FALSE(put_hash(3, keys_[0]).ok());
}

TEST_F(RollingUpgradeTest, OldNodeThatJoinsLateIsRefusedAndTakesNoFormatAway) {
  ASSERT_TRUE(put_hash(0, keys_[0]).ok());
  ASSERT_TRUE(run_until([&] { return has_durable(node(3), keys_[0]); }, kSettleMs));
  restart_as(3, kNewestFormatLevel);
  EXPECT_EQ(node(3).keyspace().formats().held(), FormatLevel::kAllTypes);
  join_as_replica(FormatLevel::kStrings, 0);
  EXPECT_NE(node(6).cluster().replication().primary.refusal.find("upgrade it"), std::string::npos);
  EXPECT_FALSE(has_row(node(6), keys_[0]));
  EXPECT_TRUE(put_hash(0, keys_[1]).ok());
  restart_as(6, kNewestFormatLevel);
  EXPECT_TRUE(run_until([&] { return has_row(node(6), keys_[1]); }, kSettleMs));
}

TEST_F(RollingUpgradeTest, NodeThatLeavesItsShardHoldsNoFormatOfIt) {
  ASSERT_TRUE(put_hash(1, keys_in({{6000, 7000}}, 1)[0]).ok());
  restart_as(3, FormatLevel::kStrings);
  ASSERT_EQ(level_in(4), FormatLevel::kAllTypes);
  ASSERT_TRUE(node(4).membership().replicate(node(0).id(), node(4).now()).ok());
  node(4).cluster().obey_membership();
  run(3000);
  EXPECT_FALSE(node(4).keyspace().formats().allows(FormatLevel::kAllTypes));
}

TEST_F(RollingUpgradeTest, NewFormatsDoNotMoveToAShardWithAnOldNode) {
  restart_as(4, FormatLevel::kStrings);
  ASSERT_TRUE(put_hash(0, keys_[0]).ok());
  const SlotMigration refused = move_to_end(0, 1);
  EXPECT_EQ(refused.state, "failed");
  EXPECT_NE(refused.message.find("upgrade it first"), std::string::npos) << refused.message;
  EXPECT_EQ(level_in(4), FormatLevel::kStrings);
  restart_as(4, kNewestFormatLevel);
  EXPECT_EQ(move_to_end(0, 1).state, "success");
}

TEST_F(RollingUpgradeTest, StringsMoveToAShardWithAnOldNodeAndStayInTheirFormat) {
  restart_as(4, FormatLevel::kStrings);
  ASSERT_TRUE(put(node(0), keys_[0]).ok());
  node(0).cluster().mover().start(slots_, node(1).id());
  EXPECT_FALSE(put_hash(0, keys_[1]).ok());
  ASSERT_TRUE(run_until([&] { return node(1).serves(100); }, kSettleMs));
  run(3000);
  EXPECT_TRUE(has_row(node(4), keys_[0]));
  EXPECT_TRUE(put_hash(0, keys_in({{200, 300}}, 1)[0]).ok()) << "after the move";
}

TEST_F(RollingUpgradeTest, SlotsComeAndGoThoughAnOldReplicaReportsNoSyncs) {
  join_as_replica(FormatLevel::kStrings, 1);
  ASSERT_TRUE(put(node(0), keys_[0]).ok());
  ASSERT_EQ(move_to_end(0, 1).state, "success");
  ASSERT_TRUE(run_until([&] { return at_rest() && !has_row(node(0), keys_[0]); }, kSettleMs));
  EXPECT_TRUE(has_row(node(6), keys_[0]));
  EXPECT_EQ(move_to_end(1, 0).state, "success");
  EXPECT_TRUE(has_row(node(0), keys_[0]));
}

TEST_F(RollingUpgradeTest, ReplicaHasCaughtUpOnlyWithAllThatItMissed) {
  const auto caught_up = [&] {
    return std::ranges::any_of(node(0).cluster().replication().replicas,
                               &ReplicationStatus::Replica::caught_up);
  };
  ASSERT_TRUE(run_until(caught_up, kSettleMs));
  node(3).kill();
  for (const std::string& key : keys_) ASSERT_TRUE(put(node(0), key).ok());
  ASSERT_TRUE(run_until([&] { return !caught_up(); }, kSettleMs));
  node(3).start();
  ASSERT_TRUE(run_until(caught_up, kSettleMs));
  EXPECT_TRUE(has_row(node(3), keys_.back()));
}

}  // namespace
}  // namespace syntropy

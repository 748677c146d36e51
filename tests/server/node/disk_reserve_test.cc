// The reserve as a function of values, what admit() makes of it, and the calls of an embedded node.
#include "server/services/upkeep/disk_reserve.h"

#include <gtest/gtest.h>

#include "server/execution/admission.h"
#include "syntropy/node.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;
constexpr uint64_t kGibibyte = uint64_t{1} << 30;

// A volume that holds only the store.
DiskUse volume_with(uint64_t volume_bytes, uint64_t stored_bytes) {
  return {.volume_bytes = volume_bytes,
          .free_bytes = volume_bytes - stored_bytes,
          .stored_bytes = stored_bytes};
}

uint64_t stored_when_full(uint64_t volume_bytes) {
  DiskReserve reserve;
  for (uint64_t stored_bytes = 0;; stored_bytes += volume_bytes / 1000) {
    reserve.measure(volume_with(volume_bytes, stored_bytes), {});
    if (reserve.is_full()) return stored_bytes;
  }
}

TEST(DiskReserve, ASmallStoreCanStillBeCompactedWhole) {
  for (const uint64_t volume_bytes : {32 * kMebibyte, 64 * kMebibyte, kGibibyte}) {
    const uint64_t stored_bytes = stored_when_full(volume_bytes);
    EXPECT_GT(stored_bytes, volume_bytes / 3);
    EXPECT_GT(volume_bytes - stored_bytes, stored_bytes + volume_bytes / 10);
  }
}

TEST(DiskReserve, ALargeVolumeIsNearlyAllUsed) {
  for (const uint64_t volume_bytes : {100 * kGibibyte, 16'000 * kGibibyte}) {
    const uint64_t free_bytes = volume_bytes - stored_when_full(volume_bytes);
    EXPECT_GT(free_bytes, 2 * kGibibyte);
    EXPECT_LT(free_bytes, volume_bytes / 33);
  }
}

TEST(DiskReserve, ASmallStoreWorksOnALargeVolumeThatOthersHaveNearlyFilled) {
  DiskReserve reserve;
  reserve.measure({1000 * kGibibyte, kGibibyte, 0, kMebibyte}, {});
  EXPECT_FALSE(reserve.is_full());
}

TEST(DiskReserve, TheOptionReplacesTheDefault) {
  DiskReserve reserve;
  reserve.measure(volume_with(kGibibyte, 0), {.bytes = 2 * kGibibyte});
  EXPECT_TRUE(reserve.is_full());
  reserve.measure(volume_with(kGibibyte, kGibibyte), {.bytes = 0});
  EXPECT_FALSE(reserve.is_near() || reserve.is_spent() || reserve.refuses(kGibibyte));
  EXPECT_EQ(reserve.ballast_bytes(), 0U);
}

TEST(DiskReserve, WritesCountBeforeTheNextMeasurement) {
  DiskReserve reserve;
  reserve.measure(volume_with(64 * kMebibyte, 0), {});
  EXPECT_TRUE(reserve.refuses(40 * kMebibyte));
  uint64_t written_bytes = 0;
  for (; !reserve.refuses(1000) && written_bytes < kGibibyte; written_bytes += 1000)
    reserve.charge(1000);
  EXPECT_TRUE(reserve.is_full());
  EXPECT_LE(written_bytes, stored_when_full(64 * kMebibyte));
}

TEST(DiskReserve, ACompactionMayUseTheReserveButAnotherProgramMayNot) {
  DiskReserve reserve;
  DiskUse use = volume_with(64 * kMebibyte, 24 * kMebibyte);
  reserve.measure(use, {});
  use.free_bytes -= use.stored_bytes;
  use.is_rewriting = true;
  reserve.measure(use, {});
  EXPECT_FALSE(reserve.is_full() || reserve.is_spent());
  use.free_bytes = kMebibyte;
  reserve.measure(use, {});
  EXPECT_TRUE(reserve.is_full() && reserve.is_spent());
}

TEST(DiskReserve, WritesResumeOnlyWithRoomToSpare) {
  DiskReserve reserve;
  const auto is_full_with = [&](uint64_t free_bytes) {
    reserve.measure({64 * kMebibyte, free_bytes}, {.bytes = 16 * kMebibyte});
    return reserve.is_full();
  };
  EXPECT_FALSE(is_full_with(16 * kMebibyte + 1));
  EXPECT_TRUE(is_full_with(16 * kMebibyte));
  EXPECT_TRUE(is_full_with(16 * kMebibyte + 1));
  EXPECT_FALSE(is_full_with(18 * kMebibyte));
}

TEST(DiskReserve, TheBallastGoesLastAndLeavesEnoughForAStart) {
  DiskReserve reserve;
  const auto ballast_with = [&](uint64_t free_bytes, uint64_t ballast_bytes) {
    reserve.measure({64 * kMebibyte, free_bytes, ballast_bytes}, {});
    return reserve.ballast_bytes();
  };
  EXPECT_EQ(ballast_with(60 * kMebibyte, 0), 4 * kMebibyte);
  EXPECT_EQ(ballast_with(kMebibyte, 4 * kMebibyte), 4 * kMebibyte);
  EXPECT_EQ(ballast_with(0, 4 * kMebibyte), kMebibyte);
  EXPECT_EQ(ballast_with(3 * kMebibyte, kMebibyte), kMebibyte);
  EXPECT_EQ(ballast_with(2 * kMebibyte, 0), kMebibyte);
  reserve.measure(volume_with(100 * kGibibyte, 0), {});
  EXPECT_EQ(reserve.ballast_bytes(), 0U);
}

TEST(DiskReserve, OnlyWritesThatAddDataAreRefused) {
  Routing routing;
  NodeState node{.routing = &routing, .is_disk_full = true};
  node.has_lease = true;
  Request write{.flags = kWrite, .writes = true, .may_write = true, .needs_room = true};
  const auto refusal = [&] { return admit(write, own_client(), node).refusal; };
  EXPECT_EQ(refusal(), RefusalCode::kDiskFull);
  write.needs_room = false;
  EXPECT_EQ(refusal(), RefusalCode::kNone);
}

TEST(DiskReserve, AFullReplicaCountsOnlyIfTheWriteNeedsIt) {
  Routing routing;
  NodeState node{.routing = &routing};
  const auto has_room = [&](WriteAcks acks) {
    node.write_acks = acks;
    return check_room(own_client(), node) == RefusalCode::kNone;
  };
  routing.quorum.all_have_room = false;
  EXPECT_TRUE(has_room(WriteAcks::kMajority));
  EXPECT_FALSE(has_room(WriteAcks::kAll));
  routing.quorum.majority_has_room = false;
  EXPECT_FALSE(has_room(WriteAcks::kMajority));
  EXPECT_FALSE(has_room(WriteAcks::kOne));
}

TEST(DiskReserve, AnEmbeddedNodeReadsAndDeletes) {
  const testing::TempDir dir;
  ASSERT_TRUE(Node::open({dir / "node", {}})->put("key", "v").ok());
  Result<Node> node = Node::open({dir / "node", {{"disk-reserve", "100000000gb"}}});
  ASSERT_TRUE(node.ok()) << node.status().message();
  EXPECT_EQ(node->put("new", "v").code(), StatusCode::kNoSpace);
  EXPECT_EQ(node->observe("seen", "v").status().code(), StatusCode::kNoSpace);
  EXPECT_EQ(node->add_entry("stream", {{"f", "v"}}).status().code(), StatusCode::kNoSpace);
  EXPECT_EQ(node->execute({"SET", "new", "v"}).status().code(), StatusCode::kNoSpace);
  EXPECT_EQ(*node->get("key"), "v");
  EXPECT_TRUE(*node->erase("key"));
}

}  // namespace
}  // namespace syntropy

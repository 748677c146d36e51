// What a replica writes into its tables follows what lasts, as on its primary.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/storage/merge/merging_node.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {
namespace {

class ReplicaCosts : public ::testing::Test {
 protected:
  void SetUp() override {
    disk_.kill();
    disk_.options().buffer_bytes = uint64_t{256} << 20;
    ASSERT_TRUE(disk_.open().ok());
    KeyspaceOptions options;
    options.databases = kDatabases;
    options.new_writer_id = 2;
    options.replicated = true;
    options.row_cache_bytes = 0;
    replica_ = std::move(*Keyspace::open(disk_.engine(), primary_.clock(), purge_, options));
    ASSERT_TRUE(LogApplier(*replica_).follow(log().position().history, log().offset(), {}).ok());
  }

  ReplicationLog& log() { return *primary_.keyspace().replication_log(); }
  template <class Body>
  void replicate(const Body& body) {
    const uint64_t offset = log().offset();
    primary_.run(body);
    ASSERT_TRUE(LogApplier(*replica_).append(offset, *log().read(offset, SIZE_MAX)).ok());
  }
  /// Writes back. Returns how many keys the tables were asked to put or erase.
  uint64_t write_back() {
    const uint64_t before = disk_.tables().changes();
    EXPECT_TRUE(disk_.engine().flush().ok());
    return disk_.tables().changes() - before;
  }

  MergingNode primary_{1};
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryDisk disk_{1, nullptr};
  std::unique_ptr<Keyspace> replica_;
};

TEST_F(ReplicaCosts, ASlidingExpiryReachesTheTablesOnce) {
  for (uint64_t i = 1; i <= 1000; ++i) {
    const uint64_t expires_at_ms = primary_.clock().wall_ms() + 60'000 + i;
    replicate([&](Tick& tick) { tick.put(0, "session", RowKind::kString, "v", expires_at_ms); });
  }
  EXPECT_LT(write_back(), 20U);
  check_derived(*replica_, primary_.clock().wall_ms());
}

TEST_F(ReplicaCosts, ARowThatADamagedFileHidesIsErasedInTheTables) {
  replicate([](Tick& tick) { tick.put(0, "key", RowKind::kString, "old", 0); });
  write_back();
  const uint64_t offset = log().offset();
  primary_.run([](Tick& tick) { tick.put(0, "key", RowKind::kString, "new", 0); });
  disk_.tables().fail_next_read(Status::corruption("a damaged block"));
  ASSERT_TRUE(LogApplier(*replica_).append(offset, *log().read(offset, SIZE_MAX)).ok());
  ASSERT_TRUE(erase(disk_.engine(), row_key(0, "key")).ok());
  write_back();
  EXPECT_EQ(get(disk_.tables(), row_key(0, "key")), std::nullopt);
}

}  // namespace
}  // namespace syntropy::testing

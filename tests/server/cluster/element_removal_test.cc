// A shard removes an element without a tombstone, and the element never comes back.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include "storage/keyspace/spool/spool_applier.h"
#include "storage/row/collection.h"
#include "storage/types/element_writer.h"
#include "storage/types/set.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/long_writes.h"

namespace syntropy::testing {
namespace {

class ElementRemoval : public QuorumScene {
 protected:
  static constexpr int kSpread = 20;  // so many members are parts

  // Node 0 becomes the primary.
  void SetUp() override {
    settings_.part_limits.elements = settings_.part_limits.wide_elements = 12;
    settings_.part_limits.tick_changes = settings_.part_limits.chunk_changes = 4;
    form(1, 3);
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  }

  void write(size_t at, const std::function<void(Tick&)>& command) {
    ASSERT_TRUE(node(at).write(node(at).generation(), command).ok());
  }
  void add(int from, int to) {
    for (int i = from; i < to; ++i) {
      const std::string name = std::to_string(i);
      const std::string_view names[] = {name};
      write(0, [&](Tick& tick) { add_members(tick, 0, key_, names); });
    }
  }
  void remove(int from, int to, size_t at = 0) {
    for (int i = from; i < to; ++i) {
      const std::string name = std::to_string(i);
      const std::string_view names[] = {name};
      write(at, [&](Tick& tick) { remove_elements(tick, 0, key_, RowKind::kSet, names); });
    }
  }
  void remove_by_spool(int from, int to) {
    const auto command = [&](Tick& tick) {
      ElementWriter writer(tick, {0, key_, RowKind::kSet, /*replaces=*/false});
      for (int i = from; i < to; ++i) writer.remove(std::to_string(i));
      writer.finish();
    };
    ASSERT_TRUE(write_through_spool(node(0), node(0).generation(), key_, command).ok());
    ASSERT_TRUE(SpoolApplier(node(0).keyspace()).finish().ok());
  }

  size_t stored_parts(size_t index) {
    const uint16_t slot = slot_of(key_);
    return scan(node(index).engine(), parts_begin(slot), parts_end(slot)).size();
  }
  std::string first_row(size_t index) {
    return testing::get(node(index).engine(), row_key_of(key_)).value_or("");
  }
  void await_sync(size_t index, size_t primary = 0) {
    ASSERT_TRUE(run_until([&] { return is_in_sync(node(index), node(primary)); }, kFailoverMs));
  }
  /// Node 2 misses `writes`, and then needs a snapshot.
  void miss(const std::function<void()>& writes) {
    await_sync(2);
    node(2).kill();
    run(100);
    writes();
    outrun_backlog(node(0), other_key_);
    node(2).start();
  }
  void expect_members(int from, int to, size_t primary = 0) {
    std::set<std::string> wanted;
    for (int i = from; i < to; ++i) wanted.insert(std::to_string(i));
    for (size_t i = nodes_.size(); i-- > 0;) {
      if (i != primary) await_sync(i, primary);
      EXPECT_EQ(members_at(node(i), key_), wanted) << i;
      EXPECT_EQ(first_row(i), first_row(primary)) << i;
    }
  }
};

TEST_F(ElementRemoval, AShortQueueStaysOneRow) {
  add(0, 10);
  for (int job = 0; job < 1000; ++job) {
    add(job + 10, job + 11);
    remove(job, job + 1);
    run(1);
  }
  expect_members(1000, 1010);
  const std::string row = first_row(0);
  EXPECT_EQ(element_count(*decode_row(row)), 10U);
  EXPECT_EQ(stored_parts(0), 0U);
}

TEST_F(ElementRemoval, APartGoesAtOnceAndAnEmptiedCollectionIsOneRowAgain) {
  add(0, kSpread);
  remove(0, 5);
  remove_by_spool(5, 15);
  expect_members(15, kSpread);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(stored_parts(i), 5U) << i;
  remove(15, kSpread);
  add(0, 1);
  expect_members(0, 1);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(stored_parts(i), 0U) << i;
}

TEST_F(ElementRemoval, AReplicaThatInstallsASnapshotDropsTheParts) {
  add(0, kSpread);
  miss([&] { remove(0, 5); });
  expect_members(5, kSpread);
}

TEST_F(ElementRemoval, AReplicaThatInstallsASnapshotDropsWhatWasRemovedBeforeTheSpreading) {
  add(0, 10);
  miss([&] {
    remove(0, 5);
    add(10, 2 * kSpread);
  });
  expect_members(5, 2 * kSpread);
}

TEST_F(ElementRemoval, AReplicaWithOneRowMakesNoPartsThatACommandHasRemoved) {
  add(0, 10);
  miss([&] {
    add(10, kSpread);
    remove(0, 5);
  });
  expect_members(5, kSpread);
}

TEST_F(ElementRemoval, AReplicaWithOneRowMakesNoPartsThatASpoolHasRemoved) {
  add(0, 10);
  miss([&] {
    add(10, kSpread);
    remove_by_spool(0, 5);
  });
  expect_members(5, kSpread);
}

TEST_F(ElementRemoval, PartsThatGoDuringASnapshotGoAtItsReplicaToo) {
  add(0, kSpread);
  miss([] {});
  ASSERT_TRUE(run_until([&] { return node(2).is_installing(); }, kFailoverMs));
  remove(0, 5);
  expect_members(5, kSpread);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(stored_parts(i), size_t{kSpread - 5}) << i;
}

TEST_F(ElementRemoval, ARemovalThatWasNotCommittedIsTakenBack) {
  add(0, kSpread);
  expect_members(0, kSpread);
  cut_off(0);
  add(kSpread, kSpread + 1);
  remove(kSpread - 1, kSpread + 1);
  const SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  heal(0);
  expect_members(0, kSpread, heir->index());
}

}  // namespace
}  // namespace syntropy::testing

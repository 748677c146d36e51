// The driver with all that a node gives it: a keyspace, its trees, and snapshots by comparison.
#include <gtest/gtest.h>

#include <optional>

#include "server/cluster/shipping/keyspace_store.h"
#include "storage/merge/set_aside.h"
#include "storage/row/local_keys.h"
#include "tests/server/cluster/shipping/sim_member.h"
#include "tests/server/cluster/snapshot/snapshot_member.h"

namespace syntropy::shipping {
namespace {

// Two nodes. Each primary is the only member of its shard, so its writes commit at once.
class WholeStore : public ::testing::Test {
 protected:
  struct Node {
    Node(uint64_t seed, const NodeId& node)
        : id(node), host("10.0.0." + std::to_string(seed)), data(seed) {}

    const NodeId id;
    const std::string host;
    testing::SnapshotMember data;
    KeyspaceStore store{data.keyspace(), data.member(), &data.trees()};
    std::optional<SimProcess> process;
  };

  void start(Node& node) {
    Driver::Events events;
    events.locate = [this](const NodeId& id) {
      return Peer{id, {id == first_.id ? first_.host : second_.host, SimProcess::kPort}};
    };
    events.note = [this](NoteLevel, const std::string& note) { notes_ += note + "\n"; };
    node.process.emplace(
        network_, node.data.engine(), pace_,
        SimProcess::Setup{
            .id = node.id,
            .host = node.host,
            .options = {.window_bytes = 16384, .message_bytes = 4096, .check_interval_ms = 20},
            .events = std::move(events),
            .after_job = [] {},
            .store = &node.store,
            .snapshots = &node.data.snapshots()});
  }
  void lead(Node& node, Term term) {
    if (!node.process) start(node);
    node.process->drive([&](Driver& driver) { driver.lead({node.id, term}, 0); });
    ASSERT_TRUE(run_until([&] { return node.process->driver().leading(); }));
    node.process->drive([&](Driver& driver) {
      driver.set_shard({term, false}, {.term = term, .config = {.members = {node.id}}});
    });
    ASSERT_TRUE(node.data.trees().make_ready().ok());
  }
  void follow(Node& node, const Node& primary) {
    if (!node.process) start(node);
    node.process->drive([&](Driver& driver) { driver.follow(primary.id); });
  }
  bool run_until(const std::function<bool()>& is_done) {
    return network_.run_until(is_done, network_.now() + 20'000);
  }
  void expect_level(Node& primary, Node& replica) {
    ASSERT_TRUE(run_until([&] {
      return primary.process->driver().primary()->is_followed_by(replica.id) &&
             replica.store.state().applied == primary.store.state().end;
    })) << notes_;
    const auto status_of = [this](Node& node) {
      return node.process->driver().board().status(network_.now());
    };
    EXPECT_TRUE(run_until([&] {
      const ReplicationStatus status = status_of(primary);
      return !status.replicas.empty() && status.replicas.front().equal_ms == 0;
    })) << notes_;
    EXPECT_EQ(status_of(replica).failed_checks, 0U);
    expect_same_store(primary.data, replica.data);
  }
  static uint64_t rows_aside(Node& node) {
    Tick tick(node.data.keyspace());
    tick.begin_command(0, ReadTier::kDisk);
    const std::vector<SetAsideSummary> entries = *list_set_aside(tick);
    uint64_t rows = 0;
    for (const SetAsideSummary& entry : entries) rows += entry.rows;
    return rows;
  }

  MemoryNetwork network_{1};
  const DiskPace pace_{.max_job_ms = 1};
  std::string notes_;
  Node first_{1, NodeId::random(network_.random())};
  Node second_{2, NodeId::random(network_.random())};
};

TEST_F(WholeStore, AnEmptyReplicaCopiesWhileWritesGoOnAndCanTakeOver) {
  lead(first_, 1);
  first_.data.write_randomly(300);
  follow(second_, first_);
  for (int round = 0; round < 60; ++round) {
    first_.data.write_randomly(3);
    network_.run_until(network_.now() + 2);
  }
  second_.data.clock().advance_ms(first_.data.clock().wall_ms() - second_.data.clock().wall_ms());
  expect_level(first_, second_);

  follow(first_, second_);
  lead(second_, 2);
  second_.data.put_many(0, 100, "of the second term");
  expect_level(second_, first_);
  EXPECT_EQ(second_.process->driver().board().status(0).full_syncs, 0U) << notes_;
  EXPECT_EQ(rows_aside(second_), 0U);
}

TEST_F(WholeStore, CommittedWritesThatTheNextPrimaryLacksAreSetAside) {
  lead(first_, 1);
  first_.data.put_many(0, 100, "kept");
  follow(second_, first_);
  expect_level(first_, second_);
  lead(second_, 2);
  first_.data.put_many(95, 102, "rolled back");
  follow(first_, second_);
  expect_level(second_, first_);
  EXPECT_EQ(rows_aside(first_), 7U);
  EXPECT_EQ(second_.process->driver().board().status(0).full_syncs, 0U) << notes_;
}

TEST_F(WholeStore, MembersWithDifferentDeadRowsBecomeOneSiteWithoutAnAlarm) {
  lead(first_, 1);
  follow(second_, first_);
  expect_level(first_, second_);
  for (const char* key : {"expired", "written again"}) first_.data.put(key, "old", 10);
  first_.data.put("last", "no compaction drops the rows of the last drained millisecond", 20);
  first_.data.write_back();  // a later one would drop the rows at the primary too
  first_.data.advance_ms(100);
  ASSERT_TRUE(run_until([&] { return second_.store.state().applied == first_.store.state().end; }));
  second_.data.clock().advance_ms(100);
  second_.data.compact();
  const auto rows_of = [](Node& node) {
    return testing::scan(node.data.engine(), {}, kRowKeysEnd).size();
  };
  ASSERT_EQ(rows_of(first_), rows_of(second_) + 2);

  const auto snapshots = [this] { return first_.process->driver().board().status(0).full_syncs; };
  first_.data.keep_tombstones();
  ASSERT_TRUE(run_until([&] { return second_.store.keeps_dead_rows(); }));
  for (Node* node : {&first_, &second_}) ASSERT_TRUE(node->data.trees().make_ready().ok());
  first_.data.put("written again", "new");
  ASSERT_TRUE(run_until([&] { return snapshots() == 2; })) << notes_;
  expect_level(first_, second_);
  EXPECT_EQ(snapshots(), 2U) << notes_;
}

TEST_F(WholeStore, TheRowsOfAStoreFromElsewhereAreSetAsideBeforeItsSnapshot) {
  lead(first_, 1);
  first_.data.put_many(0, 100, "of the shard");
  second_.data.lead();
  second_.data.put_many(100, 105, "from elsewhere");
  follow(second_, first_);
  expect_level(first_, second_);
  EXPECT_EQ(rows_aside(second_), 5U);
}

}  // namespace
}  // namespace syntropy::shipping

// What operators do with a cluster in which nothing is wrong, over lossy links: shards without writes
// that are failed over, a node that comes back with another address, a last survivor.
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <memory>
#include <vector>

#include "tests/simulation/sim_node.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kSeeds = 20;
constexpr TimeMs kSettleMs = 30'000;
constexpr TimeMs kFailoverMs = 5000;
constexpr size_t kElsewhere = 10;  // how much the index, and so the address, of who moves grows

class Fleet {
 public:
  /// `primaries` share the slots; the other nodes are replicas of the first one.
  Fleet(uint64_t seed, size_t primaries, size_t count)
      : random_(seed), network_(random_.next()), primaries_(primaries) {
    network_.run_until(10'000);
    settings_.node_timeout = 5000;  // nobody is replaced because it starts again
    settings_.messages.lost_per_mille = random_.below(200);
    settings_.messages.late_per_mille = random_.below(200);
    settings_.messages.late_ms = 20;
    watch_.sent = [](SimNode&, const NodeId&, uint8_t, std::string_view) {};
    watch_.violation = [](const std::string& what) { ADD_FAILURE() << what; };
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(make(i));
      nodes_.back()->start();
    }
  }

  SimNode& operator[](size_t i) { return *nodes_[i]; }
  TimeMs now() const { return network_.now(); }
  void run_for(TimeMs ms) { network_.run_until(now() + ms); }

  void form() {
    for (size_t i = 1; i < nodes_.size(); ++i) {
      ASSERT_TRUE(nodes_[0]->membership().meet(nodes_[i]->host(), SimNode::kBusPort, now()).ok());
    }
    nodes_[0]->cluster().obey_membership();
    ASSERT_TRUE(wait([&] { return all_know(nodes_.size()); }));
    for (size_t i = 0; i < nodes_.size(); ++i) {
      Membership& node = nodes_[i]->membership();
      const SlotRange share = {static_cast<uint16_t>(kSlotCount * i / primaries_),
                               static_cast<uint16_t>(kSlotCount * (i + 1) / primaries_ - 1)};
      ASSERT_TRUE(
          (i < primaries_ ? node.add_slots({share}, now()) : node.replicate(nodes_[0]->id(), now()))
              .ok());
      nodes_[i]->cluster().obey_membership();
    }
    ASSERT_TRUE(wait([&] { return at_rest(); }));
  }

  bool wait(const std::function<bool()>& done, TimeMs most = kSettleMs) {
    for (const TimeMs limit = now() + most; now() < limit && !done();) run_for(10);
    return done();
  }

  bool at_rest() {
    for (const auto& node : nodes_) {
      if (!node->up()) continue;
      const Membership& view = node->membership();
      if (!view.slots().complete() || !node->is_member()) return false;
      if (!view.primary() && !node->serves(view.slots().slots_of(node->id()).ranges()[0].first)) {
        return false;
      }
      const auto link = node->cluster().replication().primary.state;
      if (view.primary() && link != ReplicationStatus::Link::State::kConnected) return false;
    }
    return true;
  }

  /// The node starts again, with its disk and another address.
  void move(size_t i, size_t index) {
    std::unique_ptr<MemoryDisk> disk = nodes_[i]->copy_disk();
    nodes_[i]->kill();
    nodes_[i] = make(index);
    nodes_[i]->replace_disk(std::move(disk));
    nodes_[i]->start();
  }

  bool all_see_it_at_its_address(size_t i) {
    for (const auto& node : nodes_) {
      const std::optional<MemberView> seen = node->membership().member(nodes_[i]->id());
      if (!seen || seen->address.host != nodes_[i]->host()) return false;
    }
    return true;
  }

 private:
  std::unique_ptr<SimNode> make(size_t index) {
    return std::make_unique<SimNode>(index, network_, settings_, random_.next(), watch_);
  }
  bool all_know(size_t count) {
    for (const auto& node : nodes_) {
      const MemberList& members = node->membership().members();
      if (members.size() != count) return false;
      for (const MemberRecordPtr& member : members) {
        if (member->value(EntryKey::kRole).empty()) return false;
      }
    }
    return true;
  }

  SeededRandom random_;
  MemoryNetwork network_;
  SimSettings settings_;
  SimNode::Watch watch_;
  const size_t primaries_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
};

class Upkeep : public ::testing::TestWithParam<uint64_t> {
 protected:
  static void SetUpTestSuite() { spdlog::set_level(spdlog::level::off); }
};
INSTANTIATE_TEST_SUITE_P(Seeds, Upkeep, ::testing::Range<uint64_t>(1, kSeeds + 1));

TEST_P(Upkeep, AShardWithoutWritesIsFailedOver) {
  Fleet fleet(GetParam(), 3, 4);
  fleet.form();
  fleet[0].kill();
  fleet[0].start();  // a new lineage, of which there is no byte
  for (int turn = 0; turn < 2; ++turn) {
    ASSERT_TRUE(fleet.wait([&] { return fleet.at_rest(); }));
    SimNode& replica = fleet[turn == 0 ? 3 : 0];
    ASSERT_TRUE(replica.membership().fail_over(FailoverMode::kDefault, fleet.now()).ok());
    replica.cluster().obey_membership();
    ASSERT_TRUE(fleet.wait([&] { return !replica.membership().primary(); }, kFailoverMs));
  }
}

TEST_P(Upkeep, ANodeThatComesBackElsewhereIsSeenThere) {
  Fleet fleet(GetParam(), 3, 4);
  fleet.form();
  for (const size_t index : {kElsewhere, 2 * kElsewhere}) {
    fleet.move(2, index);
    ASSERT_TRUE(fleet.wait([&] { return fleet.all_see_it_at_its_address(2) && fleet.at_rest(); }));
  }
  fleet.run_for(kSettleMs);
  for (size_t i = 0; i < 4; ++i) EXPECT_TRUE(fleet.all_see_it_at_its_address(i)) << i;
}

TEST_P(Upkeep, TheLastSurvivorServesWhenItIsToldTo) {
  Fleet fleet(GetParam(), 1, 2);
  fleet.form();
  fleet[0].kill();
  fleet.run_for(3 * kFailoverMs);
  EXPECT_FALSE(fleet[1].serves(0));
  ASSERT_TRUE(fleet[1].membership().fail_over(FailoverMode::kTakeover, fleet.now()).ok());
  fleet[1].cluster().obey_membership();
  ASSERT_TRUE(fleet.wait([&] { return fleet[1].serves(0); }, kFailoverMs));
  fleet[0].start();
  EXPECT_TRUE(fleet.wait([&] { return bool{fleet[0].membership().primary()} && fleet.at_rest(); }));
}

}  // namespace
}  // namespace syntropy::testing

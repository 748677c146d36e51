// ClusterScene: a few whole nodes (tests/simulation/sim_node.h) on a network without faults, for
// scenes in which the test alone makes trouble, at the moment that it means.
//
// Thread safety: none.
#pragma once

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/engine/own/own_format.h"
#include "storage/row/local_keys.h"
#include "tests/simulation/sim_node.h"
#include "tests/support/engine_helpers.h"

namespace syntropy::testing {

class ClusterScene : public ::testing::Test {
 protected:
  ClusterScene() {
    spdlog::set_level(spdlog::level::off);
    settings_.sync = SyncPolicy::kAlways;
    watch_.violation = [](const std::string& what) { ADD_FAILURE() << what; };
    watch_.sent = [this](SimNode& from, const NodeId& to, uint8_t type, std::string_view payload) {
      if (sent_) sent_(from, to, type, payload);
    };
    network_.run_until(10'000);
  }
  ~ClusterScene() override {
    for (auto& node : nodes_) node->kill();
  }

  /// Starts `count` nodes: the first `primaries` share the slots evenly, and the others replicate
  /// them in turn. Returns when all is at rest, and each shard of two has the witness that it can get.
  void form(size_t primaries, size_t count) {
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(std::make_unique<SimNode>(i, network_, settings_, i + 1, watch_));
      node(i).start();
    }
    for (size_t i = 1; i < count; ++i) {
      ASSERT_TRUE(node(0).membership().meet(node(i).host(), SimNode::kBusPort, node(0).now()).ok());
    }
    node(0).cluster().obey_membership();
    // A node that has met no other publishes nothing.
    ASSERT_TRUE(
        run_until([&] { return count == 1 ? node(0).is_writer() : all_have_met(); }, 30'000));
    for (size_t i = 0; i < count; ++i) {
      const SlotRange share{static_cast<uint16_t>(kSlotCount * i / primaries),
                            static_cast<uint16_t>(kSlotCount * (i + 1) / primaries - 1)};
      Membership& membership = node(i).membership();
      const Status done = i < primaries
                              ? membership.add_slots({share}, node(i).now())
                              : membership.replicate(node(i % primaries).id(), node(i).now());
      ASSERT_TRUE(done.ok()) << done.message();
      node(i).cluster().obey_membership();
    }
    const auto is_formed = [&] {
      const auto knows_owners = [](const auto& one) {
        return one->membership().slots().complete();
      };
      return std::ranges::all_of(nodes_, knows_owners) && at_rest() && all_are_members();
    };
    ASSERT_TRUE(run_until(is_formed, 30'000));
    ASSERT_TRUE(run_until([&] { return primaries == 1 || all_have_witnesses(); }, 30'000));
  }

  SimNode& node(size_t index) { return *nodes_[index]; }
  void run(TimeMs ms) { network_.run_until(network_.now() + ms); }
  /// Looks after each thing that happens.
  bool run_until(const std::function<bool()>& done, TimeMs ms) {
    return network_.run_until(done, network_.now() + ms);
  }

  /// CLUSTER MEET, sent to node `at`.
  void meet(size_t at, size_t whom) {
    SimNode& from = node(at);
    ASSERT_TRUE(from.membership().meet(node(whom).host(), SimNode::kBusPort, from.now()).ok());
    from.cluster().obey_membership();
  }

  /// CLUSTER DELSLOTS. The caller has the node obey its membership.
  static Status drop_slot(SimNode& at, uint16_t slot) {
    const auto remove = [&](SlotCustodian& custodian) {
      return custodian.remove({{slot, slot}}, at.now() + 10'000);
    };
    return at.membership().change_slots(remove, at.now());
  }

  /// Neither hears the other nodes nor is heard by them.
  void cut_off(size_t index) {
    for (const auto& other : nodes_) {
      network_.cut(node(index).host(), other->host());
      network_.cut(other->host(), node(index).host());
    }
  }
  void heal(size_t index) {
    for (const auto& other : nodes_) {
      network_.heal(node(index).host(), other->host());
      network_.heal(other->host(), node(index).host());
    }
  }

  /// The next write or sync fails, as do all later ones for at least a second: stores try to
  /// recover once a second (VirtualWork).
  static void fail_disk(SimNode& node) {
    const Status error = Status::io_error("the disk fails");
    node.disk().log().fail_next_sync(error);
    (void)testing::erase(node.engine(), meta_key("something to sync"));
    (void)node.engine().sync();
    // A follower refuses that write, so it may have had nothing to sync.
    if (node.engine().health().ok()) (void)node.engine().put_own("something to sync", "");
    node.disk().log().fail_next_create(error);
  }

  static Status put(SimNode& node, const std::string& key) {
    return node.write(node.generation(),
                      [&key](Tick& tick) { tick.put(0, key, RowKind::kString, "v", 0); });
  }
  static Status erase(SimNode& node, const std::string& key) {
    return node.write(node.generation(), [&key](Tick& tick) { tick.erase(0, key); });
  }
  static std::string row_key_of(const std::string& key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return row_key;
  }
  /// Whether there is a row of the key, be it a tombstone.
  static bool has_row(SimNode& node, const std::string& key) {
    return get(node.engine(), row_key_of(key)).has_value();
  }
  /// Whether a client would see the key.
  static bool has_key(SimNode& node, const std::string& key) {
    Tick tick(node.keyspace());
    tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
    return tick.get(0, key).has_value();
  }
  /// has_row() after the loss of power. Of a member, it counts all of the synced log.
  static bool has_durable(SimNode& node, const std::string& key) {
    std::string value;
    return node.disk().get_durable(row_key_of(key), &value).ok();
  }
  /// What a node would remember after the loss of power.
  static MembershipState remembered(SimNode& node) {
    const MemoryOwnFile::Content& file = node.disk().log().own_file().content();
    const OwnImage durable = decode_own_file(file.bytes.value().substr(0, file.synced)).image;
    return *decode_membership_state(durable.records.at("cluster/state"));
  }
  /// So many keys of slots among `slots`.
  static std::vector<std::string> keys_in(const SlotRanges& slots, size_t count) {
    std::vector<std::string> keys;
    for (int i = 0; keys.size() < count; ++i) {
      std::string key = "k" + std::to_string(i);
      if (slots.contains(slot_of(key))) keys.push_back(std::move(key));
    }
    return keys;
  }

  /// Writes the key until the primary has dropped all of its present log. A replica that is away meanwhile
  /// needs a snapshot. The others must be a majority.
  void outrun_backlog(SimNode& primary, const std::string& key) {
    const uint64_t end = primary.log_end();
    for (int writes = 0; primary.log().state().begin <= end; ++writes) {
      ASSERT_LT(writes, 20'000) << "the primary keeps its log";
      const auto write = [&](Tick& tick) {
        tick.put(0, key, RowKind::kString, std::string(200, static_cast<char>(writes)), 0);
      };
      ASSERT_TRUE(primary.write(primary.generation(), write).ok());
      run(1);
    }
  }
  /// The replica follows by the log, and shows all of it.
  static bool is_in_sync(SimNode& replica, SimNode& primary) {
    return replica.cluster().replication().primary.state ==
               ReplicationStatus::Link::State::kConnected &&
           replica.is_level_with(primary);
  }

  bool all_have_met() {
    return std::all_of(nodes_.begin(), nodes_.end(), [this](const auto& node) {
      const MemberList& members = node->membership().members();
      return members.size() == nodes_.size() &&
             std::all_of(members.begin(), members.end(), [](const MemberRecordPtr& member) {
               return !member->value(EntryKey::kRole).empty();
             });
    });
  }
  /// Each node that is up counts in the quorums of its shard, and knows that.
  bool all_are_members() {
    return std::ranges::all_of(nodes_, [](const auto& node) { return node->is_member(); });
  }
  /// No node that is up is in a shard of only two members, or in one that changes its members.
  bool all_have_witnesses() {
    return std::ranges::none_of(nodes_, [](const auto& node) {
      if (!node->up()) return false;
      const ShardConfig& config = node->membership().group().state().config;
      return config.is_joint() || config.members.size() == kMembersWithHostedWitness;
    });
  }
  /// All nodes that are up serve, or follow by the log alone.
  bool at_rest() {
    return std::all_of(nodes_.begin(), nodes_.end(), [](const auto& node) {
      if (!node->up()) return true;
      if (node->membership().health(node->now()) != ClusterHealth::kOk) return false;
      if (!node->membership().primary()) return node->cluster().settled();
      return node->cluster().replication().primary.state ==
             ReplicationStatus::Link::State::kConnected;
    });
  }

  MemoryNetwork network_{1};
  SimSettings settings_;
  SimNode::Watch watch_;
  /// Told of each message before it leaves.
  std::function<void(SimNode& from, const NodeId& to, uint8_t type, std::string_view payload)>
      sent_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
};

}  // namespace syntropy::testing

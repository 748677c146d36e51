// ShardWatch: what is and was true of each shard of a simulation: its members, its slots, and which
// members have lost something and have not caught up since. It only gathers facts. What they excuse is
// in excuses.h.
//
// A member is named by the node that runs it. So a hosted witness is named by its host, which is a node
// of another shard. A node that is down counts as it was last seen.
//
// Thread safety: none.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "tests/simulation/node_bits.h"
#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

class World;

/// One of the two sets of members of a ShardConfig.
struct Voters {
  NodeBits nodes = 0;
  size_t count = 0;  // also of those that no node runs any more, because it has a new id

  /// True for the empty set.
  bool has_majority(NodeBits among) const {
    return count == 0 || 2 * count_nodes(nodes & among) > count;
  }
  bool operator==(const Voters&) const = default;
};

struct WatchedMembers {
  Voters present;
  Voters former;           // empty unless the config is joint
  NodeBits witnesses = 0;  // of either kind
  NodeBits hosts = 0;      // of hosted witnesses

  NodeBits nodes() const { return present.nodes | former.nodes; }
  NodeBits data_nodes() const { return nodes() & ~witnesses; }
  /// Whether a node runs each of them.
  bool do_all_exist() const {
    return count_nodes(present.nodes) == present.count && count_nodes(former.nodes) == former.count;
  }
  /// False if there are no members.
  bool has_majority(NodeBits among) const {
    return present.count != 0 && present.has_majority(among) && former.has_majority(among);
  }
  bool operator==(const WatchedMembers&) const = default;
};

struct WatchedShard {
  /// The members as one node has had them.
  struct View {
    size_t node = 0;
    bool is_primary = false;
    WatchedMembers members;
    TimeMs until = 0;  // when it was last seen so
  };
  struct Tenure {
    SlotRanges slots;  // that the shard served, gave away or was given
    TimeMs from = 0;
    TimeMs until = 0;
  };

  NodeBits nodes = 0;         // that are in the shard, members or not; hosts of witnesses are not
  ShardConfig config;         // the newest one
  WatchedMembers members;     // of `config`
  Term term = 0;              // the highest that a node has promised
  SimNode* leader = nullptr;  // runs, and a majority follows it; null: none does
  bool is_whole = false;      // all nodes are members, have caught up, and follow `leader`
  SlotRanges claimed;         // by any of `nodes`, rightly or not
  NodeBits lost = 0;          // have lost writes with their disks, and have not caught up
  NodeBits forgotten = 0;     // were forgotten, and have not caught up
  NodeBits torn = 0;  // a power cut has left a log that looks damaged, and they have not caught up
  NodeBits behind_witness = 0;  // data nodes that lack a part of the log that a witness has seen

  NodeTimes catching_up_times;  // of `lost` and `forgotten`
  NodeTimes torn_times;
  NodeTimes behind_witness_times;
  std::vector<View> views;
  std::vector<Tenure> tenures;  // the present one is the last

  /// The members that have their disks, and that nobody has forgotten.
  NodeBits intact() const { return members.nodes() & ~(lost | forgotten); }
  /// The nodes that had yet to catch up, for any reason, at that time or later.
  NodeBits recovering_since(TimeMs time) const {
    return catching_up_times.since(time) | torn_times.since(time);
  }
  /// Whether the slot was this shard's at some moment from `from` to `until`.
  bool had_slot(uint16_t slot, TimeMs from, TimeMs until = UINT64_MAX) const;
  bool had_slots_since(TimeMs time) const;
  /// Whether these nodes were a majority since that time, in the eyes of each of them and of each primary.
  bool had_majority(NodeBits among, TimeMs since) const;
};

class ShardWatch {
 public:
  /// The world outlives this, and has at most kMaxWatchedNodes nodes if look() is called.
  explicit ShardWatch(World& world) : world_(world) {}

  /// Every few milliseconds.
  void look();
  /// The node is down, and its disk has lost writes. So have the witnesses that it hosts.
  void lose_writes(const SimNode& node);
  /// The node is down, has lost nothing, and can't tell the torn end of its log from damage.
  void tear_log(const SimNode& node);
  /// Another node has forgotten this one.
  void forget(const SimNode& node);

  /// By id, with those that have ended.
  const std::map<NodeId, WatchedShard>& all() const { return shards_; }
  /// In which the node was last seen. After the first look() at which it was up.
  const NodeId& shard_of(const SimNode& node) const { return seen_.at(node.index()).shard; }
  /// Whether the node has lost writes or was forgotten, and has yet to catch up in its shard.
  bool is_catching_up(const SimNode& node) const;

 private:
  struct Seen {
    NodeId shard;  // no node: it has never been up
    LogPosition position;
    bool is_installing = false;
    SlotRanges claimed;
  };

  void look_at_node(SimNode& node);
  WatchedMembers members_of(const NodeId& shard, const ShardConfig& config);
  void look_at_witnesses(const NodeId& id, WatchedShard& shard);
  void note_caught_up(WatchedShard& shard);
  bool has_caught_up(SimNode& node, const WatchedShard& shard) const;
  void note_tenure(const NodeId& id, WatchedShard& shard);

  World& world_;
  std::map<NodeId, WatchedShard> shards_;
  std::vector<Seen> seen_;                              // by node
  std::map<std::pair<NodeId, size_t>, LogMark> marks_;  // of the witnesses, by shard and node
};

}  // namespace syntropy::testing

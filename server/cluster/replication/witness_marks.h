// WitnessMarks: the marks (witness.h) of this node as the witness of its set, or of the witnesses that it hosts for
// other shards (membership/shard/hosted_witnesses.h). Each is one of the node's own records (Engine::get_own()):
//
//   `cluster/witness-mark/` shard:20 := term:varint offset:varint lineage:20?
//
// Invariants
//   1. Only clear() lowers a mark.
//   2. A mark is synced, and the witness votes by it, before it is acknowledged.
//
// Thread safety: the cluster's loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "membership/election/election_view.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/witness.h"

namespace syntropy {

class WitnessMarks {
 public:
  struct Events {
    /// What the witness for that shard has stored. Unset: there is no such witness, or its state isn't stored.
    std::function<std::optional<Promise>(const NodeId& shard)> promise;
    /// The witness must vote by this mark from now on.
    std::function<void(const NodeId& shard, const LogMark& mark)> synced;
    /// A mark of a primary has been acknowledged.
    std::function<void()> acknowledged;
  };

  /// The references outlive this and its jobs. `life` as in encode_witness_ack().
  WitnessMarks(Engine& engine, Transport& transport, StoreWork& work, uint64_t life, Events events)
      : engine_(engine),
        transport_(transport),
        work_(work),
        life_(life),
        events_(std::move(events)) {}

  /// At the start, for each stored witness. Calls Events::synced. Errors are the engine's, or kCorruption.
  Status load(const NodeId& shard);
  /// After load(). The set's witness of a version 1.x has its mark as the position of its own log. Stores that
  /// position, unless it is empty or the witness has a mark. Errors are the engine's.
  Status adopt(const NodeId& shard, const LogPosition& position);
  /// Drops all marks, because the node has left its cluster. Errors are the engine's.
  Status clear();
  /// `primary` is a node of `shard`. kCorruption: the mark is ill-formed.
  Status on_mark(const Peer& primary, const NodeId& shard, std::string_view payload);
  /// Offset 0 of term 0 if the witness has none.
  LogMark mark_of(const NodeId& shard) const;
  /// A set's witness has no log, so this stands for one in elections and in gossip. `clock` is its store's.
  OwnReplication as_replication(const NodeId& shard, HlcStamp clock) const;

 private:
  struct Kept {
    LogMark synced = {.is_whole = true};
    LineageId lineage = {};  // the primary had begun it last; none: there is no mark
    bool is_storing = false;
  };

  void acknowledge(const Peer& primary, const NodeId& shard, const WitnessMark& mark);

  Engine& engine_;
  Transport& transport_;
  StoreWork& work_;
  const uint64_t life_;
  const Events events_;
  std::map<NodeId, Kept> marks_;  // by shard
};

}  // namespace syntropy

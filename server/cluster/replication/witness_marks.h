// WitnessMarks: the marks (witness.h) of the witnesses that this node hosts for other shards
// (membership/shard/hosted_witnesses.h). The node's own log belongs to its own shard, so each has a record:
//
//   meta record `cluster/witness-mark/` shard:20 := term:varint offset:varint
//
// Invariants
//   1. A mark never falls.
//   2. A mark is synced, and the witness votes by it, before it is acknowledged.
//
// Thread safety: the cluster's loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "server/cluster/replication/witness.h"

namespace syntropy {

class WitnessMarks {
 public:
  struct Events {
    /// What the witness for that shard has stored. Unset: there is no such witness, or its state isn't stored.
    std::function<std::optional<Promise>(const NodeId& shard)> promise;
    /// The witness must vote by this mark from now on.
    std::function<void(const NodeId& shard, const LogMark& mark)> synced;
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
  /// `primary` is a node of `shard`. kCorruption: the mark is ill-formed.
  Status on_mark(const Peer& primary, const NodeId& shard, std::string_view payload);
  /// Offset 0 of term 0 if the witness has none.
  LogMark mark_of(const NodeId& shard) const;

 private:
  struct Kept {
    LogMark synced = {.is_whole = true};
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

// ReplicationStatus: what ROLE and INFO replication tell of the links between the members.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "membership/base/node_id.h"

namespace syntropy {

struct ReplicationStatus {
  /// A replica, as its primary sees it.
  struct Replica {
    enum class State : uint8_t { kWaiting, kSyncing, kOnline };

    NodeId id;
    std::string host;  // how clients reach it
    uint16_t port = 0;
    State state = State::kWaiting;
    uint64_t offset = 0;  // acknowledged, and so synced
    uint64_t lag_ms = 0;  // since its last acknowledgement
    /// Since it was last found to hold the same rows; UINT64_MAX: not yet, since it connected.
    uint64_t equal_ms = UINT64_MAX;
    /// It is online, and has acknowledged all that the log had when it connected.
    bool caught_up = false;
  };
  /// A replica's side of the stream from its primary.
  struct Link {
    enum class State : uint8_t { kConnect, kConnecting, kSyncing, kConnected };

    std::string host;  // the primary's, as clients reach it
    uint16_t port = 0;
    State state = State::kConnect;
    uint64_t idle_ms = 0;      // since something came from it
    uint64_t down_ms = 0;      // since it was kConnected last
    uint64_t synced_rows = 0;  // kSyncing: received so far
    std::string refusal = {};  // why the primary doesn't serve this node; empty: it does
  };

  std::vector<Replica> replicas;  // connected ones, in the order in which they came
  Link primary;                   // meaningless on a primary
  bool failing_over = false;      // CLUSTER FAILOVER is under way
  uint64_t term = 0;              // the round of the shard's term; 0: there is none
  // Of a primary.
  uint64_t committed = 0;  // a majority of its shard has the log up to here
  // Since the start.
  uint64_t full_syncs = 0;     // as primary: replicas that have installed a snapshot
  uint64_t partial_syncs = 0;  // as primary: replicas that have gone on with the log
  /// As replica: checks that have found its rows to differ from its primary's. A snapshot follows each.
  uint64_t failed_checks = 0;
  uint64_t input_bytes = 0;  // of replication streams
  uint64_t output_bytes = 0;
};

}  // namespace syntropy

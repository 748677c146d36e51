// The sizes and times of log shipping. The defaults suit a node; a test makes them small.
//
// Thread safety: a value.
#pragma once

#include <cstddef>
#include <cstdint>

#include "membership/base/entry.h"

namespace syntropy::shipping {

/// The deadline of what isn't due.
inline constexpr TimeMs kNever = UINT64_MAX;

/// No size or time is 0, unless its comment says so.
struct Options {
  /// Of the log that a primary sends beyond what the replica has taken.
  uint64_t window_bytes = uint64_t{4} << 20;
  /// Of the log, a request or a reply in one message.
  size_t message_bytes = size_t{256} << 10;
  /// A primary keeps at most so much of its log for a connected replica, whatever its backlog is.
  uint64_t hold_bytes = uint64_t{4} << 30;
  /// How fast a primary sends a snapshot to one replica. 0: as fast as it can.
  uint64_t snapshot_bytes_per_second = 0;
  /// The write buffer of this node's engine. A replica replays each segment into memory, so its primary cuts none
  /// that is larger. 0: this node takes any.
  uint64_t buffer_bytes = 0;
  /// Of one batch of a replica's replay. An append that arrives during a batch waits for its end.
  uint64_t replay_bytes = uint64_t{32} << 10;
  /// With more than this to replay, a replica that has caught up slows its appends down.
  uint64_t max_replay_lag_bytes = uint64_t{8} << 20;

  /// So much of the log makes a full round, which waits for nothing (rounds.h).
  uint64_t round_bytes = uint64_t{16} << 10;
  /// A round that isn't committed holds up the next one for so long (rounds.h).
  TimeMs round_timeout_ms = 4;
  /// A round waits at most so long for the clients that the last one has released. 0: not at all.
  TimeMs max_gather_ms = 2;
  /// A new commit point waits so long for an Append that takes it along. It outlasts `max_gather_ms`.
  TimeMs commit_delay_ms = 3;
  /// Committed bytes wait so long for more, unless they fill a batch or a read needs them.
  TimeMs replay_delay_ms = 4;
  /// A read at a replica waits at most so long for the replay.
  TimeMs read_timeout_ms = 1000;
  /// A snapshot waits so long to be committed. After that, the shard seems to need the replica for it.
  TimeMs snapshot_commit_timeout_ms = 1000;
  TimeMs heartbeat_ms = 1000;  // repl-ping-replica-period
  TimeMs timeout_ms = 60'000;  // repl-timeout: the silence that ends a conversation
  /// anti-entropy-interval: how often a replica checks that it has its primary's rows. 0: never.
  TimeMs check_interval_ms = 0;
  /// After a failed change of roles, sync or replay.
  TimeMs retry_ms = 500;
  /// Before a replica connects again. The pause doubles, and each one is drawn from its upper half.
  TimeMs backoff_min_ms = 20;
  TimeMs backoff_max_ms = 2000;
};

}  // namespace syntropy::shipping

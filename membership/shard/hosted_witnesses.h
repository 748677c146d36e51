// HostedWitnesses: the witnesses that this node runs for other shards.
//
// Two members can't lose one and keep a majority. So the primary of such a shard chooses a node of another
// shard (witness_choice.h), and calls it. That node, the *host*, then runs a third member, which stores
// only its promises and how far the log has come (server/cluster/replication/witness.h). To the shard it
// is a member like any other, under the id that witness_id() gives. Gossip and clients don't know it.
//
// A witness begins as a recovering member, so the host may drop it at any time. The host does so when the
// shard has no nodes, or when the shard's config lacks the witness and nobody calls it any more.
//
//   witnesses := (length:varint state)*            ascending by shard; shard_state.h
//
// Invariant: a witness has a primary, so it never asks for a term.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/shard/shard_group.h"

namespace syntropy {

std::string encode_witnesses(const std::vector<ShardState>& witnesses);
/// kCorruption when the bytes are not what encode_witnesses() writes.
Result<std::vector<ShardState>> decode_witnesses(std::string_view bytes);

/// What a hosted witness would vote by.
struct WitnessVoter {
  NodeId id;  // witness_id()
  bool recovering = true;
  LogMark mark = {};
  bool operator==(const WitnessVoter&) const = default;
};

class HostedWitnesses {
 public:
  /// What gossip knows of the shard of `witness`, as that witness sees it.
  using Know = std::function<KnownShard(const NodeId& witness, const ShardState& state)>;

  /// How long a witness that is no member waits for a call. The leader calls several times in a lease.
  static constexpr TimeMs kIdleMs = 30'000;

  /// `stored` is what states() was when it was stored last.
  HostedWitnesses(const NodeId& host, const std::vector<ShardState>& stored, Know know, TimeMs now);

  // tick() must follow each of these.

  /// Begins a witness if there is none for the call's shard.
  void step(const NodeId& from, const ShardCall& call, TimeMs now);
  /// What Know says may have changed.
  void review() { is_stale_ = true; }
  /// The witness for that shard has synced this mark.
  void set_mark(const NodeId& shard, const LogMark& mark);
  /// The host's disk may be older than what the witnesses have told.
  void lose_data();

  /// Of the result, only `store` and `send` are set.
  ShardReady tick(TimeMs now);
  /// UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline() const;

  std::vector<ShardState> states() const;
  std::vector<WitnessVoter> voters() const;
  /// Unset: this node hosts no witness for that shard.
  std::optional<Promise> promise(const NodeId& shard) const;

 private:
  struct Hosted {
    ShardGroup group;
    TimeMs called_at = 0;
  };

  Hosted& add(ShardState state, TimeMs now);
  bool update(Hosted& hosted);

  const NodeId host_;
  const Know know_;
  std::map<NodeId, Hosted> witnesses_;  // by shard
  bool is_stale_ = true;                // from review() until the next tick()
};

}  // namespace syntropy

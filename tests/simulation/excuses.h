// Excuses: every case in which a check of the simulation lets a broken promise pass. No check has one of
// its own.
//
// Each excuse quotes the sentence of docs/guarantees.md that allows it, and a test finds that sentence
// there. A check asks only when it would fail otherwise, so used() has the excuses that a run has needed.
//
// A *rollback* is a time in which one shard may lose acknowledged writes. It begins with its cause, and
// ends when all nodes of the shard have caught up with one leader. It covers the slots that the shard had
// meanwhile, and the writes that were executed before its end.
//
// Thread safety: none.
#pragma once

#include <bitset>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "tests/simulation/node_bits.h"
#include "tests/simulation/shard_watch.h"
#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

class World;

enum class Excuse : uint8_t {
  // The causes of a rollback.
  kMostDisksLost,
  kOnlyCopyLost,
  kOldCopy,
  kCutInPowerLoss,
  kHalfForgotten,
  kTakeover,
  kRecover,
  // A write that was rolled back is not set aside.
  kLateCommitPoint,
  // A write with an early reply is missing.
  kEarlyWriteSetAside,
  kEarlyWriteLostWithDisk,
  kEarlyWriteLostWithPower,
  // A shard commits nothing, or a client gets no reply.
  kNoMajority,
  kSlotMoves,
  kUnknownAddress,
  kCatchingUp,
  kTornLog,
  kBehindWitness,
  kFaultAtPrimary,
  kNoRoom,
  kMostShardsAway,
  kMemberStandsStill,
  // A feed has no true entry for an expiry.
  kWrongDate,
  kExpiryInMove,
  kCount,
};

inline constexpr size_t kExcuseCount = static_cast<size_t>(Excuse::kCount);
using UsedExcuses = std::bitset<kExcuseCount>;

/// The sentence of docs/guarantees.md that allows it, with a space for each line break.
std::string_view sentence_for(Excuse excuse);

/// What a check has found missing: a write to the slot that was executed at `written_at` or later.
struct Loss {
  uint16_t slot = 0;
  TimeMs written_at = 0;
  TimeMs seen_at = 0;
};

/// The writes that a shard must commit.
enum class Writes : uint8_t { kAny, kAdding };

class Excuses {
 public:
  /// The world outlives this.
  explicit Excuses(World& world) : world_(world) {}

  const UsedExcuses& used() const { return used_; }

  // --- what happens ------------------------------------------------------------------------------

  /// After each ShardWatch::look().
  void look();
  /// The node is down, and can't know that its disk has lost writes. `cause` is kOldCopy or
  /// kCutInPowerLoss.
  void note_unnoticed_loss(const SimNode& node, Excuse cause);
  /// The running node was sent CLUSTER FAILOVER TAKEOVER. `members` are those of before the command.
  void note_takeover(SimNode& node, std::vector<NodeId> members);
  /// `syntropy cluster recover` has chosen the node.
  void note_recovery(const SimNode& node);
  /// A node's date is about to be far from the others'.
  void note_wrong_date();

  // --- acknowledged writes -----------------------------------------------------------------------

  /// Whether a rollback covers the loss. That may change while the rollback lasts, because a member with
  /// an old disk may catch up before any election.
  bool may_allow(const Loss& loss) const;
  /// At rest: the same, and the excuse counts as used.
  bool allow(const Loss& loss);
  /// When a rollback has ended last. 0: none has. A client whose keys may be broken for good takes new
  /// ones then, so that its checks go on.
  TimeMs last_rollback_end() const { return last_rollback_end_; }
  /// Whether a rollback of that shard covers the loss.
  bool has_rolled_back(const NodeId& shard, const Loss& loss) const;
  /// A node that had the write has not set it aside. It received writes for `known_for_ms` after the reply.
  bool allow_discard(const Loss& loss, size_t node, TimeMs known_for_ms);

  /// A write that the node has answered early, and that was not seen to commit, is missing.
  bool allow_early_loss(size_t node, TimeMs written_at, bool is_set_aside);

  // --- progress ----------------------------------------------------------------------------------

  /// The nodes that had to commit such writes of the slot since that time, or why none had to.
  std::expected<NodeBits, Excuse> find_majority(uint16_t slot, TimeMs since, Writes writes) const;
  /// None has committed. Returns the nodes that had to; 0: the stall is excused.
  NodeBits blame_stall(uint16_t slot, TimeMs since, Writes writes);
  /// Whether the clients of the member may have to wait now. If that has kept one waiting too long, call
  /// note_long_wait().
  bool may_hold_replies(SimNode& member) const;
  void note_long_wait() { use(Excuse::kMemberStandsStill); }

  // --- feeds -------------------------------------------------------------------------------------

  /// A feed lacks entries of the slot from that time on. Those stay with the shard that had the slot then.
  bool allow_feed_gap(uint16_t slot, TimeMs since);
  /// The stream of that shard has lost entries.
  bool allow_feed_gap_in(const NodeId& shard);
  /// A feed's last word on a key is false, and a primary had called the key expired by `expired_at`.
  bool allow_false_expiry(TimeMs expired_at);
  /// A feed lacks the expiry of a key of the slot, which was due at `due_at`.
  bool allow_missing_expiry(uint16_t slot, TimeMs due_at);

 private:
  /// A member whose disk is older than it knows. It does no harm unless its shard elects.
  struct OldDisk {
    size_t node = 0;
    Term term = 0;  // the highest of the shard when the node got that disk
  };
  struct Rollback {
    Excuse cause = Excuse::kCount;
    NodeId shard;
    SlotRanges slots = {};
    TimeMs began = 0;
    TimeMs ended = UINT64_MAX;  // it lasts
    std::optional<OldDisk> old_disk = {};

    bool covers(const Loss& loss) const {
      return slots.contains(loss.slot) && began <= loss.seen_at && loss.written_at <= ended;
    }
  };

  bool use(Excuse excuse) {
    used_.set(static_cast<size_t>(excuse));
    return true;
  }
  void begin_rollback(Excuse cause, const NodeId& shard, std::optional<OldDisk> old_disk = {});
  void look_at_losses(const NodeId& id, const WatchedShard& shard);
  void look_at_takeovers();
  bool is_harmless(const Rollback& rollback) const;
  bool can_lead(const WatchedShard& shard, NodeBits group, TimeMs since) const;
  bool has_enough_shards(NodeBits group, TimeMs since) const;

  World& world_;
  UsedExcuses used_;
  std::vector<Rollback> rollbacks_;
  TimeMs last_rollback_end_ = 0;
  /// By node: the members at its TAKEOVER, until it leads a majority or follows.
  std::map<size_t, std::vector<NodeId>> takeovers_;
  TimeMs wrong_date_at_ = UINT64_MAX;  // when a date was first wrong
};

}  // namespace syntropy::testing

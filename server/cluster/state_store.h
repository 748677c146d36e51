// StateStore: where a node keeps what its membership must remember (membership/membership_state.h):
// among the node's own records (Engine::get_own()), which lie in the store's directory.
//
//   record              value
//   cluster/state       state (membership/membership_state.h)
//   cluster/lost-clock  stamp:u64    MembershipState::lost_clock; 0 if the record is missing
//   cluster/shard       state (membership/shard/shard_state.h); nothing is remembered if it is missing
//   cluster/witnesses   the promises of the witnesses that this node hosts
//                                    (membership/shard/hosted_witnesses.h); none if it is missing
//   cluster/joining     keep:u8      there while the store has yet to be made ready to follow a
//                                    primary: a Keep. Versions 1.x also wrote 3 and 4
//   cluster/damaged-logs  count:u64  the engine's count of damaged logs when the state was saved. If the
//                                    engine has counted more since, the node loads as recovering
//   cluster/ships-log   (empty)      the position of the engine's log is this member's. Without it, the state is
//                                    that of an older version (opening/migrate/old_member.h)
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "membership/membership_state.h"
#include "storage/base/random.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

class StateStore {
 public:
  /// The own record that every node of a cluster has.
  static constexpr std::string_view kStateRecord = "cluster/state";

  /// What of this node's data counts for the primary that it is going to follow. The numbers are stored.
  enum class Keep : uint8_t {
    kLog = 0,      // the log: the primary has a part of it
    kRows = 1,     // the primary has nothing of the log, and may lack some of the rows
    kNothing = 2,  // the primary needs nothing from here
  };

  struct Stored {
    MembershipState membership;
    Keep joining = Keep::kLog;  // kLog: nothing has to be made ready
  };

  /// `engine` must outlive this.
  explicit StateStore(Engine& engine) : engine_(engine) {}

  /// Nullopt: this store has never been a node of a cluster.
  Result<std::optional<Stored>> load() const;
  /// Some of the store's rows were lost, or have become older than they were. From here on it is
  /// another store, which nobody takes for complete: a primary is replaced by one of its replicas;
  /// a replica has what only it holds set aside, and is made equal with its primary. Its log counts in
  /// no election any more. Nullopt: it isn't, or no longer says that it is, a node of a cluster.
  /// Otherwise all this is durable, and the engine's log is a follower.
  Result<std::optional<NodeId>> lose_rows(Random& random);
  /// Ok: it is durable, and so is all that was committed before the call.
  Status save(const MembershipState& membership, Keep joining);
  /// Removes the node's identity, and all that it knows of other nodes. Ok: that is durable.
  Status erase();

  /// Whether there is a state, and an older version has saved it. save() and note_migrated() end that.
  Result<bool> is_of_old_member() const;
  Status note_migrated();

  /// Makes the engine's log a follower whose records belong to no shard's log, durably. It has a lineage without a
  /// term, at offset 0. So it is behind every other log, and its next primary sets aside what only this store has
  /// (replication/tail/tail_verdict.h). No keyspace may be open on the engine. Errors are the engine's.
  static Status disown_log(Engine& engine, Random& random);

 private:
  Engine& engine_;
  bool has_saved_ = false;
};

}  // namespace syntropy

// MemberStore: the store of a shard's member, as log shipping sees it. A node has a KeyspaceStore
// (keyspace_store.h). The simulation has one on a bare engine.
//
// Thread safety: engine(), log(), state() and keeps_dead_rows() from any thread; they wait for no disk. fingerprint() from
// any lane. All else belongs to the lane of changes (server/cluster/replication/store_work.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/cluster/shipping/message.h"
#include "storage/base/hlc.h"
#include "storage/base/status.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/engine.h"

namespace syntropy::shipping {

/// Writes that a follower has and its primary lacks, and on which a client may rely.
class Tail {
 public:
  virtual ~Tail() = default;

  /// False: the follower's log doesn't name the changed rows. The caller then compares the two stores, and
  /// calls add_difference() for each row that differs before it takes the first batch.
  virtual bool is_in_log() const = 0;
  /// `is_here`: the follower has a row at that key.
  virtual void add_difference(std::string_view row_key, bool is_here) = 0;
  /// For the primary's MemberStore::set_aside(). nullopt: there is no more. Errors are the engine's.
  virtual Result<std::optional<std::string>> next_batch() = 0;
};

class MemberStore {
 public:
  virtual ~MemberStore() = default;

  /// It has a log.
  virtual Engine& engine() const = 0;
  CommitLog& log() const { return *engine().log(); }

  // These are CommitLog's functions. They also keep right whatever the store has derived from its records.

  virtual LogState state() const = 0;
  /// Later writes are stamped above `known_clock`.
  virtual Status lead(const LineageId& id, HlcStamp known_clock) = 0;
  virtual Status follow() = 0;
  virtual Result<CommitLog::Applied> apply(uint64_t max_bytes) = 0;
  virtual Status truncate(uint64_t offset) = 0;

  /// Of the records that readers see now. Two sound members have the same one at the same offset.
  virtual Fingerprint fingerprint() = 0;
  /// Whether the fingerprint covers dead rows, as it does at a site. Otherwise each member drops them when it likes.
  virtual bool keeps_dead_rows() const = 0;
  /// The fingerprint of the present records has been found to be the primary's. Any thread, while no job changes them.
  virtual void note_equal_rows() {}

  /// On a follower whose log leaves that of the primary with this history at `common`. nullopt: they share no
  /// lineage. Returns null if no client can rely on the tail. Otherwise the store may show the tail to its readers
  /// from here on. Errors are the engine's.
  virtual Result<std::unique_ptr<Tail>> open_tail(const History& primary,
                                                  std::optional<uint64_t> common) = 0;
  /// On the leader: stores what it lacks of a follower's batch for the operator, and syncs that. The same batch may
  /// come again. kCorruption: the bytes are no batch. kUnavailable: there is no room now.
  virtual Status set_aside(std::string_view batch) = 0;
};

}  // namespace syntropy::shipping

// SnapshotMember: one member of a shard for tests, with a real log, keyspace and trees, on a MemoryDisk or in
// files. The test plays the replication: it carries the log and the messages of a snapshot.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/cluster/snapshot/store_snapshots.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/store_mender.h"
#include "storage/base/random.h"
#include "storage/engine/rocks/rocks_options.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {

class SnapshotMember {
 public:
  /// An empty follower. Two members of a test need different seeds.
  explicit SnapshotMember(uint64_t seed);
  /// The same on RocksDB. It has no disk(), and doesn't lose its power.
  SnapshotMember(uint64_t seed, RocksOptions files);
  ~SnapshotMember() { close(); }

  MemoryDisk& disk() { return *disk_; }
  Engine& engine() { return disk_ ? disk_->engine() : *rocks_; }
  MemberKeyspace& member() { return *member_; }
  CommitLog& log() { return member_->log(); }
  Keyspace& keyspace() { return *keyspace_; }
  RowTrees& trees() { return *trees_; }
  StoreSnapshots& snapshots() { return *snapshots_; }
  ManualClock& clock() { return clock_; }

  void lead();
  void follow();
  /// On the leader: from here on the store keeps tombstones, as a site does.
  void keep_tombstones();
  /// Loses its power, and starts as a follower whose trees are stale.
  void lose_power();

  // On the leader. All that these write is synced and committed.
  void write(const std::function<void(Tick&)>& body);
  void put(const std::string& key, const std::string& value, uint64_t lifetime_ms = 0);
  /// Lets the time pass, and drains what has expired.
  void advance_ms(uint64_t ms);
  /// Strings whose keys end in the numbers from `first` on, before `end`.
  void put_many(int first, int end, const std::string& value);
  /// Commands of all types on few keys, with expiry, flushes, sweeps and compactions between them.
  void write_randomly(int commands);

  /// Lets a compaction drop all dead rows.
  void compact();
  /// Writes all that is committed to the tables. A follower can do so only up to the leader's last segment.
  void write_back();
  /// Replays the leader's log to its end.
  void replay(SnapshotMember& leader);

  /// Its rows and other records, without those that are dead.
  Pairs living_records();
  /// The records are consistent with each other, and the trees are their sums.
  void expect_sound();

 private:
  void open();
  void close();
  void commit_all();
  void run_random_command(Tick& tick);
  void change_collection(Tick& tick, uint16_t db, const std::string& key, RowKind kind);

  SeededRandom random_;
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kImmediate};
  std::optional<MemoryDisk> disk_;
  std::unique_ptr<Engine> rocks_;  // in the place of disk_
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  std::unique_ptr<MemberKeyspace> member_;
  std::unique_ptr<StoreSnapshots> snapshots_;
};

/// For a mender whose shard has one other member. `peer` must outlive the result.
StoreMender::Peers only_peer(SnapshotMember& peer);

/// What is done to a snapshot on its way.
struct SnapshotLink {
  uint64_t max_steps = UINT64_MAX;  // after which the link breaks
  /// Gets the request and its reply, and may change the reply.
  std::function<void(const std::string& request, std::string* reply)> tamper = {};
};

struct SnapshotOutcome {
  Status status;
  bool is_done = false;
  bool has_swept = false;
  uint64_t steps = 0;
  uint64_t records = 0;
  uint64_t reply_bytes = 0;
  size_t max_reply_bytes = 0;
  size_t max_outstanding = 0;
};

SnapshotOutcome run_installer(SnapshotSource& source, SnapshotInstaller& installer,
                              const SnapshotLink& link = {});
/// Freezes the primary, and installs that at the follower.
SnapshotOutcome install_snapshot(SnapshotMember& primary, SnapshotMember& follower,
                                 const SnapshotLink& link = {});
/// The follower replays the rest of the log. It then has the primary's records and trees, and is sound.
void expect_same_store(SnapshotMember& primary, SnapshotMember& follower);

}  // namespace syntropy::testing

// SimNode: a whole node in virtual time: the ClusterNode, replication and storage code of the
// server, with its log and write-back, on a disk in memory.
// It can lose its process or its power, stand still, wait for a slow or hung disk, and come back
// with its disk, with an older copy of it, with what was salvaged of it, or with an empty one.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "server/cluster/cluster_node.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/base/random.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/simulation/faulty_transport.h"
#include "tests/simulation/process.h"
#include "tests/simulation/sim_settings_keeper.h"
#include "tests/simulation/virtual_work.h"
#include "tests/support/memory_disk.h"
#include "tests/support/memory_dns.h"

namespace syntropy::testing {

/// The same for all nodes of a run.
struct SimSettings {
  TimeMs node_timeout = 1000;
  TimeMs replication_timeout_ms = 0;  // repl-timeout; 0: four node timeouts
  SyncPolicy sync = SyncPolicy::kEverySecond;
  uint64_t backlog_bytes = 16 * 1024;  // of a member's log on disk, and of a site's log of rows
  size_t min_patch_saving = SiteLogOptions().min_patch_saving;
  PartLimits part_limits;
  size_t row_cache_bytes = size_t{64} << 10;
  TimeMs spool_step_ms = 0;    // between two steps of the SpoolApplier; 0: there are none
  bool jobs_take_spool_steps = false;  // a job of StoreWork that applies a spool takes as long
  bool syncs_lie = false;      // MemoryDisk::let_syncs_lie()
  bool replicas_purge_early = false;  // they drop each row that has an expiry
  bool is_site = false;        // KeyspaceOptions::is_site
  bool no_linger = false;      // slots that were given up have no owner at once
  bool is_standalone = false;  // there is no cluster, so no function that needs one may be called
  MemoryDns* dns = nullptr;    // the nodes announce names; null: addresses. It outlives them
  MessageTrouble messages;
  FormationOptions formation;
  std::map<size_t, PlaceFact> places;  // by node; the others have the defaults

  /// The names, or else the first addresses, of the first `seeds` nodes become the seeds.
  void declare(const DeclaredShape& shape, size_t seeds);
};

class SimNode {
 public:
  static constexpr uint16_t kPort = 7000;
  static constexpr uint16_t kBusPort = 17000;
  static constexpr TimeMs kWriteAcksTimeoutMs = 800;

  struct Watch {
    std::function<void(SimNode&, const NodeId& to, uint8_t type, std::string_view payload)> sent;
    std::function<void(std::string)> violation;
    /// It goes on after a halt, and has done nothing yet.
    std::function<void(SimNode&)> goes_on;
  };

  /// What else runs in the node's process.
  class Tenant {
   public:
    virtual ~Tenant() = default;
    /// The store is open, and the cluster has started.
    virtual void begin_life() = 0;
    /// The cluster has stopped.
    virtual void end_life() = 0;
    virtual Result<std::vector<std::string>> receive_sites(const NodeId& from, std::string_view message) = 0;
  };

  /// What serves clients in the node's process.
  class Frontend {
   public:
    virtual ~Frontend() = default;
    virtual RelayLinks::Events relay_events() = 0;
    /// The process is about to end in good order. It answers its clients, and closes their connections.
    virtual void begin_stop() = 0;
    /// The store is open, and the cluster has started.
    virtual void begin_life() = 0;
    /// The cluster is gone, and the store is still open.
    virtual void end_life() = 0;
  };

  /// All outlive the node.
  SimNode(size_t index, MemoryNetwork& network, const SimSettings& settings, uint64_t seed,
          const Watch& watch);
  ~SimNode();

  /// Before the first start(). The tenant kills the node before it goes.
  void set_tenant(Tenant* tenant) { tenant_ = tenant; }
  /// Before the first start(). The frontend kills the node before it goes.
  void set_frontend(Frontend* frontend) { frontend_ = frontend; }
  /// Before the first start(). `amend` changes the options that each start and configure() have made.
  void set_amendment(std::function<void(ClusterNodeOptions*)> amend) { amend_ = std::move(amend); }
  /// Null: it has none.
  Frontend* frontend() { return frontend_; }

  size_t index() const { return index_; }
  const std::string& host() const { return host_; }
  /// What the other nodes are told: its host name if there is DNS, or else host().
  std::string announced_host() const;
  std::string name() const { return "node " + std::to_string(index_); }

  PlaceFact place() const;
  bool is_witness() const { return place().is_witness; }

  bool up() const { return process_ != nullptr; }
  TimeMs began() const { return began_; }  // its present life
  bool running() const { return up() && !process_->stopped(); }
  void start();
  /// While down: opens its store as a standalone one, writes one tick, and makes that durable.
  void live_standalone(const std::function<void(Tick&)>& write);
  /// Takes up changed settings, as after CONFIG SET.
  void configure();
  /// While down: comes back with another address.
  void change_address();
  bool has_moved() const { return addresses_ > 1; }
  void swap_address(SimNode& other) { host_.swap(other.host_); }
  /// The end of the process: what was written stays.
  void kill();
  /// The loss of power: what was not synced is gone. The network must be cut off by the caller.
  void lose_power();
  /// Its process, or its machine.
  void stop();
  void resume();

  /// Each sync takes so much longer, also in later lives. If the cluster's loop waits for a sync, the
  /// whole process stands still that long.
  void set_sync_delay(TimeMs delay_ms);
  TimeMs sync_delay_ms() const { return sync_delay_ms_; }
  /// Until the next call. If the cluster's loop makes a call that hangs, the whole process stands still.
  void hang_disk(DiskHang hang);
  DiskHang disk_hang() const { return disk_hang_; }
  /// A thread that writes would not come back, so no write may begin.
  bool is_frozen() const { return disk_hang_ == DiskHang::kWrites; }
  /// Whether the volume is down to its reserve, as DiskReserve::is_full() would say.
  void set_at_reserve(bool is_at_reserve) { is_at_reserve_ = is_at_reserve; }
  bool is_at_reserve() const { return is_at_reserve_; }
  /// False: a start would hang or fail.
  bool can_start() { return disk_hang_ == DiskHang::kNone && !disk_->log().is_full(); }

  /// The disk as it is now, with its log. It is not running, and can only be read or given to replace_disk().
  std::unique_ptr<MemoryDisk> copy_disk() { return disk_->copy(nullptr); }
  /// While down: with that disk from now on.
  void replace_disk(std::unique_ptr<MemoryDisk> disk) { disk_ = disk->copy(&filter_); }
  /// While down: nothing is left but who the node is.
  void empty_disk();
  /// While down: nothing is left, so it comes back as another node.
  void new_disk();
  /// While down: a file is lost that held the rows of these slots, and the store is salvaged. What
  /// `older` (null: nothing) has of them comes back, and of the node's own records if `own_too`.
  void lose_rows(uint16_t first_slot, uint16_t last_slot, MemoryDisk* older, bool own_too);
  /// While down: `syntropy salvage`, which keeps every commit that can be read.
  void salvage();

  /// Whether clients that write are served now; if so, by the authority of generation().
  bool serves(uint16_t slot) const;
  bool may_serve() const { return cluster_->gate().may_serve(clock_.lease_ms(), clock_.wall_ms()); }
  bool has_lease() const { return cluster_->gate().has_lease(clock_.lease_ms(), clock_.wall_ms()); }
  uint64_t generation() const { return cluster_->gate().routing()->generation; }
  /// Executes `write` in a tick of its own, by the authority of that generation.
  Status write(uint64_t generation, const std::function<void(Tick&)>& write);

  MemoryDisk& disk() { return *disk_; }
  /// While the node is down it is read-only. Every start and end replaces it.
  Engine& engine() { return disk_->engine(); }
  Keyspace& keyspace() { return *keyspace_; }
  RowTrees& trees() { return *trees_; }
  /// While the node is down, it shows all of the log on disk.
  CommitLog& log() { return *engine().log(); }
  uint64_t log_end() { return log().state().end; }
  /// Where the last commit with changes ends. The first commit of a segment may follow it.
  uint64_t last_write_end();
  /// Whether the store of this running node takes writes.
  bool is_writer() { return keyspace_->writer_role().is_writer(); }
  /// Whether it has a part of a snapshot.
  bool is_installing() { return log().state().is_installing; }
  /// Whether both have the same log, and their readers see all of it.
  bool is_level_with(SimNode& primary);
  /// The latest date at which it has made a commit of its own since that moment of the network's time. 0: it has
  /// made none.
  uint64_t written_date_since(TimeMs moment) const;
  /// Whether its next timer removes dead parts.
  bool has_parts_to_sweep() const { return sweeper_->has_work(); }
  /// Whether a compaction or a write-back has dropped a dead row while this node was a follower.
  bool has_purged_as_follower() const { return filter_.has_dropped_as_follower; }
  ClusterNode& cluster() { return *cluster_; }
  const ClusterNode& cluster() const { return *cluster_; }
  Membership& membership() { return cluster_->membership(); }
  /// Of a member of a replica set.
  SimSettingsKeeper& shared_settings() { return *shared_settings_; }
  Process& process() { return *process_; }
  VirtualWork& work() { return *work_; }
  SimClock& clock() { return clock_; }
  /// The time by which it judges the others.
  TimeMs now() const { return clock_.transport_ms(); }
  const NodeId& id() const { return id_; }
  /// After a reset of its cluster. Returns whether it has a new id.
  bool renew_id() { return std::exchange(id_, membership().self()) != membership().self(); }
  WriterId writer() const { return keyspace_->stats().writer_id; }
  bool clients_wait() const;
  /// Whether it is down, or has settled as a member of its shard's config.
  bool is_member() const;
  /// Not cut off, as far as it knows.
  bool with_majority() const;
  /// What the store of this running node holds of it.
  std::vector<SetAsideEntry> set_aside();
  /// The keys of all rows of set_aside().
  std::set<std::string> keys_set_aside();
  /// How far the log of that shard has come for the witness that this node is, or that it hosts.
  LogMark witnessed(const NodeId& shard);

 private:
  /// The node's PurgePolicy, and SimSettings::replicas_purge_early.
  struct Filter final : PurgeFilter {
    explicit Filter(const SimNode& owner) : node(owner) {}
    bool may_drop(std::string_view key, std::string_view value) const override;

    const SimNode& node;
    mutable bool has_dropped_as_follower = false;
  };

  shipping::Options shipping_options();
  ClusterNodeOptions cluster_options();
  Status start_cluster(const StateStore::Stored& identity);
  /// Ends the engine if it runs, and starts it in that role.
  Status open_engine(bool as_member);
  Status open_keyspace();
  void on_disk_call(MemorySegments::Call call);
  Status open_for_salvage();
  void finish_salvage(Status done);
  void share_settings();
  void change_setting();
  void expire();
  void sweep_parts();
  void settle_purge();
  void compact();
  void note_own_commit();
  void apply_spools();
  void end();

  const size_t index_;
  std::string host_;
  int addresses_ = 1;  // that it has had
  MemoryNetwork& network_;
  const SimSettings& settings_;
  SeededRandom random_;
  const Watch& watch_;
  Tenant* tenant_ = nullptr;
  Frontend* frontend_ = nullptr;
  std::function<void(ClusterNodeOptions*)> amend_;
  SimClock clock_;
  std::unique_ptr<PurgePolicy> purge_;  // each life has a new one
  Filter filter_{*this};
  SeededRandom disk_random_;  // so that the disk moves no other draw
  std::unique_ptr<MemoryDisk> disk_;
  SettingTable stored_settings_;
  TimeMs sync_delay_ms_ = 0;
  DiskHang disk_hang_ = DiskHang::kNone;
  bool is_at_reserve_ = false;
  NodeId id_;
  TimeMs began_ = 0;
  TimeMs clients_wait_until_ = 0;
  std::map<TimeMs, uint64_t> written_dates_;  // by the network's time; the dates descend

  // One life.
  std::unique_ptr<Process> process_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<RowTrees> trees_;
  std::unique_ptr<MemberKeyspace> member_;  // null: the node is standalone
  std::unique_ptr<PartSweeper> sweeper_;
  std::unique_ptr<FaultyTransport> transport_;
  std::unique_ptr<VirtualWork> work_;
  std::unique_ptr<SimSettingsKeeper> shared_settings_;
  std::unique_ptr<ClusterNode> cluster_;
};

}  // namespace syntropy::testing

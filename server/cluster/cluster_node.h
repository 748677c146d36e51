// ClusterNode: the Cluster (server/cluster/cluster.h) of a node: membership, replication and the
// bus, wired together.
//
//                    messages, alarms                     streams
//   Transport ----------------------> Membership             |
//        ^                               | MembershipReady   v
//        |      stored, then sent        v          shipping::Driver ---> the log
//        +------------------------- obey() -----------> lead(), follow()
//                                        |
//                                        +--> ClusterGate: Routing, serve_until
//                                        +--> QuorumWatch: do enough members follow
//                                        +--> WriteFence: no write by an outdated Routing
//                                        +--> DuplicateNodeCheck: one process per node
//                                        +--> SlotMover: slots that come and go
//                                        +--> Seeding, Succession, WritePause, DiskWatch, RelayLinks (sets/)
//                                        +--> SettingsDriver: users and options
//                                        +--> WitnessMarks: of the witnesses for other shards
//
// Invariants
//   1. Nothing leaves before what membership had to remember is durable. While that can't be
//      stored, nothing leaves at all.
//   2. A primary's Routing has a Quorum that admits nothing until the log is this node's to write. A
//      Routing that names another primary is published before the log stops.
//   3. A member of a replica set serves no data, and passes no client on, until its settings are current.
//
// Thread safety: as Cluster says; open(), start() and stop() by the thread that owns the node.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "membership/membership.h"
#include "rpc/meet_log.h"
#include "rpc/publication.h"
#include "rpc/transport.h"
#include "server/cluster/broadcasts.h"
#include "server/cluster/clock_watch.h"
#include "server/cluster/cluster.h"
#include "server/cluster/duplicate_node_check.h"
#include "server/cluster/health_log.h"
#include "server/cluster/known_hosts.h"
#include "server/cluster/moves/slot_mover.h"
#include "server/cluster/quorum_watch.h"
#include "server/cluster/replication/set_aside_watch.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/witness_marks.h"
#include "server/cluster/sets/disk_watch.h"
#include "server/cluster/sets/relay_links.h"
#include "server/cluster/sets/seeding.h"
#include "server/cluster/sets/write_pause.h"
#include "server/cluster/settings/settings_driver.h"
#include "server/cluster/shard_peers.h"
#include "server/cluster/shipping/driver.h"
#include "server/cluster/shipping/keyspace_store.h"
#include "server/cluster/snapshot/store_snapshots.h"
#include "server/cluster/standing.h"
#include "server/cluster/state_store.h"
#include "server/cluster/write_fence.h"
#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

struct ClusterNodeOptions {
  MembershipOptions membership;
  shipping::Options replication;
  SlotMover::Options mover;
  TimeMs write_acks_timeout_ms = 10'000;  // cluster-write-acks-timeout
  /// What others are told. An empty host: what they see.
  AddressFact address;
  /// OwnAddress::doubt.
  std::vector<std::string> listening;
  /// Makes the writes of clients wait for so long, and ends that (manual failover).
  std::function<void(TimeMs)> pause_clients;
  std::function<void()> resume_clients;
  BroadcastListeners listeners;
  /// Called after clients have been told of another Routing.
  std::function<void(const Membership&, const Routing&)> rerouted;
  FormationOptions formation;
  bool prefers_hostnames = false;  // cluster-preferred-endpoint-type
  RelayLinks::Events relay;        // only at the start
  SharedSettings* settings = nullptr;  // only at the start; it outlives the node

  /// `replication`, fitted to the node timeout. A shard that needs a replica's snapshot for its majority
  /// takes no writes while that snapshot waits, and a failover has only a few node timeouts.
  shipping::Options fitted_replication() const {
    shipping::Options fitted = replication;
    fitted.snapshot_commit_timeout_ms =
        std::min(fitted.snapshot_commit_timeout_ms, (membership.detector.node_timeout + 1) / 2);
    return fitted;
  }
};

class ClusterNode final : public Cluster, private TransportHandler {
 public:
  /// What it is made of; all outlive it, and no job of `work` may be left when it goes.
  struct Parts {
    Transport& transport;
    Keyspace& keyspace;
    MemberKeyspace& member;  // it runs `keyspace`, and was opened after `trees`
    RowTrees& trees;
    StoreWork& work;
    Clock& clock;
    Random& random;
  };

  /// What the store says this node is; for a store that has never been part of a cluster, a new
  /// node. The transport must be made for this id.
  static Result<StateStore::Stored> identity(Engine& engine, Random& random);

  /// `stored` as identity() gave it. The engine has a log, which is a follower, or alone and about to found a shard.
  ClusterNode(const Parts& parts, const ClusterNodeOptions& options,
              const StateStore::Stored& stored);
  ~ClusterNode() override;

  /// Begins: stores the state, starts the transport (which listens already).
  Status start();
  /// Stops the transport. Nothing is answered any more; who waits is told so.
  void stop();
  /// Any thread.
  void set_options(const ClusterNodeOptions& options);

  // Cluster
  void post(std::function<void()> job) override;
  void await(const Copies& copies, uint64_t timeout_ms,
             std::function<void(const Status&)> done) override;
  const SlotOffsets& slot_offsets() const override { return keyspace_.writer_role().slot_offsets(); }
  void wait(uint64_t replicas, uint64_t timeout_ms, std::function<void(uint64_t)> done) override;
  Readability readability() const override;
  void await_read(std::function<void(Readability)> done) override;
  void replace_damaged_store() override;
  void await_shard_synced(uint64_t timeout_ms, std::function<void(const Status&)> done) override;
  void tell_sites(std::string message, std::optional<uint64_t> turn) override;
  uint64_t good_replicas(uint64_t max_lag_ms) const override;
  ReplicationStatus replication() const override;
  bool publish(std::string channel, std::string message, bool to_shard) override;
  /// On the loop. Call obey_membership() after a change.
  SettingsDriver& settings() { return settings_; }
  std::vector<LinkInfo> links() const override { return transport_.links(); }
  TransportStats traffic() const override { return transport_.stats(); }
  std::vector<FormationProblem> seed_problems() const override { return seeding_.problems(); }
  RelayLinks* relay_links() override { return &relay_; }
  void resolve(const std::string& host, Resolver::Done done) override {
    hosts_.resolve(host, std::move(done));
    post([this] { rearm(); });
  }
  std::shared_ptr<const ShardStanding> standing() const override { return standing_.standing(); }
  Status hand_over(const HandOverRequest& request) override {
    return succession_.begin(*membership_, replication_.progress(), request);
  }
  bool abort_hand_over() override { return succession_.abort(*membership_); }
  Membership& membership() override { return *membership_; }
  SlotMover& mover() override { return mover_; }
  void obey_membership() override;
  Status commit_membership() override;
  TimeMs now() const override { return transport_.now(); }
  Status reset(bool hard) override;
  Status store() override;

  /// For tests: the log is what the role demands.
  bool settled() const { return replication_.settled(); }
  const WitnessMarks& witness_marks() const { return witness_marks_; }

 private:
  // TransportHandler
  Status on_message(const Remote& from, uint8_t type, std::string_view payload) override;
  Status take_message(const Remote& from, uint8_t type, std::string_view payload);
  void on_unreachable(const Peer& peer, Unreachable kind, const Status& why) override;
  void on_twin(const PeerAddress& address, bool later) override;
  void on_stranger(const PeerAddress& address, const Status& why) override;
  void on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) override;
  Status on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) override;
  void on_stream_writable(StreamId stream) override;
  void on_stream_closed(StreamId stream, const Status& why) override;
  void on_alarm(TimeMs now) override;

  CommitLog& log() const { return store_.log(); }
  /// Of the last lead(). 0: this node has another role, or none.
  Term lineage_term() const;
  /// A hosted witness is found at its host.
  Peer locate(const NodeId& node) const;
  Status take_witness_message(const NodeId& from, uint8_t type, std::string_view payload);
  bool is_witness() const { return options_.membership.place.is_witness; }
  Status load_witness_marks();
  /// As WitnessMarks::Events::promise.
  std::optional<Promise> promise_as_witness(const NodeId& shard) const;
  OwnReplication own_replication() const;
  void refresh(TimeMs at);
  void report_progress();
  void obey(const MembershipReady& ready, TimeMs at);
  bool obey_group(TimeMs at);
  void lead_if_due();
  void wake_mover();
  void change_role(const NodeId& primary);
  void follow(const NodeId& primary);
  void empty_store();
  void forget_log(StateStore::Keep keep);
  void on_settled();
  void pause_writes(TimeMs until, TimeMs at);
  void hold_slots(const SlotRanges& slots, std::function<void(const Status&)> held);
  void fence_held_slots();
  void release_slots();
  void await_shard(TimeMs most_ms, std::function<void(const Status&)> done);
  bool persist_for_move();
  void secure(std::function<void(const Status&)> done);
  void await_commit(std::function<void(const Status&)> done);
  void publish();
  void publish_lease(TimeMs at);
  LeaseEnd lease_end(TimeMs until) const;
  void rearm();
  TimeMs node_timeout_ms() const { return options_.membership.detector.node_timeout; }

  Transport& transport_;
  Keyspace& keyspace_;
  StoreWork& work_;
  Clock& clock_;
  Random& random_;
  ClusterNodeOptions options_;
  StateStore states_;
  std::unique_ptr<Membership> membership_;
  shipping::KeyspaceStore store_;
  StoreSnapshots snapshots_;
  shipping::Driver replication_;
  WitnessMarks witness_marks_;
  SlotMover mover_;
  WritePause pause_;
  WriteFence fence_;
  QuorumWatch quorum_;
  StandingWatch standing_;
  Seeding seeding_{transport_, keyspace_, random_};
  Succession succession_{transport_};
  DiskWatch disk_watch_{replication_, succession_};
  RelayLinks relay_{transport_, options_.relay, [this] { obey_membership(); }};
  SettingsDriver settings_{transport_, options_.settings};
  SetAsideWatch set_aside_{keyspace_, work_};
  KnownHosts hosts_{transport_, keyspace_.engine(), work_, "cluster/hosts"};
  DuplicateNodeCheck duplicates_{transport_, options_.address.host, options_.listening};

  StateStore::Keep joining_;          // until the log has changed its role
  NodeId shard_;                      // when the role changed last
  MembershipReady ready_;
  bool started_ = false;
  bool unstored_ = false;  // what membership wanted stored isn't
  TimeMs store_retry_at_ = 0;
  bool routing_due_ = true;
  bool has_settled_slots_ = true;  // when membership was obeyed last
  HealthLog health_log_;
  ClockWatch clock_watch_;
  bool has_copy_ = false;  // Routing::has_copy
  std::optional<TimeMs> stranger_logged_at_;
  MeetLog meet_log_;
};

}  // namespace syntropy

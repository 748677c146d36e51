// Membership: one node's view of the cluster, and its part in it. Gossip, failure detection, slot
// ownership and election, wired together.
//
// How the owner drives it: step() with each message, tick() at next_deadline(), and take_ready()
// after each of these and after every command. What is ready is obeyed in the order of its fields:
// first the state is stored, then messages leave. A node that cannot store sends nothing.
//
//            step, tick, commands                      take_ready
//     owner ----------------------> Membership ------------------------> owner
//                                   |  Gossip           entries of all members
//                                   |  FailureDetector  who is FAIL, may we serve
//                                   |  Ownership        epochs, claims, slot map
//                                   |  Election         votes, manual failover
//                                   |  ShardDriver      the shard's members, term and slots
//
// Smaller parts keep the rest of its state:
//   Joining           how long it listens after a start, before it tells anything
//   LostData          what it does if its disk is empty or older than what it had told
//   LeaseDoubt        whether the others withhold its leases
//   ForgottenMembers  which nodes CLUSTER FORGET has removed
//   MemberAddresses   its own address, and the members that aren't at theirs
//   MemberRoster      the members as the detector reads them
//   OwnRecord         the entries that it publishes
//   PendingMeets      the nodes that it tries to meet
//   ShardProgress     the offsets and clocks within its shard
//
// Invariants
//   1. Nothing that a restart must remember is told before it is stored.
//   2. The same calls with the same seed give the same outputs.
//
// Thread safety: belongs to one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/base/machine_fact.h"
#include "membership/detector/failure_detector.h"
#include "membership/election/election.h"
#include "membership/forgotten_members.h"
#include "membership/gossip/gossip.h"
#include "membership/joining.h"
#include "membership/lease_doubt.h"
#include "membership/lost_claims.h"
#include "membership/lost_data.h"
#include "membership/member_addresses.h"
#include "membership/member_roster.h"
#include "membership/membership_ready.h"
#include "membership/membership_state.h"
#include "membership/message.h"
#include "membership/own_record.h"
#include "membership/pending_meets.h"
#include "membership/shard_driver.h"
#include "membership/slots/ownership.h"

namespace syntropy {

struct MembershipOptions {
  GossipOptions gossip;
  DetectorConfig detector;            // its node_timeout is cluster-node-timeout
  ElectionOptions election;           // node_timeout_ms is taken from `detector`
  bool require_full_coverage = false;  // cluster-require-full-coverage
  TimeMs linger_ms = 2000;            // a slot that was given up, until its next owner is heard of
  bool allow_replica_migration = true;  // cluster-allow-replica-migration
  PlaceFact place;  // but for its seed
  std::optional<MachineFact> machine = {};  // only at the start; unset: the node is on no machine
  std::string software;                 // version of the program
};

/// One member as this view knows it. What it hasn't told has its default value.
struct MemberView {
  NodeId id;
  AddressFact address;
  RoleFact role;
  SlotsFact claim;
  ReplicationFact replication;
  PlaceFact place;
  SoftwareFact software;
  Liveness liveness = Liveness::kAlive;
  bool contact = false;    // introduced, and has told nothing yet (Redis: handshake)
  bool displaced = false;  // another node is at its address
};

/// Whether and why not this node may serve slots.
enum class ClusterHealth : uint8_t {
  kOk,
  kUncovered,  // a slot has no owner or its owner is FAIL, and full coverage is required
  kCutOff,     // this node isn't with the majority, or may have been declared dead
};

class Membership final : private ElectionView {
 public:
  /// A node that has been one before (`state` is what was stored) or is new (the id and the store
  /// are set, the rest is empty). `random` outlives this.
  Membership(const MembershipOptions& options, const MembershipState& state, Random& random,
             TimeMs now);
  /// For simulations: in the midst of its life, knowing `view` (this node's record is in it) and
  /// `map` (of all their claims), which many nodes share until they change, as they do `cache`. No
  /// member has been forgotten.
  Membership(const MembershipOptions& options, const MembershipState& state, const MemberList& view,
             SlotMap map, Random& random, TimeMs now, std::shared_ptr<RosterCache> cache = nullptr);
  /// For simulations: parts of the view that equal those of the argument use its memory from now
  /// on. Returns whether the maps are equal.
  bool share_memory(const SlotMap& map) { return ownership_.share_memory(map); }
  void share_memory(const MemberList& view);
  ~Membership() override;
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // --- what happens ------------------------------------------------------------------------------

  /// `from` is the authenticated sender; `from_host` its address as seen here (for Meet).
  void step(const NodeId& from, const Message& message, std::string_view from_host, TimeMs now);
  void tick(TimeMs now);
  /// When tick() must be called at the latest.
  TimeMs next_deadline() const;
  /// Clears `into` and swaps it with what is ready, so that its capacity is used again.
  void take_ready(MembershipReady& into);

  /// This node stood still for `span`, up to a day, and `now` doesn't show it (FailureDetector).
  void lose_time(TimeMs span, TimeMs now);
  /// The owner calls this before tick() while it sends nothing. Such a node can't ask who has taken
  /// the slots that were given up, so they linger until it can.
  void note_mute(TimeMs now) { ownership_.prolong_lingering(now + options_.linger_ms); }
  /// The node's host refuses connections to it.
  void unreachable(const NodeId& node, TimeMs now);
  /// Another node answers at its address.
  void displaced(const NodeId& node, TimeMs now);
  /// The wall clock, for stamps of joining and forgetting. Told once in a while.
  void set_wall_ms(uint64_t wall_ms) { wall_ms_ = wall_ms; }
  void set_options(const MembershipOptions& options, TimeMs now);

  // --- what this node tells ----------------------------------------------------------------------

  /// An empty host: the one that it had, or else the one by which the others speak to it.
  void set_address(const AddressFact& address, TimeMs now);
  /// The host alone.
  void set_host(const std::string& host, TimeMs now);
  /// PlaceFact::seed.
  void set_seed(uint64_t seed, TimeMs now);
  /// Whether this node's disk is down to its reserve. It has no effect while the node is_listening().
  void set_disk_full(bool is_full, TimeMs now);
  /// Of a front or a node of a machine, which stays what it is. That a front has founded its cluster,
  /// and which machines it removes, outlasts a restart.
  void set_machine(const MachineFact& fact, TimeMs now);
  /// This node's own copy; whether a primary's is complete is known here.
  void set_replication(const OwnReplication& replication, TimeMs now);
  /// Whether this primary leaves its place to a replica because its disk is unfit, or it gets no
  /// lease. It is then hollow (lost_data.h), so the replicas elect one of them. That needs no write to
  /// this node's disk.
  void set_unfit(bool is_unfit, TimeMs now);
  /// The node takes part in its shard's group from the first call on. Returns false if nothing has
  /// become ready.
  bool set_progress(LogProgress progress, TimeMs now);
  /// HostedWitnesses::set_mark().
  void set_witness_mark(const NodeId& shard, const LogMark& mark) { shard_.hosted().set_mark(shard, mark); }

  // --- commands (errors: kInvalidArgument, kNotFound, kAlreadyExists, kUnavailable) --------------

  /// `port`: for clients, if it is known. Operators are told whom this node is trying to meet.
  Status meet(std::string host, uint16_t bus_port, TimeMs now, uint16_t port = 0);
  /// The whole cluster forgets it. kNotFound: unknown; kInvalidArgument: this node, its primary, or
  /// one that isn't FAIL and owns slots. If it comes to be such a node meanwhile, it joins anew.
  Status forget(const NodeId& node, TimeMs now);
  Status add_slots(const SlotRanges& slots, TimeMs now);
  /// Any other change of the shard's slots. Returns what `change` returns.
  Status change_slots(const std::function<Status(SlotCustodian&)>& change, TimeMs now);
  /// Ownership's slots on the move. kUnavailable: they aren't this node's, something is given
  /// already, or the shard is unknown.
  Status give_slots(const SlotRanges& slots, const NodeId& shard, TimeMs now);
  /// kUnavailable: this node is no primary that may serve, or in its view they are another's than
  /// `giver`'s, or it gives slots away itself. `epoch`: of the giver's claim; 0: not told.
  Status take_slots(const SlotRanges& slots, const NodeId& giver, uint64_t epoch, TimeMs now);
  /// Rows of the slots are about to come from `giver`. kUnavailable: the shard can't store that now.
  Status expect_slots(const SlotRanges& slots, const NodeId& giver, TimeMs now);
  Status set_config_epoch(uint64_t epoch, TimeMs now);
  /// Nothing: it is the highest already. kUnavailable: slots are on their way from here.
  Result<std::optional<uint64_t>> bump_epoch(TimeMs now);
  /// Become a replica of `primary`; this node must own no slots.
  Status replicate(const NodeId& primary, TimeMs now);
  /// kIoError: the mode is kDefault, and the last sync here took half a node timeout or more.
  Status fail_over(FailoverMode mode, TimeMs now);
  /// Makes this node the primary of a shard that has lost its majority, and forgets `lost`
  /// (ShardGroup::recover()). kInvalidArgument: this node is a witness, or leads a majority, or still
  /// hears one of `lost`.
  Status recover(const std::vector<NodeId>& lost, TimeMs now);
  /// Gives up the manual failover of this replica, if one is under way.
  void cancel_failover(TimeMs now);
  /// Election::writes_paused.
  void writes_paused(const LineageId& lineage, uint64_t offset, TimeMs now);
  /// CLUSTER RESET: the state for a new Membership that takes this one's place. Without members
  /// and slots, a primary; hard: with a new id, and no epochs.
  MembershipState after_reset(bool hard) const;

  // --- questions ---------------------------------------------------------------------------------

  /// What has to be stored now.
  MembershipState state() const;
  const NodeId& self() const { return self_; }
  const MemberList& members() const { return gossip_.members(); }
  const std::vector<PendingMeet>& pending_meets() const { return meets_.all(); }
  /// Nullopt: unknown.
  std::optional<MemberView> member(const NodeId& id) const;
  Liveness liveness(const NodeId& id) const { return detector_.liveness(id); }
  const SlotMap& slots() const { return ownership_.map(); }
  const OwnershipState& epochs() const { return ownership_.state(); }
  const AddressFact& address() const { return addresses_.own(); }
  /// Whom this node replicates; no node: it is a primary.
  const NodeId& primary() const { return role_.primary; }
  const NodeId& shard() const { return role_.shard; }
  const ShardGroup& group() const { return shard_.group(); }
  const HostedWitnesses& hosted_witnesses() const { return shard_.hosted(); }
  /// Whether this id is that of a hosted witness of the own shard (KnownShard::Node::host).
  bool is_hosted_witness(const NodeId& id) const;
  /// The node that runs the witness among the own shard's members. No node: there is none, or the members
  /// are changing.
  NodeId witness_host() const;
  const ShardProgress& progress() const { return progress_; }
  /// The defaults if the node is unknown.
  PlaceFact place_of(const NodeId& node) const;
  /// Unset: this node is on no machine.
  const std::optional<MachineFact>& machine() const { return own_.machine(); }
  bool is_front() const { return machine() && machine()->front; }
  TimeMs node_timeout_ms() const { return options_.detector.node_timeout; }
  /// What the node has told by set_disk_full(). False if the node is unknown.
  bool is_disk_full(const NodeId& node) const;
  /// Whether this node still listens after its start (joining.h).
  bool is_listening() const { return joining_.listening(); }
  const SlotCustodian& custodian() const { return shard_.custodian(); }
  /// No node: it is unknown, or hasn't told its role.
  NodeId shard_of(const NodeId& node) const;
  /// ShardGroup::promise(). None while the node doesn't know whether its disk is its latest.
  Promise promise() const { return joining_.listening() ? Promise() : shard_.group().promise(); }
  ClusterHealth health(TimeMs now) const;
  /// The moment from which health() is kCutOff unless more is heard (FailureDetector).
  TimeMs serve_until() const { return behind_ || twin_ ? 0 : detector_.serve_until(); }
  /// Whether it has its observers' leases again, and only sits out the wait of FailureDetector::may_serve().
  bool is_about_to_serve(TimeMs now) const { return detector_.is_certain(now) && !detector_.may_serve(now); }
  /// Another process of this node goes first: from now on this one isn't to serve. (What is ready may
  /// be dropped.)
  void yield_to_twin();
  bool yields_to_twin() const { return twin_; }
  /// Whether the cluster was told to forget it, as far as this view goes.
  bool has_forgotten(const NodeId& id) const { return forgotten_.stamp_of(id) != 0; }
  /// Its disk is empty or old, or a part of it was lost.
  bool has_lost_data() const { return lost_data_.active(); }
  /// What set_unfit() has said.
  bool is_unfit() const { return is_unfit_; }
  /// Whether the node is a primary that serves nothing and waits to be replaced, as far as it has told.
  bool is_hollow(const NodeId& node) const;
  /// A stamp that its former rows don't exceed, nor those of its shard if it has lost data. What it
  /// writes must be above. 0: nobody has told it more than its disk knew. Outlives a restart.
  HlcStamp lost_clock() const { return lost_data_.clock(); }
  /// The primary of the shard; no node: none is known.
  NodeId primary_of_shard(const NodeId& shard) const;
  size_t failure_reports(const NodeId& id) const { return detector_.failure_reports(id); }
  /// Equal in views that agree on all members, their entries and who is FAIL.
  uint64_t hash() const;

 private:
  // ElectionView
  NodeId primary_of(const NodeId& node) const override;
  bool failed(const NodeId& node) const override;
  bool is_member(const NodeId& node) const override { return members().find(node) != nullptr; }
  bool doubted() const override { return doubt_.is_doubted(); }
  bool shard_elects() const override { return shard_.group().can_elect_alone(); }
  bool shard_confirms() const override { return has_log_; }
  bool may_be_confirmed() const override { return !has_log_ || shard_.group().may_be_elected(); }
  std::vector<ReplicaView> replicas_of(const NodeId& primary) const override;
  OwnReplication own_replication() const override { return replication_; }
  LineageId lineage_of(const NodeId& primary) const override;
  Preference preference_of(const NodeId& replica) const override;

  bool withholds_lease(const NodeId& id) const;
  Presence presence_of(const NodeId& node) const;
  /// A node that listens may learn of a later past, in which it has promised more.
  bool runs_group() const { return has_log_ && (!joining_.listening() || joining_.is_new()); }
  bool steps_aside() const { return lost_data_.active() || is_unfit_; }
  void tell_role(TimeMs now);
  void tell_slots(TimeMs now);
  void tell_replication(TimeMs now);
  void tell_clock(TimeMs now);
  void tell_place(TimeMs now);
  void tell_progress(TimeMs now);
  ReplicationFact own_replication_fact() const;
  void on_won(const ElectionEvent& event, TimeMs now);
  void on_note(const NodeId& from, const ProgressNote& note, TimeMs now);
  void compare_with_past(const ReplicationFact& told, TimeMs now);
  HlcStamp clock_bound_in_shard() const;
  void become_primary(TimeMs now);
  void become_replica(const NodeId& primary, TimeMs now);
  bool covered() const;
  NodeId owner_in_shard() const;
  void recall();
  void look_for_past(const Entry& entry, TimeMs now);
  void lose_data(TimeMs now);
  void check_lost_data(TimeMs now);
  void raise_lost_clock(HlcStamp stamp, TimeMs now);
  void end_loss(TimeMs now);
  void ask_witness(TimeMs now);
  void introduce(TimeMs now);
  void send_meets(TimeMs now);
  bool needed(const NodeId& node) const;
  void renew_join_stamp(uint64_t forgotten, TimeMs now);

  void pump(TimeMs now);
  void notice_doubt(TimeMs now);
  void notice_stall(TimeMs now);
  void notice_lapse(TimeMs now);
  bool pump_gossip(TimeMs now);
  bool pump_detector(TimeMs now);
  bool pump_ownership(TimeMs now);
  bool pump_shard(TimeMs now);
  bool pump_election(TimeMs now);
  bool pump_group(TimeMs now);
  void pump_hosted(TimeMs now);
  void on_change(const MemberChange& change, TimeMs now);
  void on_own_change(const MemberChange& change, TimeMs now);
  void on_suspects(const MemberRecord& observer, TimeMs now);
  void on_forgotten(const MemberRecord& lister, TimeMs now);
  void on_meet(const NodeId& from, const Meet& meet, std::string_view from_host, TimeMs now);
  void learn_host(const std::string& host, TimeMs now);
  void note_origin(const NodeId& from, std::string_view host, TimeMs now);
  void note_elsewhere(std::string_view value);
  Meet introduction(uint64_t token, bool reply_wanted) const;
  bool takes_from(const NodeId& from, TimeMs now);

  MembershipOptions options_;
  const NodeId self_;
  Random& random_;
  Gossip gossip_;
  Ownership ownership_;
  MemberRoster roster_;
  FailureDetector detector_;
  Election election_;
  RoleFact role_;
  ShardDriver shard_;
  Joining joining_;
  OwnRecord own_;
  LostData lost_data_;
  LostClaims lost_claims_;
  LeaseDoubt doubt_;
  ForgottenMembers forgotten_;
  MemberAddresses addresses_;
  PendingMeets meets_;
  ShardProgress progress_;

  bool role_changed_ = false;  // in this life
  OwnReplication replication_;
  ReplicationFact gossiped_;  // what gossip was given last
  ClockFact clock_bound_;     // for this node's stamps; gossip may have an older one
  uint64_t seed_ = 0;         // PlaceFact::seed
  uint64_t wall_ms_ = 0;
  TimeMs called_at_ = 0;  // of the last step() or tick()
  bool twin_ = false;
  bool is_unfit_ = false;
  bool behind_ = false;         // was cut off, and hasn't been told since what happened meanwhile
  bool election_due_ = false;   // something that ElectionView tells has changed
  bool has_log_ = false;        // set_progress() was called
  MembershipReady ready_;
  GossipReady gossip_ready_;
  FailureDetector::Ready detector_ready_;
};

}  // namespace syntropy

// Routing: what the threads that serve clients know of the cluster. Made by the cluster's thread
// (server/cluster/cluster.h) whenever something of it changed, and then immutable.
//
// Whether this node may serve at all is a matter of milliseconds and not in here: see
// ClusterGate::may_serve().
//
// Thread safety: Routing is immutable; ClusterGate may be used from any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "membership/base/facts.h"
#include "membership/base/node_id.h"
#include "server/cluster/replication/commit_point.h"
#include "storage/base/slot.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

/// Whether enough members of a primary's shard follow it for requests to run. A write whose reply
/// doesn't wait (WriteAcks::kOne) needs the majority too, because it commits by the same rule.
struct Quorum {
  enum class State : uint8_t {
    kMet,
    kAwaited,  // too few follow, for less than cluster-write-acks-timeout: requests wait
    kMissing,  // requests are refused
  };

  Term term = 0;
  State majority = State::kMet;  // Leadership::has_majority
  State all = State::kMet;       // Leadership::has_all
  std::string missing = {};      // the names of the members that don't follow
  State zones = State::kMet;  // `majority`, and a node in another zone follows
  bool majority_has_room = true;  // false: each majority that follows has a replica with a full disk
  bool all_have_room = true;      // no replica among the members has a full disk

  /// Whether the replicas that a write with `acks` needs have room for more data.
  bool has_room_for(WriteAcks acks) const {
    return all_have_room || (acks != WriteAcks::kAll && majority_has_room);
  }
  /// `has_lease`: ClusterGate::has_lease().
  State state_for(WriteAcks acks, bool writes, bool has_lease = true) const {
    if (!has_lease && majority == State::kMet) return State::kAwaited;
    if (!writes) return majority;
    if (acks == WriteAcks::kZones) return zones;
    return acks == WriteAcks::kAll ? all : majority;
  }
};

/// The announced port of the client's own kind, or else `usual`. Unset: the client has not come by TCP.
inline uint16_t port_for(const PlaceFact& place, uint16_t usual, std::optional<bool> uses_tls) {
  if (!uses_tls) return usual;
  const uint16_t port = *uses_tls ? place.announced.tls : place.announced.plain;
  return port != 0 ? port : usual;
}

struct Routing {
  /// How clients reach a node.
  struct Node {
    NodeId id;
    std::string host;
    uint16_t port = 0;
    bool failed = false;
    NodeId primary = {};                       // that it replicates; no node: it is a primary
    std::string hostname = {};  // set only if clients are to be told it in place of `host`
    PlaceFact place = {};
    bool is_complete = true;  // ReplicationFact::complete
    bool is_disk_full = false;  // Membership::is_disk_full()

    /// "host:port" for a client. `uses_tls` as in port_for().
    std::string endpoint(std::optional<bool> uses_tls) const {
      return (hostname.empty() ? host : hostname) + ":" +
             std::to_string(port_for(place, port, uses_tls));
    }
  };

  /// The members of this node's shard, for INFO.
  struct Members {
    /// With this node, and without a hosted witness. While the members change, it counts the former ones.
    /// 0: this node is a replica, or asks for a term.
    size_t count = 0;
    std::string witness = {};  // "host:port" of the node that hosts the shard's witness; empty: none
  };

  static constexpr uint16_t kNobody = UINT16_MAX;

  NodeId self;
  NodeId primary;        // whom this node replicates; no node: it is a primary
  bool covered = false;  // every slot has a living owner, or that isn't required
  std::vector<Node> nodes;
  std::array<uint16_t, kSlotCount> owner{};  // index into nodes; kNobody
  /// This node's own that it has given away: served no longer, and not yet by another.
  SlotRanges given;
  /// This node's own that it is about to give away: writes to them wait, all else is served.
  SlotRanges held;
  /// Grows with what `given` and `held` forbid (Tick::set_routing_generation()).
  uint64_t generation = 0;
  uint64_t serial = 0;  // grows with each Routing
  uint64_t config_epoch = 0;  // of this node; each later owner of one of its slots has a greater one
  Quorum quorum;  // has no meaning on a replica
  Members members;
  /// This is a replica set: one shard has all slots, and each member passes requests on to its primary.
  /// So clients get no redirections, and a request may use several slots.
  bool forwards_requests = false;
  bool has_copy = true;     // this node has all rows of its shard, though perhaps not the newest
  uint64_t relay_link = 0;  // RelayLinks::upstream()

  /// Whether this node is the primary of its replica set, as far as it knows.
  bool leads_set() const { return !primary && owner_of(0) != nullptr && owner_of(0)->id == self; }

  /// Whether this node is the primary of its replica set in that term.
  bool leads_set_in(Term term) const { return quorum.term == term && leads_set(); }

  /// The owner of `slot` in this view; null when it has none.
  const Node* owner_of(uint16_t slot) const {
    return owner[slot] == kNobody ? nullptr : &nodes[owner[slot]];
  }
};

/// When a lease ends, by Clock::lease_ms() and by the date. 0: there is none.
struct LeaseEnd {
  uint64_t lease_ms = 0;
  uint64_t wall_ms = 0;
};

class ClusterGate {
 public:
  /// Never null once the cluster has started. Once per turn of a thread is enough.
  std::shared_ptr<const Routing> routing() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return routing_;
  }
  void publish(std::shared_ptr<const Routing> routing) {
    const std::lock_guard<std::mutex> lock(mutex_);
    serial_.store(routing == nullptr ? 0 : routing->serial);
    routing_ = std::move(routing);
  }
  /// Whether the slot has gone to another node since the Routing with that serial. Its rows are removed
  /// only after that.
  bool has_left(uint16_t slot, uint64_t serial) const {
    if (serial == serial_.load()) return false;
    const std::shared_ptr<const Routing> present = routing();
    const Routing::Node* const owner = present->owner_of(slot);
    return !present->primary && (owner == nullptr || owner->id != present->self);
  }

  /// False from the moment at which others may have replaced this node: it must neither write nor
  /// read then. `lease_ms`: Clock::lease_ms(), read after the request has come. `wall_ms`: the date;
  /// it knows of time that no other clock of a machine that was frozen does (ClockWatch).
  bool may_serve(uint64_t lease_ms, uint64_t wall_ms) const {
    return lease_ms < serve_until_ms_.load(std::memory_order_acquire) &&
           wall_ms < serve_until_wall_ms_.load(std::memory_order_acquire);
  }
  /// By both clocks. 0: not at all.
  void set_serve_until(uint64_t lease_ms, uint64_t wall_ms = UINT64_MAX) {
    serve_until_wall_ms_.store(wall_ms, std::memory_order_release);
    serve_until_ms_.store(lease_ms, std::memory_order_release);
  }

  /// Whether no other node can lead this shard now. The times are those of may_serve().
  bool has_lease(uint64_t lease_ms, uint64_t wall_ms) const {
    return lease_ms < lease_until_ms_.load(std::memory_order_acquire) &&
           wall_ms < lease_until_wall_ms_.load(std::memory_order_acquire);
  }
  void set_lease_until(const LeaseEnd& end) {
    lease_until_wall_ms_.store(end.wall_ms, std::memory_order_release);
    lease_until_ms_.store(end.lease_ms, std::memory_order_release);
  }

  /// Whether the log is known to be committed up to `offset`, and still commits under `term`. `acks` is
  /// not kOne.
  bool has_committed(WriteAcks acks, Term term, uint64_t offset) const {
    if (acks == WriteAcks::kZones) return offset < zones_end_.load() && term == term_;
    return offset < (acks == WriteAcks::kAll ? all_end_ : majority_end_).load() && term == term_;
  }
  void set_commit_point(const CommitPoint& point) {
    term_ = point.term;  // first: no offset of a later term counts for an earlier one
    majority_end_ = point.majority ? *point.majority + 1 : 0;
    all_end_ = point.all ? *point.all + 1 : 0;
    zones_end_ = point.zones ? *point.zones + 1 : 0;
  }

 private:
  std::atomic<uint64_t> serial_{0};  // of routing_
  std::atomic<Term> term_{0};
  std::atomic<uint64_t> majority_end_{0};  // one more than the commit point; 0: there is none
  std::atomic<uint64_t> all_end_{0};
  std::atomic<uint64_t> zones_end_{0};
  mutable std::mutex mutex_;  // guards routing_
  std::shared_ptr<const Routing> routing_;
  std::atomic<uint64_t> serve_until_ms_{0};
  std::atomic<uint64_t> serve_until_wall_ms_{0};
  std::atomic<uint64_t> lease_until_ms_{0};
  std::atomic<uint64_t> lease_until_wall_ms_{0};
};

}  // namespace syntropy

// Redirect: whether this node may serve a request, and where its client should go if not (Redis
// Cluster specification, "Redirection and resharding": MOVED, TRYAGAIN, CROSSSLOT,
// CLUSTERDOWN). Pure functions of what the node knows of the cluster (Routing) and of the request.
//
//   its keys ---------------> RequestKeys: one slot? several keys?
//   Routing, may_serve -----> redirect(): serve it here, or why not
//
// A transaction is checked as one request: each command when it is queued, all their keys together
// when it is executed, for the slot may have gone elsewhere in between.
//
// A slot is served by one shard at a time, so there is no ASK.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/cluster/routing.h"

namespace syntropy {

class FeedBoard;
enum class ClusterHealth : uint8_t;  // membership/membership.h

/// The keys of a request, one after the other.
class RequestKeys {
 public:
  /// `key` must stay valid as long as this.
  void add(std::string_view key);
  /// The same for a key that may name the stream of a feed in that database. Each shard serves its own
  /// stream. Its slot is that of the stream's rows, and no other key shares it.
  void add(std::string_view key, const FeedBoard& feeds, uint16_t db);

  bool empty() const { return count_ == 0; }
  /// Of the first key. Not when empty.
  uint16_t slot() const { return slot_; }
  /// Nullopt if there are no keys, or keys of several slots.
  std::optional<uint16_t> only_slot() const {
    return empty() || crosses_slots_ ? std::nullopt : std::optional(slot_);
  }
  bool crosses_slots() const { return crosses_slots_; }
  /// Whether the first key names a feed.
  bool names_feed() const { return names_feed_; }

 private:
  std::string_view first_;
  uint32_t count_ = 0;
  uint16_t slot_ = 0;
  bool crosses_slots_ = false;
  bool names_feed_ = false;
};

/// What else decides.
struct RequestTerms {
  bool writes = false;           // the command, or one of the transaction
  bool readonly = false;         // the client said READONLY
  bool may_serve = false;        // ClusterGate::may_serve()
  bool reads_when_down = false;  // cluster-allow-reads-when-down
};

/// False if this node serves the request.
struct Redirect {
  enum class Kind : uint8_t {
    kNone,
    kMoved,
    kCrossSlot,
    kReadOnlyReplica,
    kSlotInTransit,  // it is given away, or about to be
    kSlotUnserved,
    kClusterDown,
    kDownForWrites,
    kPrimary,  // of a replica set
    kNoPrimary,
  };

  Kind kind = Kind::kNone;
  uint16_t slot = 0;                  // with kMoved
  const Routing::Node* to = nullptr;  // with kMoved and kPrimary; points into the Routing

  explicit operator bool() const { return kind != Kind::kNone; }
  /// Whether the same request may succeed at this node in a moment.
  bool is_temporary() const;
  /// The error reply without its '-'. Empty for kNone. `uses_tls` as in port_for().
  std::string text(std::optional<bool> uses_tls = {}) const;
};

/// A request without keys is served unless it writes (FLUSHALL) and this node is a replica or may
/// have been replaced.
Redirect redirect(const Routing& routing, const RequestKeys& keys, const RequestTerms& terms);

inline constexpr std::string_view kClusterDown = "CLUSTERDOWN The cluster is down";
inline constexpr std::string_view kReadOnlyReplica =
    "READONLY You can't write against a read only replica.";

/// The state that clients meet, where membership says `health`. The routing lags behind: a primary
/// gets its own only once its log has begun. `routing` may be null. `may_serve`: ClusterGate's.
ClusterHealth health_for_clients(ClusterHealth health, const Routing* routing, bool may_serve);

}  // namespace syntropy

// Admission: the one rule for whether a request may run here and now.
//
//   Request     what the request is and needs; resolved once
//   Client      who sent it                                     --- admit() --->  Admission
//   NodeState   what the node can do at this moment
//
// admit() checks in this order. The first check that fails decides.
//
//   1. the client   a known command, its arity, login, rights, Pub/Sub mode, what MULTI allows
//   2. load         there are too many clients, or a long script has the keyspace
//   3. the cluster  whose slot it is, and whether this node may serve (server/cluster/redirect.h)
//   4. the node     it follows a redis-server or joins sites, its disk has failed, it lacks replicas
//   5. room         the stored data are over their limit, or disks are down to their reserve
//   6. MULTI        the command is queued
//   7. pauses       CLIENT PAUSE, and the pause of a manual failover
//   8. the quorum   the primary has its lease, and enough members follow for the client's write-acks
//   9. the replay   a replica has replayed what it had acknowledged, and shows only what is committed
//
// The result is a value. Its text is made last, by admission_error(), and nothing branches on that.
//
// I/O threads, workers, the embedded node and the simulation all ask admit().
//
// Thread safety: values and pure functions. No I/O, no clock.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/cluster/redirect.h"
#include "server/cluster/replication/readability.h"
#include "server/execution/command.h"
#include "server/services/access/selector.h"
#include "server/services/clients/client.h"
#include "storage/base/status.h"

namespace syntropy {

enum class RefusalCode : uint8_t {
  kNone,
  kUnknownCommand,
  kUnknownSubcommand,
  kWrongArity,
  kNotAuthenticated,
  kNoPermission,
  kTooManyClients,
  kOnlyListens,
  kNotInTransaction,
  kBusyScript,
  kReadOnly,
  kLoading,
  kMonitor,
  kDiskFailed,
  kNoReplicas,
  kNoQuorum,
  kStoreFull,
  kDiskFull,
  kFeedOfOneShard,
  kReplicaDisksFull,
};

/// A call of the embedded node has no command. It sets only `flags`, `writes`, `may_write`,
/// `needs_room` and `keys`.
struct Request {
  std::span<const std::string_view> args = {};
  /// Of the subcommand if that is known, else of the command. Null if the command is unknown.
  const CommandSpec* spec = nullptr;
  RefusalCode malformed = RefusalCode::kNone;  // an unknown command or subcommand, or a wrong arity
  uint32_t flags = 0;                          // CommandFlag of `spec`
  Denial denial = {};                          // the right that the client's user lacks
  bool is_proxied = false;  // its client knows no cluster, whether that is here or at another node

  // For EXEC, the following cover the queue.
  uint32_t all_flags = 0;
  bool writes = false;        // a write command, or a script that declares writes
  bool may_write = false;     // `writes`, or a script that doesn't say whether it writes
  bool runs_scripts = false;  // not for the EXEC of an aborted transaction
  bool needs_room = false;    // a full store refuses it
  RequestKeys keys = {};      // empty outside of a cluster

  // What it has waited for, as long as it may.
  bool waited_for_slot = false;
  bool waited_for_room = false;
  bool waited_for_replay = false;

  bool reads() const { return (all_flags & kReadOnly) != 0 || runs_scripts; }
  bool is_exec() const { return (flags & kExec) != 0; }
};

struct NodeState {
  enum class Upstream : uint8_t { kNone, kCopying, kFollowing };  // REPLICAOF a redis-server
  enum class Pause : uint8_t { kNone, kWrites, kAll };

  bool has_too_many_clients = false;
  bool runs_long_script = false;
  std::string_view busy_error = {};  // empty until that script has run for busy-reply-threshold

  bool in_cluster = false;
  const Routing* routing = nullptr;                 // null until the node has one
  bool may_serve = false;                           // ClusterGate::may_serve()
  bool has_lease = false;                           // ClusterGate::has_lease()
  bool reads_when_down = false;                     // the option for this kind of request
  WriteAcks write_acks = WriteAcks::kMajority;      // cluster-write-acks
  Readability readability = Readability::kCurrent;  // Cluster::readability()

  Upstream upstream = Upstream::kNone;
  bool is_joining = false;      // its site has yet to copy the rows that the request needs
  Status disk = {};             // Engine::health()
  bool lacks_replicas = false;  // min-replicas-to-write

  bool may_gain_room = false;  // the data are over their limit, and a round of eviction may help
  bool is_full = false;        // the data are over their limit, and nothing can be evicted
  bool is_disk_full = false;   // DiskReserve::refuses() the request
  Pause pause = Pause::kNone;
};

struct Admission {
  enum class Action : uint8_t {
    kRun,
    kQueue,  // for EXEC
    kWaitForScript,
    kWaitForSlot,  // the slot's new owner will be known in a moment
    kWaitForRoom,
    kWaitForPause,
    kWaitForQuorum,  // a caller that can't wait gives the client `refusal`
    kWaitForReplay,  // Cluster::await_read()
    kForward,        // to the proxy, which asks again until the request can be served
    kRedirect,       // the client gets `redirect`
    kRefuse,         // the client gets `refusal`
  };

  Action action = Action::kRun;
  RefusalCode refusal = RefusalCode::kNone;
  Redirect redirect = {};             // with kWaitForSlot, kForward and kRedirect
  std::optional<bool> uses_tls = {};  // of the client, with kRedirect
};

Admission admit(const Request& request, const Client& client, const NodeState& node);

/// Step 1 of admit() alone. A request that passes it may be sent to another node.
RefusalCode check_client(const Request& request, const Client& client);
/// Whether the node takes writes: kNone, kReadOnly, kDiskFailed or kNoReplicas.
RefusalCode check_write(const NodeState& node);
/// Whether the node takes a write that adds data: kNone, kStoreFull, kDiskFull or kReplicaDisksFull.
RefusalCode check_room(const Client& client, const NodeState& node);
/// Whether admit() looks at the cluster's part of the NodeState for this request.
bool is_routed(const Request& request, const Client& client);
/// Whether the request reads or writes rows.
inline bool uses_rows(const Request& request) {
  // The keys of a shard channel are no rows.
  const bool names_rows = !request.keys.empty() && (request.flags & kPubSub) == 0;
  return request.may_write || request.reads() || names_rows;
}
/// Whether the request uses a primary's rows, so that it needs the lease and the quorum of the shard.
inline bool needs_quorum(const Request& request, const Routing& routing) {
  return !routing.primary && uses_rows(request);
}

/// The client that stands for the node's own program. It may do everything.
const Client& own_client();

}  // namespace syntropy

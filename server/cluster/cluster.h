// Cluster: a node's part in a cluster, running. Drives the cores (membership/membership.h, the
// log shipping of server/cluster/shipping) with a transport (rpc/transport.h) and a store, on
// the transport's thread, "the loop".
//
//   clients' threads              the loop                                 the bus
//   ----------------              --------                                 -------
//   gate(): may I serve, and      Membership <- messages, alarms <-------- other nodes
//   whose slot is it              | ready: store, then send ------------->
//   commits -> CommitLog -------> shipping::Primary ----------- streams --> replicas
//   await(): enough copies? <---- its commit point <----------- acks
//   readability(), await_read()   shipping::Replica <---------- stream --- primary
//                                 |  a thread of its own appends, syncs and replays, not the loop
//
// The same class runs in the server (sockets, RocksDB) and in tests/simulation (a network and an
// engine in memory, virtual time).
//
// Thread safety: functions marked "any thread" from any thread; the rest on the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include <optional>

#include "membership/formation/formation_problem.h"
#include "membership/membership.h"
#include "rpc/node_login.h"
#include "rpc/resolver.h"
#include "rpc/transport.h"
#include "server/cluster/moves/slot_moves.h"
#include "server/cluster/replication/readability.h"
#include "server/cluster/replication/replication_status.h"
#include "server/cluster/routing.h"
#include "server/cluster/sets/succession.h"
#include "server/config/write_acks.h"
#include "storage/base/status.h"
#include "storage/log/slot_offsets.h"

namespace syntropy {

class RelayLinks;
struct ShardStanding;

class Cluster {
 public:
  virtual ~Cluster() = default;

  /// Any thread.
  ClusterGate& gate() { return gate_; }
  const ClusterGate& gate() const { return gate_; }
  /// Any thread. Lets nodes in on the port for clients; null: the cluster has no secret.
  std::shared_ptr<const NodeLogin> node_login() const {
    const std::lock_guard lock(login_mutex_);
    return node_login_;
  }
  /// Any thread.
  void set_node_login(std::shared_ptr<const NodeLogin> login) {
    const std::lock_guard lock(login_mutex_);
    node_login_ = std::move(login);
  }

  /// Runs `ask` on the loop and waits for what it returns. From any thread but the loop, and not
  /// from an I/O thread, which must not wait: commands that use it carry kWorker.
  template <class Ask>
  auto call(Ask ask) {
    using Answer = decltype(ask(std::declval<Cluster&>()));
    std::promise<Answer> promise;
    std::future<Answer> answer = promise.get_future();
    post([&] { promise.set_value(ask(*this)); });
    return answer.get();
  }

  /// Any thread.
  virtual void post(std::function<void()> job) = 0;

  /// Any thread. Calls `done` once, on the loop, when the log is committed as `copies` says.
  /// kUnavailable: `timeout_ms` has passed, or the term has ended. The log may still commit then.
  virtual void await(const Copies& copies, uint64_t timeout_ms,
                     std::function<void(const Status&)> done) = 0;
  /// Any thread. Up to where await() must wait for what was read.
  virtual const SlotOffsets& slot_offsets() const = 0;
  /// Any thread. WAIT and WAITAOF: calls `done` with the number of replicas that have synced what is in the log up
  /// to now, when it is `replicas` or more, or when `timeout_ms` has passed (0: never).
  virtual void wait(uint64_t replicas, uint64_t timeout_ms, std::function<void(uint64_t)> done) = 0;
  /// Any thread. What a read would see now. It is kCurrent on a node whose store doesn't follow.
  virtual Readability readability() const { return Readability::kCurrent; }
  /// Any thread. For a read that has found another readability than kCurrent. Calls `done` once, on the loop, when the
  /// replica has replayed what it had acknowledged, or when there is no hope of that within a second.
  virtual void await_read(std::function<void(Readability)> done) { done(Readability::kCurrent); }
  /// Any thread. This node's files have damage that the mender can't undo. A replica installs a snapshot, for which
  /// it reads all its rows. A primary hands its place over, if a replica can take it, and the caller asks again later.
  virtual void replace_damaged_store() {}
  /// Any thread. Calls `done` on the loop when all other nodes of the shard have synced the log up to its
  /// present end. kUnavailable: that is not so in time.
  virtual void await_shard_synced(uint64_t /*timeout_ms*/, std::function<void(const Status&)> done) {
    done(Status::unavailable("this node has no shard"));
  }
  /// Any thread. Sends a message about sites to all other nodes, or to the one whose `turn` it is.
  virtual void tell_sites(std::string /*message*/, std::optional<uint64_t> /*turn*/) {}
  /// Any thread. How many replicas' last acknowledgement is not older than `max_lag_ms`
  /// (min-replicas-to-write).
  virtual uint64_t good_replicas(uint64_t max_lag_ms) const = 0;
  /// Any thread.
  virtual ReplicationStatus replication() const = 0;
  /// Any thread. Tells the other nodes, or those of this shard, what was published here (Pub/Sub);
  /// who can't be reached misses it. False, and nobody is told: it is larger than a message may be.
  virtual bool publish(std::string channel, std::string message, bool to_shard) = 0;
  /// Any thread. CLUSTER LINKS.
  virtual std::vector<LinkInfo> links() const = 0;
  /// Any thread.
  virtual TransportStats traffic() const = 0;
  /// Any thread. What is wrong with the seeds.
  virtual std::vector<FormationProblem> seed_problems() const { return {}; }
  /// Any thread. Null: this node passes no clients on.
  virtual RelayLinks* relay_links() { return nullptr; }
  /// Any thread. Calls `done` with the addresses of a host, as the bus would dial it (rpc/host_cache.h):
  /// for an IP address at once, and else on the loop, unless the node stops first.
  virtual void resolve(const std::string& host, Resolver::Done done) { done(std::vector{host}); }
  /// Any thread. How this node stood in its shard a moment ago. Null: it isn't known yet.
  virtual std::shared_ptr<const ShardStanding> standing() const { return nullptr; }

  // --- on the loop -------------------------------------------------------------------------------

  virtual Membership& membership() = 0;
  virtual SlotMoves& mover() = 0;
  /// After calls to membership(): obeys what it wants done.
  virtual void obey_membership() = 0;
  /// obey_membership() for a change that an operator asked for, who may be told OK only if this is
  /// ok. kIoError: the change isn't on disk. It takes effect if the disk recovers before a restart.
  virtual Status commit_membership() {
    obey_membership();
    return Status();
  }
  virtual TimeMs now() const = 0;
  /// Succession::begin() and abort(). ReplicationStatus::failing_over says when it has ended.
  virtual Status hand_over(const HandOverRequest&) {
    return Status::unavailable("no replica can take over");
  }
  virtual bool abort_hand_over() { return false; }
  /// CLUSTER RESET. kUnavailable for a primary that holds keys.
  virtual Status reset(bool hard) = 0;
  /// CLUSTER SAVECONFIG.
  virtual Status store() = 0;

 private:
  ClusterGate gate_;
  mutable std::mutex login_mutex_;
  std::shared_ptr<const NodeLogin> node_login_;
};

}  // namespace syntropy

// ClusterService: the cluster of a server (server/node/server.h): the bus on sockets, the threads that
// change and read the store, and the ClusterNode that drives both, as the configuration says.
//
//   open(): who is this node -> listen() on the bus -> start() -> ... -> stop()
//
// Thread safety: by the thread that owns the server; cluster() gives what is safe for any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "rpc/asio_transport.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/primary_watch.h"
#include "server/config/config.h"
#include "server/execution/context.h"
#include "server/node/bus_guard.h"
#include "server/node/cluster_secret.h"
#include "server/node/store_threads.h"
#include "storage/base/random.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/follow/member_keyspace.h"

namespace syntropy {

class ClusterService {
 public:
  /// All outlive the service.
  struct Parts {
    Keyspace& keyspace;
    RowTrees& trees;
    Durability& durability;
    Clock& clock;
    PauseState& pause;
    PubSub& pubsub;
    ClientRegistry& clients;
    RelayLinks::Events relay;
    SharedSettings& settings;
    decltype(BroadcastListeners::receive_sites) receive_sites;
    /// Hears of what the clients of other nodes publish.
    std::function<void(const Publication&)> published;
    uint64_t write_buffer_bytes;  // of the engine
  };

  /// Errors name the option and say what can be done.
  static Result<std::unique_ptr<ClusterService>> open(const Config& config, const Parts& parts);
  ~ClusterService();

  /// What open() says of the secret and of the certificates of the bus.
  static Status check_options(const Config& config);
  /// Refuses a store that has keys which this kind of node would not serve.
  static Status check_databases(const Config& config, const Keyspace& keyspace);

  Status listen(const Config& config);
  /// Takes part. `client_port`: where clients are served. A standalone store becomes a member's,
  /// while no request may run. If it holds keys, the node founds its replica set at once.
  Status start(const Config& config, uint16_t client_port);
  /// Nothing is answered any more; who waits for copies is told so. I/O threads and workers must
  /// have stopped.
  void stop();
  /// CONFIG SET.
  void apply(const Config& config);

  /// The rule of bus_guard.h, for the running bus with these options and users. Any thread, after start().
  Status check_guard(const Config& config, const Users& users) const;
  /// Whether the bus listens beyond loopback with neither a secret nor TLS. Any thread, after start().
  bool is_exposed(const Config& config) const;
  /// As AsioTransport::confine_to_loopback().
  void confine_to_loopback(bool confines) { transport_->confine_to_loopback(confines); }
  /// kInvalidArgument: the request removes the secret on which that rule relies.
  Status check_guard(const Config& config, const Users& users, const SecretRequest& request) const;

  /// CLUSTER SECRET, on a worker. Errors as in ClusterSecret. Only kShow has a result.
  Result<std::string> run(const SecretRequest& request);
  /// For new links of the bus.
  Status reload_certificates(const Config& config);
  /// Any thread. The state of the settings has changed.
  void review_settings();
  /// Any thread but the cluster's loop. Blocks for about `node_timeout_ms` at most.
  SettingsOutcome await_settings(SettingsGoal goal, uint64_t node_timeout_ms);

  /// After start().
  Cluster& cluster() { return *node_; }
  uint16_t bus_port() const { return transport_->port(); }

 private:
  explicit ClusterService(const Parts& parts);
  ClusterNodeOptions options(const Config& config);
  void rerouted(const Membership& membership, const Routing& routing);
  void close_clients(bool forwards_requests) const;

  const Parts parts_;
  SeededRandom random_;
  StateStore::Stored identity_;
  uint16_t client_port_ = 0;
  std::vector<std::string> listening_;  // ClusterNodeOptions
  std::string outer_address_;           // on which the bus listens beyond loopback; empty: none
  std::atomic<bool> started_{false};
  std::unique_ptr<ClusterSecret> secret_;
  // On the loop.
  PrimaryWatch primaries_;
  bool was_primary_ = false;
  std::unique_ptr<AsioTransport> transport_;
  std::unique_ptr<MemberKeyspace> member_;
  std::unique_ptr<StoreThreads> work_;
  std::unique_ptr<ClusterNode> node_;
};

}  // namespace syntropy

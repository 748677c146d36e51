// Server: one Syntropy node in this process: the store, the threads and the services, put together.
//
//   open store -> Keyspace -> Durability -> Workers, IoThreads -> Listener -> cluster -> sites -> timers
//
// and torn down in the opposite order. A node without listeners serves a program that embeds it
// (server/public/syntropy/node.h).
//
// Threads: `io-threads` event loops, `read-threads` workers, one for durability, and the thread
// that calls run(), which accepts connections and runs the timers.
//
// Thread safety: open, run and the destructor by one thread; shutdown() from any; the accessors
// give what is itself safe for any thread.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/store_mender.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/migration/redis_follower.h"
#include "server/network/io_thread.h"
#include "server/network/listener.h"
#include "server/network/workers.h"
#include "server/node/cluster_service.h"
#include "server/node/health_watch.h"
#include "server/node/site_service.h"
#include "server/node/store_upkeep.h"
#include "server/node/upkeep_pace.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/clients/pubsub.h"
#include "server/services/replica_feed.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/slowlog.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/descriptors.h"
#include "server/services/upkeep/disk_keeper.h"
#include "server/services/upkeep/memory_keeper.h"
#include "server/services/upkeep/snapshots.h"
#include "storage/base/thread_role.h"
#include "storage/base/threads/job_threads.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class Server {
 public:
  /// Opens the store in config.storage.dir (made when missing). `config_file`: where CONFIG REWRITE
  /// writes; may be empty. The errors name the file or option and say what can be done.
  static Result<std::unique_ptr<Server>> open(const Config& config, const std::string& config_file);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Starts the I/O threads and listens as configured. kIoError when an address is taken.
  Status listen();
  /// After listen(), from any thread: a SessionPool::Serve (embedded/session_pool.h).
  void serve_program(Descriptor socket, bool readonly, bool is_listed);
  /// Also ends on SIGTERM and SIGINT, and opens the log and the certificates again on SIGHUP.
  void handle_signals();
  /// Serves until shutdown(); then closes all connections and makes everything durable.
  /// `before_stop` ends whatever else uses the node.
  Status run(const std::function<void()>& before_stop = {});
  void shutdown(ShutdownRequest request);
  /// After run(): whether everything written is durable.
  const Status& ended() const { return ended_; }

  ServerContext& context() { return *context_; }
  Keyspace& keyspace() { return *keyspace_; }
  SiteService& sites() { return *sites_; }
  Durability& durability() { return *durability_; }
  uint16_t port() const { return listener_ ? listener_->port() : 0; }
  uint16_t bus_port() const { return cluster_ ? cluster_->bus_port() : 0; }

 private:
  Server(const Config& config, const std::string& config_file);

  Status open_store();
  Status open_trees();
  void make_services();
  void check_lone_site();
  Result<std::unique_ptr<ClusterService>> open_cluster(const Config& config);
  Status start_cluster(const Config& config);
  Status become_member(const Config& config);
  Status run_exclusively(const std::function<Status()>& job);
  Status run_between_requests(const std::function<Status()>& job);
  Status start_follower();
  Status apply(const Config& previous, const Config& next);

  // server_access.cc
  Status open_access();
  Status check_bus(const Config& config, const Users& users) const;
  void review_bus();
  Result<std::string> run_secret_request(const SecretRequest& request);
  Status apply_access(const Config& previous, const Config& next);
  Status move_listener(const Config& previous, const Config& next);
  Status use_certificates(const Config& config);
  /// Any thread.
  void tend_settings();
  void watch_certificates();

  void await_signal();
  void hand_over_and_stop();
  void stop_after_hand_over();
  void stop();

  void end_rest();
  void start_timer();
  void on_timer();
  void watch_health(uint64_t now_ms);
  void end_taking_back();
  void evict_clients();

  ConfigStore config_;
  SystemClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<MemoryKeeper> memory_;
  std::unique_ptr<DiskKeeper> disk_;
  std::unique_ptr<RowTrees> trees_;  // null: none are kept
  std::unique_ptr<Durability> durability_;

  ClientRegistry clients_;
  PubSub pubsub_;
  std::unique_ptr<ServerStats> stats_;
  SlowLog slowlog_;
  LatencyMonitor latency_;
  std::unique_ptr<Snapshots> snapshots_;
  PauseState pause_;
  std::unique_ptr<ReplicaFeed> feed_;
  std::unique_ptr<HealthWatch> health_watch_;
  std::unique_ptr<ServerContext> context_;

  boost::asio::io_context loop_;
  boost::asio::steady_timer timer_;
  boost::asio::steady_timer stop_timer_{loop_};
  boost::asio::signal_set signals_;
  UpkeepPace pace_{[this] { end_rest(); }};
  std::unique_ptr<Workers> workers_;
  std::unique_ptr<StoreUpkeep> upkeep_;
  std::unique_ptr<IoPool> threads_;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<SiteService> sites_;
  std::unique_ptr<ClusterService> cluster_;
  /// A disk that hangs in the write of the settings holds up nothing else.
  JobThreads settings_thread_{1, [] { name_this_thread("settings"); }};
  std::unique_ptr<ProxyPool> proxy_;         // null unless in a cluster
  std::unique_ptr<RedisFollower> follower_;  // null in a cluster

  std::unique_ptr<StoreMender> mender_;
  DescriptorShares descriptors_;
  std::atomic<uint64_t> stall_until_us_{0};
  std::atomic<bool> are_settings_due_{false};
  std::atomic<bool> takes_keys_back_{false};  // server/sites/lost_deletions.h
  std::atomic<bool> stopping_{false};
  uint64_t applied_ = 0;               // of the log, at the last round of the timer
  uint64_t settled_ms_ = 0;            // monotonic
  uint64_t rebalanced_ms_ = 0;         // monotonic
  uint64_t eviction_rounds_ = 0;
  uint64_t write_buffer_bytes_ = 0;
  std::string certificate_files_;  // certificate_files_state(), when they were read last
  Status ended_;
  bool stopped_ = false;
};

}  // namespace syntropy

#include "server/node/server.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <thread>
#include <utility>

#include "rpc/crypto.h"
#include "server/cluster/opening/open_store.h"
#include "server/cluster/state_store.h"
#include "server/commands/table.h"
#include "server/config/options.h"
#include "server/config/secrets.h"
#include "server/execution/execution.h"
#include "server/migration/commit_commands.h"
#include "server/migration/redis_files.h"
#include "server/node/health_watch.h"
#include "server/node/log.h"
#include "server/node/peer_rows.h"
#include "server/node/store_options.h"
#include "server/services/access/access_control.h"
#include "server/services/clients/key_watch.h"
#include "server/services/scripts/scripting.h"
#include "server/services/settings/settings_keeper.h"
#include "server/services/stats/traffic.h"
#include "server/services/upkeep/evictor.h"
#include "server/sites/lost_deletions.h"
#include "server/system/logger.h"
#include "server/system/process_limits.h"
#include "storage/base/random.h"
#include "storage/base/shell_quote.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/private_files.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "storage/engine/rocks/rocks_own_file.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/store_home.h"
#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

namespace asio = boost::asio;

constexpr uint64_t kSettleIntervalMs = 1000;
constexpr uint64_t kRebalanceIntervalMs = 500;
// When a standalone node becomes a member of a replica set, or a site.
constexpr std::chrono::milliseconds kCompactionWait{10'000};
constexpr std::chrono::milliseconds kLongestStandstill{200};
constexpr int kStandstillAttempts = 5;

using Deadline = std::chrono::steady_clock::time_point;

Deadline from_now(std::chrono::milliseconds span) { return std::chrono::steady_clock::now() + span; }

bool holds_by(const std::function<bool()>& condition, Deadline deadline) {
  while (!condition()) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

bool is_compacting(const Engine& engine) {
  return std::ranges::any_of(engine.stats().more, [](const auto& figure) {
    return figure.first == "rocksdb_running_compactions" && figure.second != "0";
  });
}

/// CONFIG SET answers OK to options of Redis that do nothing here, for the tools that set them.
void log_without_effect(const Config& previous, const Config& next) {
  for (const Option& option : all_options()) {
    if (option.group != OptionGroup::kWithoutEffect) continue;
    if (option.get(previous) == option.get(next)) continue;
    logger().info("CONFIG SET {} has no effect here", option.name);
  }
}

/// What is `auto` goes by the memory that this process may use.
Config with_limits(Config config) {
  config.storage.memory_bytes = process_limits().memory_bytes;
  if (!config.machine.front_id.empty()) config.storage.memory_shares = config.machine.node_shares();
  return config;
}

/// The path of this program; empty where there is no /proc.
std::string own_path() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored).string();
}

// Only a node of a cluster has others that hold what it holds.
StoreMender::Peers shard_as_peers(const ServerContext& server) {
  return {[&server] {
            return server.proxy != nullptr ? shard_peers(*server.cluster)
                                           : std::vector<std::string>();
          },
          [&server](const std::string& peer, const TreeLeaf& leaf) {
            return fetch_leaf(*server.proxy, peer, leaf);
          },
          [&server](const std::string& peer, uint16_t slot) {
            return fetch_index(*server.proxy, peer, slot);
          },
          [&server] {
            if (server.cluster != nullptr) server.cluster->replace_damaged_store();
          }};
}

Durability::Events logged_events(LatencyMonitor& latency, Clock& clock) {
  Durability::Events events;
  events.synced = [&latency, &clock](uint64_t micros, const Status& status) {
    latency.record(kLatencyFsync, micros, clock.wall_ms() / 1000);
    if (!status.ok()) logger().error("sync failed: {}", status.message());
  };
  events.health_changed = [](const Status& status) {
    if (status.ok()) {
      logger().warn("the disk has recovered; writes are accepted again");
    } else {
      logger().error("writes are refused until the disk recovers: {}", status.message());
    }
  };
  return events;
}

}  // namespace

Server::Server(const Config& config, const std::string& config_file)
    : config_(with_limits(config), config_file), timer_(loop_), signals_(loop_) {}

Server::~Server() { stop(); }

Result<std::unique_ptr<Server>> Server::open(const Config& config, const std::string& config_file) {
  const Status renamed = rename_commands(config.security.rename_command);
  if (!renamed.ok()) return renamed;
  Config settled = config;
  const DescriptorShares descriptors = settle_descriptors(&settled);
  std::unique_ptr<Server> server(new Server(settled, config_file));
  server->descriptors_ = descriptors;
  const Status opened = server->open_store();
  if (!opened.ok()) return opened;
  server->make_services();
  if (!settled.cluster.has_peers()) server->check_lone_site();
  if (const Status guarded = server->open_access(); !guarded.ok()) return guarded;
  if (settled.cluster.has_peers()) {
    Result<std::unique_ptr<ClusterService>> cluster = server->open_cluster(*server->config_.current());
    if (!cluster.ok()) return cluster.status();
    server->cluster_ = std::move(*cluster);
  }
  const Status started = server->snapshots_->start();
  if (!started.ok()) return started;
  return server;
}

Status Server::open_store() {
  const auto config = config_.current();
  if (const std::error_code error = create_private_folder(config->storage.dir)) {
    return Status::io_error("cannot create the directory " + config->storage.dir +
                            " ('dir'): " + error.message());
  }
  for (const std::string& warning : secret_file_warnings(*config)) logger().warn("{}", warning);
  if (has_files_for_all_users(config->storage.dir, ".sst")) {
    logger().warn("all users of this machine can read the store; to stop that, run: chmod o-rwx {}",
                  shell_quote_path(config->storage.dir));
  }
  RocksOptions rocks = rocks_options(config->storage);
  rocks.max_open_files = descriptors_.max_open_files;
  rocks.write_buffer_bytes = write_buffer_bytes_ = DiskKeeper::prepare_start(config->storage);
  rocks.awaits_listener = config->storage.merkle_trees;
  const bool archives = !config->backup.to.empty() && !config->cluster.is_witness;
  // The archive may lack the end of the log, and says only later how much of it must stay.
  rocks.backlog_bytes = std::max(kept_log_bytes(*config), archives ? kMaxArchiveLagBytes : 0);
  const auto open_engine = [&](bool as_member) -> Result<Engine*> {
    engine_.reset();
    rocks.is_member = as_member;
    Result<std::unique_ptr<Engine>> engine = open_rocks_engine(rocks, &purge_);
    if (!engine.ok()) return engine.status();
    engine_ = std::move(*engine);
    warn_of_old_fractions(*engine_);
    const Status at_home = forget_writer_of_copy(*engine_, config->storage.dir);
    return at_home.ok() ? Result<Engine*>(engine_.get()) : at_home;
  };
  const StoreOpening opening{
      .is_member = config->cluster.has_peers(),
      .may_have_identity = may_have_own_record(config->storage.dir, StateStore::kStateRecord),
      .if_member = if_member(*config)};
  KeyspaceOptions options;
  options.databases = static_cast<uint32_t>(config->general.databases);
  options.row_cache_bytes = config->storage.memory().row_cache;
  options.max_clock_drift_ms = config->storage.max_clock_drift_ms;
  options.hash_seed = system_seed();
  options.new_writer_id = new_writer_id();
  options.is_alone = !opening.is_member;
  SeededRandom random(system_seed());
  Result<std::unique_ptr<Keyspace>> keyspace =
      syntropy::open_store(open_engine, clock_, purge_, options, opening, random);
  if (!keyspace.ok()) return keyspace.status();
  keyspace_ = std::move(*keyspace);
  if (archives) ++keyspace_->interest().in_archive;
  logger().info("opened the store in {}", config->storage.dir);
  return open_trees();
}

Status Server::open_trees() {
  const auto config = config_.current();
  if (!config->storage.merkle_trees) return {};
  RowTreesOptions options;
  options.dir = config->storage.dir + "/trees";
  Result<std::unique_ptr<RowTrees>> trees = RowTrees::open(*keyspace_, options);
  if (!trees.ok()) return trees.status();
  trees_ = std::move(*trees);
  return Status();
}

// A failure doesn't keep the node from serving. The next start tries again.
void Server::check_lone_site() {
  if (!trees_ || !keyspace_->site().is_linked()) return;
  const Result<DeletionState> state = check_deletions(*trees_);
  if (!state.ok())
    return logger().error("sites: the check has failed: {}", state.status().message());
  takes_keys_back_ = takes_keys_back(*state);
  if (*state != DeletionState::kLost) return;
  context_->has_lost_deletions = true;
  logger().error(
      "sites: an older version has lost deletions of this site at a restart, so deleted keys may "
      "have returned. Delete them again");
}

void Server::end_taking_back() {
  if (!takes_keys_back_ || !has_compared_with_all(*sites_->report())) return;
  takes_keys_back_ = false;
  workers_->post([this](ThreadStats&) {
    takes_keys_back_ = !write_deletion_state(*engine_, DeletionState::kKept).ok();
  });
}

void Server::make_services() {
  const auto config = config_.current();
  const auto io_threads =
      static_cast<size_t>(config->general.effective_io_threads(process_limits().cores));
  const auto workers = static_cast<size_t>(config->general.read_threads);
  // One slot more: that of the thread that accepts connections.
  stats_ = std::make_unique<ServerStats>(io_threads + workers + 1, command_count());
  durability_ = std::make_unique<Durability>(*engine_, clock_,
                                             sync_policy(config->storage.append_fsync),
 logged_events(latency_, clock_));
  SnapshotsOptions snapshots;
  snapshots.dir = config->storage.dir;
  snapshots.keep = config->storage.snapshots_to_keep;
  snapshots.changes = [this] { return stats_->changes_since_start(); };
  snapshots_ = std::make_unique<Snapshots>(*engine_, clock_, snapshots);
  context_ = std::make_unique<ServerContext>(ServerContext{
      config_,
      *keyspace_,
      *engine_,
      clock_,
      clients_,
      pubsub_,
      *stats_,
      slowlog_,
      latency_,
      *snapshots_,
      pause_,
      *durability_,
      purge_,
      secure_random_hex(40),
      config_.file(),
      own_path(),
      static_cast<uint16_t>(config->client_port()),
      clock_.wall_ms(),
      io_threads,
      [this](ShutdownRequest request) { shutdown(request); },
      [this] { return threads_->active(); },
      [this](uint64_t micros) { stall_until_us_.store(clock_.monotonic_us() + micros); }});
  feed_ = std::make_unique<ReplicaFeed>(*keyspace_, config_, clock_, commands_of_commit);
  context_->feed = feed_.get();
  health_watch_ = std::make_unique<HealthWatch>(*context_);
  keyspace_->listeners().add(&pace_);
  context_->trees = trees_.get();
  context_->apply_spools = [this] { upkeep_->apply_spools(); };
  mender_ = std::make_unique<StoreMender>(*engine_, trees_.get(), shard_as_peers(*context_));
  context_->mender = mender_.get();
  workers_ = std::make_unique<Workers>(*stats_, io_threads, workers);
  threads_ = std::make_unique<IoPool>(io_threads, config->general.io_threads != 0, *context_,
                                      *durability_, *workers_, stall_until_us_);
  sites_ = std::make_unique<SiteService>(
      *context_, SiteService::Host{[this](auto job) { workers_->post([job](ThreadStats&) { job(); }); },
                                   [this](const auto& job) { return run_exclusively(job); }});
  memory_ = std::make_unique<MemoryKeeper>(*engine_, *keyspace_, config->storage);
  disk_ = std::make_unique<DiskKeeper>(*keyspace_, *context_->disk, config->storage.dir,
                                       write_buffer_bytes_);
  if (disk_->measure(config->storage)) disk_->resize_ballast();
  upkeep_ = std::make_unique<StoreUpkeep>(*context_, *workers_, *disk_);
  (void)apply(*config, *config);
  config_.on_change(
      [this](const Config& previous, const Config& next) { return apply(previous, next); });
}

Status Server::apply(const Config& previous, const Config& next) {
  if (next.cluster.is_set() && !previous.cluster.is_set()) return become_member(next);
  if (next.clients.max_clients > descriptors_.clients) {
    return Status::invalid_argument(
        "The operating system is not able to handle the specified number of clients, try with " +
        std::to_string(descriptors_.clients));
  }
  if (const Status moved = apply_access(previous, next); !moved.ok()) return moved;
  durability_->set_policy(sync_policy(next.storage.append_fsync));
  slowlog_.configure(next.monitor.slowlog_log_slower_than_us, next.monitor.slowlog_max_len);
  context_->traffic->large_requests.configure(next.monitor.large_request_bytes,
                                              next.monitor.large_request_max_len);
  context_->traffic->large_replies.configure(next.monitor.large_reply_bytes,
                                             next.monitor.large_reply_max_len);
  if (previous.log.level != next.log.level) set_log_level(next.log.level);
  if (previous.without_effect != next.without_effect) log_without_effect(previous, next);
  latency_.set_threshold_ms(next.monitor.latency_monitor_threshold_ms);
  stats_->set_latency_tracking(next.monitor.latency_tracking);
  snapshots_->set_keep(next.storage.snapshots_to_keep);
  memory_->configure(next.storage);
  context_->evictor->configure(next);
  context_->watch->set_notifications(next.monitor.keyspace_events);
  context_->watch->tracking().set_most_keys(next.monitor.tracking_table_max_keys);
  if (cluster_) cluster_->apply(next);
  sites_->apply(next);
  pace_.wake();
  return Status();
}

Result<std::unique_ptr<ClusterService>> Server::open_cluster(const Config& config) {
  if (const Status fits = ClusterService::check_databases(config, *keyspace_); !fits.ok())
    return fits;
  if (!trees_) {
    return Status::invalid_argument(
        "a cluster node needs its trees to catch up: 'merkle-trees no' is only for standalone "
        "nodes");
  }
  return ClusterService::open(
      config,
      {*keyspace_, *trees_, *durability_, clock_, pause_, pubsub_, clients_,
       threads_->relay_events(), context_->settings->table(),
       std::bind_front(&SiteService::receive, sites_.get()), [this](const Publication& what) {
         sites_->publish(what.channel, what.message, what.to_shard);
       }, write_buffer_bytes_});
}

Status Server::start_cluster(const Config& config) {
  const Status started = cluster_->start(config, port());
  if (!started.ok()) return started;
  context_->cluster = &cluster_->cluster();
  context_->forwards_requests = config.cluster.is_set();
  sites_->use_cluster(cluster_->cluster());
  context_->cluster_secret = std::bind_front(&Server::run_secret_request, this);
  hold_notifications(*context_);
  proxy_ = std::make_unique<ProxyPool>(*context_, [this](Descriptor socket) {
    threads_->serve_own(std::move(socket), std::make_shared<Client>());
  });
  context_->proxy = proxy_.get();
  return Status();
}

// CONFIG SET replica-set, on a worker.
Status Server::become_member(const Config& config) {
  if (!context_->shutdown)
    return Status::invalid_argument("an embedded node must be opened with these options");
  if (keyspace_->site().is_linked())
    return Status::invalid_argument("this node is a site: restart it with these options");
  Result<std::unique_ptr<ClusterService>> cluster = open_cluster(config);
  Status done = cluster.ok() ? (*cluster)->listen(config) : cluster.status();
  if (!done.ok()) return done;
  done = run_between_requests([&] {
    if (follower_->mode() != Follower::Mode::kNone)
      return Status::invalid_argument("this node follows a redis-server: send REPLICAOF NO ONE");
    cluster_ = std::move(*cluster);
    Status started = start_cluster(config);
    started.ok() ? context_->settings->share(config) : cluster_.reset();
    return started;
  });
  if (!done.ok()) return done;
  logger().warn("this node is now a member of the replica set '{}'", config.cluster.replica_set);
  return done;
}

// On a worker. The job may make the store a site's.
Status Server::run_exclusively(const std::function<Status()>& job) {
  if (keyspace_->covers_dead_rows()) return run_between_requests(job);
  // From now on the trees count dead rows too, so no compaction may still be dropping them.
  purge_.set_mode(PurgePolicy::Mode::kNever);
  Status done = holds_by([this] { return !is_compacting(*engine_); }, from_now(kCompactionWait))
                    ? run_between_requests(job)
                    : Status::unavailable("the store is being compacted: try again");
  purge_.set_mode(keyspace_->purge_mode());
  if (keyspace_->covers_dead_rows()) {
    // Without the record, the next start only checks more than it needs to.
    (void)write_deletion_state(*engine_, DeletionState::kKept);
  }
  return done;
}

Status Server::run_between_requests(const std::function<Status()>& job) {
  for (int attempt = 0; attempt < kStandstillAttempts; ++attempt) {
    if (attempt != 0) std::this_thread::sleep_for(kLongestStandstill);
    const Deadline deadline = from_now(kLongestStandstill);
    Standstill standstill;
    threads_->hold(standstill);
    asio::post(loop_, standstill.job());
    const auto is_only_job = [this] { return workers_->jobs() == 1; };
    if (!standstill.await(deadline) || !holds_by(is_only_job, deadline)) continue;
    if (keyspace_->spools().pending_count() == 0) return job();
  }
  return Status::unavailable("a long request is running: try again, and not in a transaction");
}

Status Server::start_follower() {
  if (context_->has_slots()) {
    suggest_import(*context_);
    return Status();
  }
  follower_ = std::make_unique<RedisFollower>(*context_);
  context_->follower = follower_.get();
  return follower_->resume();
}

Status Server::listen() {
  const auto config = config_.current();
  ThreadStats& slot =
      stats_->slot(threads_->size() + static_cast<size_t>(config->general.read_threads));
  listener_ = std::make_unique<Listener>(loop_, *context_, slot, *threads_);
  const Status opened = listener_->open(*config);
  if (!opened.ok()) return opened;
  Status clustered = cluster_ ? cluster_->listen(*config) : Status();
  if (cluster_ && clustered.ok()) clustered = start_cluster(*config);
  if (!clustered.ok()) return clustered;
  const Status followed = start_follower();
  if (!followed.ok()) return followed;
  context_->sites = sites_.get();
  sites_->tend();
  threads_->start();
  return Status();
}

void Server::serve_program(Descriptor socket, bool readonly, bool is_listed) {
  const auto client = std::make_shared<Client>();
  client->is_program = true;
  client->proxied = context_->has_slots();
  client->shared.readonly = readonly;
  threads_->serve_own(std::move(socket), client, is_listed);
}

void Server::handle_signals() {
  std::signal(SIGPIPE, SIG_IGN);
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) signals_.add(number);
  await_signal();
}

void Server::await_signal() {
  signals_.async_wait([this](const boost::system::error_code& error, int number) {
    if (error) return;
    if (number == SIGHUP) {
      const Status opened = reopen_log();
      logger().info("received SIGHUP: {}",
                    opened.ok() ? "the log file was reopened" : opened.message());
      if (const Status read = context_->reload_certificates(); !read.ok())
        logger().warn("the old certificates stay in use: {}", read.message());
      return await_signal();
    }
    logger().warn("received {}: shutting down", number == SIGTERM ? "SIGTERM" : "SIGINT");
    hand_over_and_stop();
  });
}

void Server::hand_over_and_stop() {
  context_->is_draining = true;
  const auto hand_over = [](Cluster& on_loop) { return on_loop.hand_over({}); };
  const bool stops_now = context_->cluster == nullptr ||
                         context_->cluster->call(hand_over).is(StatusCode::kUnavailable);
  stops_now ? shutdown({}) : stop_after_hand_over();
}

void Server::stop_after_hand_over() {
  constexpr std::chrono::milliseconds kPollInterval{5};
  // The requests that have waited here are passed on or redirected in this time.
  constexpr std::chrono::milliseconds kLinger{150};
  const bool has_ended = !context_->cluster->replication().failing_over;
  stop_timer_.expires_after(has_ended ? kLinger : kPollInterval);
  stop_timer_.async_wait([this, has_ended](const boost::system::error_code& error) {
    if (!error) has_ended ? shutdown({}) : stop_after_hand_over();
  });
}

Status Server::run(const std::function<void()>& before_stop) {
  upkeep_->tend_evictor();
  start_timer();
  loop_.run();
  if (before_stop) before_stop();
  stop();
  return ended_;
}

void Server::shutdown(ShutdownRequest request) {
  asio::post(loop_, [this, request] {
    if (request.save) {
      const Status flushed = engine_->flush();
      if (!flushed.ok()) logger().error("SHUTDOWN SAVE: {}", flushed.message());
    }
    loop_.stop();
  });
}

void Server::stop() {
  if (stopped_) return;
  stopped_ = true;
  stopping_ = true;
  if (upkeep_) upkeep_->stop();
  if (listener_) listener_->close();
  if (threads_) {
    threads_->stop(std::chrono::steady_clock::now() +
                   std::chrono::seconds(config_.current()->general.shutdown_timeout_s));
  }
  if (context_) context_->scripting->gate.shut_down();
  settings_thread_.finish();
  if (sites_) sites_->stop();  // first, because a worker may wait for a comparison
  if (workers_) workers_->stop();
  if (mender_) mender_->stop();
  if (context_) context_->proxy = nullptr;
  proxy_.reset();
  if (context_) context_->follower = nullptr;
  follower_.reset();
  if (cluster_) cluster_->stop();
  if (context_) context_->settings->store_last();
  if (snapshots_) snapshots_->wait();
  if (durability_ && config_.current()->storage.append_fsync != FsyncPolicy::kNever) {
    ended_ = durability_->sync_now();
    if (!ended_.ok()) logger().error("the last writes may not be durable: {}", ended_.message());
  }
  if (keyspace_ && keyspace_->covers_dead_rows() && ended_.ok()) {
    const Status clean = keyspace_->mark_clean();
    if (!clean.ok()) logger().warn("cannot record the clean shutdown: {}", clean.message());
  }
  if (trees_ && ended_.ok()) {
    const Status saved = trees_->save();
    if (!saved.ok())
      logger().warn("the Merkle trees can't be saved, so the next start rebuilds them: {}",
                    saved.message());
  }
  durability_.reset();
  threads_.reset();
  workers_.reset();
  if (health_watch_) keyspace_->listeners().remove(&pace_);
  health_watch_.reset();
  if (engine_ && ended_.ok()) {
    const Status closed = engine_->close();
    if (!closed.ok()) logger().warn("the next start will replay the log: {}", closed.message());
  }
}

void Server::end_rest() {
  asio::post(loop_, [this] { start_timer(); });
}

// A member's peers change its settings and its role without a commit.
void Server::start_timer() {
  const bool sleeps = pace_.is_resting() && !cluster_ && !upkeep_->has_expiring_keys();
  const uint64_t round_ms = 1000 / static_cast<uint64_t>(config_.current()->general.hz);
  timer_.expires_after(std::chrono::milliseconds(sleeps ? UpkeepPace::kRestingRoundMs : round_ms));
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    on_timer();
    const auto late = std::chrono::steady_clock::now() - timer_.expiry();
    latency_.note_wait(kStallTimer, static_cast<uint64_t>(late / std::chrono::microseconds(1)));
    start_timer();
  });
}

void Server::on_timer() {
  stats_->sample(clock_.monotonic_us() / 1000);
  if (context_->forwards_requests && follower_->mode() != Follower::Mode::kNone &&
      !context_->cluster->gate().routing()->leads_set()) {
    logger().warn("this member is no longer the primary, so it stops following the redis-server");
    (void)follower_->stop();
  }
  tend_settings();
  sites_->tend();
  const uint64_t now_ms = clock_.monotonic_us() / 1000;
  // A follower's keyspace tells nobody of what it replays.
  const uint64_t applied = engine_->log()->state().applied;
  const bool has_replayed = std::exchange(applied_, applied) != applied && keyspace_->is_follower();
  if (has_replayed || !engine_->health().ok() || workers_->jobs() != 0) pace_.wake();
  const bool does_all = pace_.begin_round(now_ms, stats_->totals()[kCommandsProcessed]);
  if (does_all || upkeep_->has_expiring_keys()) upkeep_->expire();
  if (!does_all) {
    if (now_ms - settled_ms_ >= kSettleIntervalMs) watch_health(now_ms);
    return;
  }
  upkeep_->tend_disk();
  upkeep_->apply_spools();
  upkeep_->sweep_and_list();
  upkeep_->tend_evictor();
  evict_clients();
  if (now_ms - rebalanced_ms_ >= kRebalanceIntervalMs) {
    rebalanced_ms_ = now_ms;
    threads_->rebalance();
  }
  if (now_ms - settled_ms_ < kSettleIntervalMs && !pace_.is_resting()) return;
  engine_->log()->set_backlog_bytes(kept_log_bytes(*config_.current()));
  engine_->tend(now_ms);
  memory_->tend(trees_ ? trees_->bytes() : 0);
  upkeep_->sweep_cache();
  upkeep_->warm_cache();
  mender_->tend(now_ms, static_cast<uint64_t>(config_.current()->storage.cold_check_seconds) * 1000);
  watch_health(now_ms);
  end_taking_back();
  upkeep_->settle_purge();
}

void Server::watch_health(uint64_t now_ms) {
  settled_ms_ = now_ms;
  feed_->tend();
  watch_certificates();
  health_watch_->tend();
}

void Server::evict_clients() {
  const ConfigStore::Snapshot config = config_.current();
  const uint64_t limit = config->clients.max_memory.resolve(process_limits().memory_bytes) /
                         config->storage.memory_shares;
  // It looks at every client, so less often when very many only wait.
  constexpr size_t kWaitersPerRound = 5000;
  if (limit == 0 ||
      ++eviction_rounds_ % (1 + context_->watch->waiters().size() / kWaitersPerRound) != 0)
    return;
  struct Held {
    uint64_t bytes;
    std::shared_ptr<Client> client;
  };
  std::vector<Held> held;
  uint64_t total = 0;
  for (const std::shared_ptr<Client>& client : clients_.all()) {
    const uint64_t bytes = held_bytes(*client);
    total += bytes;
    if (bytes > 0 && !client->shared.no_evict.load(std::memory_order_relaxed)) {
      held.push_back({bytes, client});
    }
  }
  if (total <= limit) return;
  std::sort(held.begin(), held.end(),
            [](const Held& a, const Held& b) { return a.bytes > b.bytes; });
  ThreadStats& slot =
      stats_->slot(threads_->size() + static_cast<size_t>(config_.current()->general.read_threads));
  for (const Held& largest : held) {
    if (total <= limit) break;
    total -= largest.bytes;
    logger().warn(
        "closing client {}: client buffers exceed 'maxmemory-clients', and it is the largest with "
        "{} bytes",
        largest.client->address, largest.bytes);
    slot.add(kClientsEvicted);
    largest.client->request_close();
  }
}

}  // namespace syntropy

// ServerContext: what a command handler can reach beyond its rows.
//
// Owned by the node (server/node/server.h), which outlives every call. Everything that is reached
// through it is safe for use from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "server/services/clients/login_throttle.h"
#include "server/system/tls.h"

namespace syntropy {

class AccessControl;
class Clock;
class ConfigStore;
class DiskReserve;
class Durability;
class ProxyPool;
class PubSub;
class PurgePolicy;
class ClientRegistry;
class Cluster;
class ReplicaFeed;
class RowTrees;
class StoreMender;
class Engine;
struct EvictionTerms;
class Evictor;
class Follower;
class HealthBoard;
class KeyWatch;
class Keyspace;
class LatencyMonitor;
struct Scripting;
class SettingsKeeper;
class Sites;
class SlowLog;
class Snapshots;
class ServerStats;
class StoreRewriter;
struct Traffic;

/// CLIENT PAUSE, and the pause of writes in which a replica takes a primary's place.
class PauseState {
 public:
  enum class Mode { kWrite, kAll };

  /// Pauses until then (wall ms). As in Redis, a pause in force is only ever made longer and
  /// stricter by another one.
  void pause(uint64_t now_ms, uint64_t until_ms, Mode mode);
  void unpause();
  /// The same for writes, beside it: neither ends the other.
  void pause_for_failover(uint64_t until_ms) { failover_until_ms_.store(until_ms); }
  void end_failover() { failover_until_ms_.store(0); }
  /// Whether a command has to wait; `is_write`: it (or its transaction) writes.
  bool holds(uint64_t now_ms, bool is_write) const;
  uint64_t until_ms() const { return until_ms_.load(std::memory_order_relaxed); }

 private:
  std::mutex mutex_;
  std::atomic<uint64_t> until_ms_{0};
  std::atomic<bool> all_{false};
  std::atomic<uint64_t> failover_until_ms_{0};
};

/// See server/services/clients/key_watch.h.
std::shared_ptr<KeyWatch> make_key_watch(Keyspace& keyspace, PubSub& pubsub,
                                         ClientRegistry& clients);

struct ShutdownRequest {
  bool save = false;  // SHUTDOWN SAVE: flush to table files first; the data are durable either way
  bool force = false;
};

/// Without scripts (server/services/scripts/scripting.h).
std::shared_ptr<Scripting> make_scripting();

/// Without a limit (server/services/upkeep/evictor.h).
std::shared_ptr<Evictor> make_evictor(Keyspace& keyspace, ConfigStore& config, Clock& clock,
                                      Durability& durability, LatencyMonitor& latency);
/// Without a limit (server/services/upkeep/disk_reserve.h).
std::shared_ptr<DiskReserve> make_disk_reserve();
/// See server/services/upkeep/store_rewriter.h.
std::shared_ptr<StoreRewriter> make_store_rewriter(Engine& engine, Clock& clock);

/// See server/services/access/access_control.h.
std::shared_ptr<AccessControl> make_access_control(ConfigStore& config);
/// See server/services/settings/settings_keeper.h.
std::shared_ptr<SettingsKeeper> make_settings_keeper(ConfigStore& config, AccessControl& access,
                                                     ClientRegistry& clients, Clock& clock);
/// See server/services/health/health_board.h.
std::shared_ptr<HealthBoard> make_health_board();
/// See server/services/stats/traffic.h.
std::shared_ptr<Traffic> make_traffic();

/// An atomic that can be copied while the context is being made.
template <class T>
struct ContextAtomic : std::atomic<T> {
  ContextAtomic(T value) : std::atomic<T>(value) {}
  ContextAtomic(const ContextAtomic& other) : std::atomic<T>(other.load()) {}
  using std::atomic<T>::operator=;
  T operator->() const { return this->load(); }
};

/// A form of CLUSTER SECRET (server/node/cluster_secret.h).
struct SecretRequest {
  enum class Action : uint8_t { kShow, kSet, kRotate, kFinish };
  Action action = Action::kShow;
  std::string_view secret = {};
  bool is_forced = false;
};

struct ServerContext {
  ConfigStore& config;
  Keyspace& keyspace;
  Engine& engine;
  Clock& clock;
  ClientRegistry& clients;
  PubSub& pubsub;
  ServerStats& stats;
  SlowLog& slowlog;
  LatencyMonitor& latency;
  Snapshots& snapshots;
  PauseState& pause;
  Durability& durability;
  const PurgePolicy& purge;

  std::string run_id;       // 40 hex digits, new at every start
  std::string config_file;  // absolute, or empty
  std::string executable;
  ContextAtomic<uint16_t> port = 0;  // for clients; 0: none
  uint64_t started_ms = 0;           // wall
  size_t io_threads = 1;

  /// Ends the process in good order, soon. Empty: the node is part of a program, which alone may.
  std::function<void(ShutdownRequest)> shutdown;
  /// Of io_threads, those that serve clients at the moment.
  std::function<size_t()> active_io_threads;
  /// Makes every I/O thread stop for that long (DEBUG SLEEP).
  std::function<void(uint64_t micros)> stall;
  /// Has a worker apply the pending spools now, and not only at the next timer. May be empty.
  std::function<void()> apply_spools = {};
  /// Holds up who guesses passwords.
  std::unique_ptr<LoginThrottle> logins = std::make_unique<LoginThrottle>();
  /// Never null.
  std::shared_ptr<Scripting> scripting = make_scripting();
  /// Never null.
  std::shared_ptr<AccessControl> access = make_access_control(config);
  /// Never null.
  std::shared_ptr<SettingsKeeper> settings = make_settings_keeper(config, *access, clients, clock);
  /// Never null.
  std::shared_ptr<TlsContexts> tls = std::make_shared<TlsContexts>();
  /// Reads the files of TLS again. On an error the old certificates stay in use.
  std::function<Status()> reload_certificates = {};
  /// In a cluster: CLUSTER SECRET. Returns the secret for kShow.
  std::function<Result<std::string>(const SecretRequest&)> cluster_secret = {};
  /// Null unless the node is part of a cluster or of a replica set. A standalone node may get this and
  /// the next two later, in this order, while no request runs.
  ContextAtomic<Cluster*> cluster = nullptr;
  /// `cluster` is a replica set: a member passes its clients' requests on (server/dispatch/relay.h).
  ContextAtomic<bool> forwards_requests = false;
  /// Null unless in a cluster: what clients that know none have for others goes by it.
  ContextAtomic<ProxyPool*> proxy = nullptr;
  /// Null while the node starts or stops.
  ContextAtomic<Sites*> sites = nullptr;
  /// Null in a cluster.
  Follower* follower = nullptr;
  /// Null while the node starts.
  ReplicaFeed* feed = nullptr;
  /// Null when the node keeps no trees ('merkle-trees no').
  RowTrees* trees = nullptr;
  /// Null in tests that run no server.
  StoreMender* mender = nullptr;
  /// Never null.
  std::shared_ptr<KeyWatch> watch = make_key_watch(keyspace, pubsub, clients);
  /// Never null.
  std::shared_ptr<Evictor> evictor = make_evictor(keyspace, config, clock, durability, latency);
  /// Never null.
  std::shared_ptr<DiskReserve> disk = make_disk_reserve();
  /// Never null.
  std::shared_ptr<StoreRewriter> rewriter = make_store_rewriter(engine, clock);
  /// Never null.
  std::shared_ptr<HealthBoard> health = make_health_board();
  /// Never null.
  std::shared_ptr<Traffic> traffic = make_traffic();
  /// Whether the timer takes expired keys out of the counts (DEBUG SET-ACTIVE-EXPIRE).
  ContextAtomic<bool> expires_actively = true;
  /// The node is about to stop, and takes no new work.
  ContextAtomic<bool> is_draining = false;
  /// This site has lost deletions under an older version (server/sites/lost_deletions.h).
  ContextAtomic<bool> has_lost_deletions = false;
  /// Unix time at which the first of its certificates expires. 0: it has none.
  ContextAtomic<int64_t> certificates_expire_s = 0;

  /// Whether clients see a cluster, with its rules about slots.
  bool has_slots() const { return cluster != nullptr && !forwards_requests; }
  /// How many databases clients may select.
  uint32_t databases() const;
};

/// An Evictor::Admission. It refuses on a replica, while writes are paused, and after a disk error.
std::function<bool(EvictionTerms*)> eviction_admission(const ServerContext& server);

}  // namespace syntropy

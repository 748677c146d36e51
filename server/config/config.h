// Config: every setting of a node as plain typed fields, with defaults and units.
//
// A Config is a value. The node reads one at start (server/config/load.h) and publishes it, and
// each later version that CONFIG SET makes, as an immutable snapshot through a ConfigStore
// (server/config/config_store.h). Which option name sets which field, its bounds and whether it may
// change at run time stand in one place: server/config/option_table.cc. What each option means to a
// user stands in docs/configuration.md.
//
// Units: sizes are bytes, durations carry their unit in the name. "0 = ..." says what zero means.
//
// Thread safety: a value; a published snapshot is never written again, so any thread may read it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rpc/tls_context.h"
#include "server/config/eviction_policy.h"
#include "server/config/write_acks.h"
#include "storage/engine/rocks/rocks_options.h"  // WalRecovery

namespace syntropy {

inline constexpr std::uint64_t kKiB = 1024;
inline constexpr std::uint64_t kMiB = 1024 * kKiB;
inline constexpr std::uint64_t kGiB = 1024 * kMiB;

enum class LogLevel : std::uint8_t { kDebug, kVerbose, kNotice, kWarning, kNothing };
enum class LogFormat : std::uint8_t { kLegacy, kLogfmt, kJson };
enum class FsyncPolicy : std::uint8_t { kAlways, kEverySecond, kNever };
enum class Compression : std::uint8_t { kNone, kSnappy, kLz4, kZstd };
enum class Supervision : std::uint8_t { kNone, kSystemd, kAuto, kUpstart };
enum class DebugCommand : std::uint8_t { kNo, kYes, kLocal };

/// One address to listen on. `address` is an IPv4 or IPv6 literal or a host name, `*` for every
/// IPv4 interface, `::*` for every IPv6 interface. When it cannot be bound, an optional address is
/// skipped if this machine does not have it; any other address stops the start.
struct BindAddress {
  std::string address;
  bool optional = false;
  bool operator==(const BindAddress&) const = default;
};

/// A client whose unsent replies exceed `hard_bytes`, or `soft_bytes` for `soft_seconds` without a
/// break, is closed. 0 = no such limit.
struct OutputLimit {
  std::uint64_t hard_bytes = 0;
  std::uint64_t soft_bytes = 0;
  std::uint64_t soft_seconds = 0;
  bool operator==(const OutputLimit&) const = default;
};

/// Which OutputLimit applies to a client; the index into ClientConfig::output_limits.
enum class ClientClass : std::uint8_t { kNormal = 0, kReplica = 1, kPubSub = 2 };
inline constexpr std::size_t kClientClassCount = 3;

/// A size in bytes or, when `percent` is not 0, in percent (1..100) of the machine's memory.
struct MemoryLimit {
  std::uint64_t bytes = 0;
  unsigned percent = 0;
  /// Bytes; 0 = no limit. `total_bytes` is the memory this process may use: the machine's, or its
  /// control group's where that is less.
  std::uint64_t resolve(std::uint64_t total_bytes) const;
  bool operator==(const MemoryLimit&) const = default;
};

struct NetworkConfig {
  std::vector<BindAddress> bind = {{"127.0.0.1", false}, {"::1", true}};
  int port = 7379;                // 0 = no TCP listener
  std::string unix_socket;        // path; empty = none
  unsigned unix_socket_perm = 0;  // mode bits; 0 = what the umask leaves
  int tcp_backlog = 511;          // entries of the accept queue
  int tcp_keepalive_s = 300;      // 0 = no keepalive probes
  /// Without a password, only loopback and unix socket clients are served.
  bool protected_mode = true;
  bool operator==(const NetworkConfig&) const = default;
};

// A secret that a file holds stands beside the path of the file, which is what CONFIG REWRITE
// writes down. The path is empty when the secret was given as it is.

struct SecurityConfig {
  std::string require_pass;  // empty = no password
  std::string require_pass_file;
  std::vector<std::vector<std::string>> users;  // the `user` lines: a name, then rules
  std::string acl_file;                         // empty = none
  std::uint64_t acl_log_max_len = 128;          // entries
  bool acl_all_channels = false;                // a new user has them
  /// (name, new name) in the order given; an empty new name removes the command.
  std::vector<std::pair<std::string, std::string>> rename_command;
  DebugCommand enable_debug_command = DebugCommand::kNo;
  bool operator==(const SecurityConfig&) const = default;
};

struct TlsConfig {
  int port = 0;           // 0 = no TLS listener
  int announce_port = 0;  // 0 = port
  bool only = false;      // no TCP connection without TLS, in or out
  bool cluster = false;
  bool replication = false;
  TlsSettings server;
  TlsIdentity client;  // for outgoing connections; empty = that of `server`

  bool between_nodes() const { return only || cluster; }
  bool to_upstream() const { return only || replication; }
  bool operator==(const TlsConfig&) const = default;
};

struct ClientConfig {
  std::uint32_t max_clients = 10000;
  int timeout_s = 0;                   // an idle client is closed after this; 0 = never
  int authentication_timeout_s = 600;  // one that has yet to give the password is; 0 = never
  std::uint64_t proto_max_bulk_len = 512 * kMiB;
  std::uint64_t request_budget = 128 * kMiB;  // RequestBudget::Limits::base_bytes
  std::uint64_t query_buffer_limit = 1 * kGiB;
  std::array<OutputLimit, kClientClassCount> output_limits = {
      OutputLimit{1 * kGiB, 256 * kMiB, 60},
      OutputLimit{256 * kMiB, 64 * kMiB, 60},
      OutputLimit{32 * kMiB, 8 * kMiB, 60},
  };
  /// Bound on the buffers of all clients together; the largest are closed first.
  MemoryLimit max_memory{0, 25};

  const OutputLimit& output_limit(ClientClass c) const {
    return output_limits[static_cast<std::size_t>(c)];
  }
  bool operator==(const ClientConfig&) const = default;
};

struct ScriptConfig {
  std::int64_t busy_reply_threshold_ms = 5000;  // 0 = others wait, and never get BUSY
  std::uint64_t memory_limit = 1 * kGiB;        // of one running script
  std::uint64_t cache_size = 64 * kMiB;         // of all cached scripts
  bool operator==(const ScriptConfig&) const = default;
};

struct GeneralConfig {
  int databases = 16;           // 1..65536
  int io_threads = 0;           // 0 = auto: as needed, up to one per core
  int read_threads = 4;         // workers that read rows missing in memory
  int hz = 10;                  // rounds per second of periodic work, 1..500
  int shutdown_timeout_s = 10;  // how long a shutdown waits for replies to leave; 0 = not at all
  std::string pid_file;         // empty = none, or kDaemonPidFile for a daemon
  Supervision supervised = Supervision::kNone;
  bool daemonize = false;  // has no effect under a supervisor
  std::uint64_t stream_idmp_duration_s = 100;  // for streams without XCFGSET
  std::uint64_t stream_idmp_max_size = 100;    // messages of each producer

  /// `io_threads`, or `cores` (at least 1) when it is auto.
  int effective_io_threads(unsigned cores) const;
  bool operator==(const GeneralConfig&) const = default;
};

inline constexpr int kSyslogUser = 8;

struct LogConfig {
  LogLevel level = LogLevel::kNotice;
  LogFormat format = LogFormat::kLegacy;
  std::string file;     // empty = standard output; of a daemon, nowhere
  bool syslog = false;  // log there as well
  std::string syslog_ident = "syntropy";
  int syslog_facility = 0;  // 0..7 = local0..local7, kSyslogUser = user
  bool operator==(const LogConfig&) const = default;
};

/// How the memory of the store is divided at the start, in bytes.
struct StoreMemory {
  std::uint64_t write_buffer = 0;  // of which there are up to three
  std::uint64_t block_cache = 0;
  std::uint64_t row_cache = 0;
  bool adapts =
      false;  // the server may move memory from one cache to the other, and give some back

  std::uint64_t all() const { return 3 * write_buffer + block_cache + row_cache; }
};

struct StorageConfig {
  std::string dir = "./data";  // created when missing
  FsyncPolicy append_fsync = FsyncPolicy::kAlways;
  WalRecovery wal_recovery = WalRecovery::kStrict;
  bool merkle_trees = true;
  std::int64_t cold_check_seconds = 604800;  // for one pass over all rows; 0 = off
  /// Memory that this process may use, by which auto goes. No option: the server sets it.
  std::uint64_t memory_bytes = std::numeric_limits<std::uint64_t>::max();
  /// Among how many nodes the memory and the caches are divided. No option: the server sets it.
  std::uint64_t memory_shares = 1;
  MemoryLimit max_memory;                          // of the store; 0 = auto: half of memory_bytes
  std::optional<std::uint64_t> block_cache_size;   // nullopt = auto
  std::optional<std::uint64_t> row_cache_size;     // nullopt = auto, 0 = no row cache
  std::optional<std::uint64_t> write_buffer_size;  // nullopt = auto
  int max_background_jobs = 3;                     // flushes and compactions at one time
  int max_open_files = -1;                         // -1 = keep all table files open
  Compression compression = Compression::kLz4;
  std::optional<Compression> bottommost_compression;  // nullopt = auto: same as `compression`
  int bloom_bits_per_key = 20;                        // 0 = no bloom filters
  std::uint64_t block_size = 8 * kKiB;
  std::uint64_t bytes_per_sync = 1 * kMiB;  // 0 = leave write-back to the operating system
  std::uint64_t target_file_size = 64 * kMiB;
  std::uint64_t snapshots_to_keep = 2;  // 0 = all
  std::optional<std::uint64_t> disk_reserve;  // bytes; nullopt = auto, 0 = none
  /// A remote version's clock further ahead than this does not drag ours along (counted, alarmed).
  std::uint64_t max_clock_drift_ms = 60000;

  std::uint64_t effective_max_memory() const;  // at least 32 MiB
  /// What isn't set itself has its share of effective_max_memory(): a write buffer 1/12 up to 64 MiB,
  /// or 1/32 if that is more, within 4..512 MiB; the block cache a quarter of what three of these
  /// leave, and the row cache the rest.
  /// If block_cache_size is set and max_memory isn't, all goes by that: the row cache is as large, a
  /// write buffer a quarter of what it has beyond 32 MiB.
  StoreMemory memory() const;
  Compression effective_bottommost_compression() const {
    return bottommost_compression.value_or(compression);
  }
  bool operator==(const StorageConfig&) const = default;
};

struct EvictionConfig {
  EvictionPolicy policy = EvictionPolicy::kNone;
  std::uint64_t max_stored_bytes = 0;  // 0 = see Config::stored_bytes_limit()
  std::uint64_t evict_down_to = 0;     // the lowest limit that may evict much at once; 0 = none may
  std::uint32_t samples = 5;           // at least 1
  std::uint32_t lfu_log_factor = 10;
  std::uint32_t lfu_decay_minutes = 1;  // 0 = never
  bool operator==(const EvictionConfig&) const = default;
};

struct MonitorConfig {
  std::int64_t slowlog_log_slower_than_us = 10000;    // 0 = log all, -1 = log none
  std::uint64_t slowlog_max_len = 128;                // entries
  std::int64_t large_request_bytes = kMiB;            // 0 = log all, -1 = log none
  std::int64_t large_reply_bytes = kMiB;              // 0 = log all, -1 = log none
  std::uint64_t large_request_max_len = 128;          // entries
  std::uint64_t large_reply_max_len = 128;            // entries
  std::uint64_t backup_max_age_s = 93'600;            // 0 = no age is a problem
  std::uint64_t latency_monitor_threshold_ms = 0;     // 0 = off
  std::uint32_t keyspace_events = 0;                  // bits of EventClass
  std::uint64_t tracking_table_max_keys = 1'000'000;  // 0: no limit
  bool latency_tracking = true;
  std::vector<double> latency_tracking_percentiles = {50, 99, 99.9};  // 0..100 each
  int dashboard_port = 0;                                             // 0 = off
  std::string dashboard_bind = "127.0.0.1";
  int probe_port = 0;  // 0 = none
  bool dashboard_read_only = false;
  bool operator==(const MonitorConfig&) const = default;
};

struct BackupConfig {
  std::string to;           // a folder or s3://BUCKET/PREFIX; empty = the node archives nothing
  std::string key_file;     // empty = no encryption
  std::string s3_endpoint;  // empty = by the environment, or Amazon's
  std::uint32_t every_s = 86'400;  // between two full backups
  std::uint32_t keep_days = 7;     // 0 = for ever
  bool operator==(const BackupConfig&) const = default;
};

struct ReplicationConfig {
  std::uint64_t backlog_size = kGiB;  // see Config::kept_log_bytes() and backlog_bytes()
  int ping_replica_period_s = 10;
  int timeout_s = 60;
  std::uint64_t anti_entropy_rate = 0;      // bytes a second; 0 = no bound
  std::uint64_t anti_entropy_row_rate = 0;  // rows a second; 0 = no bound
  int anti_entropy_interval_s = 60;         // 0 = never
  std::uint64_t min_replicas_to_write = 0;  // 0 = none needed
  std::string master_user;                  // to follow a redis-server; empty = "default"
  std::string master_auth;                  // empty = it wants no password
  std::string master_auth_file;
  bool leave_out = false;           // of its keys, those of types that aren't here
  int min_replicas_max_lag_s = 10;  // 0 = min_replicas_to_write doesn't count
  bool operator==(const ReplicationConfig&) const = default;
};

/// What a client is told whose request is for another node: where that is, or the reply.
enum class ClusterRouting : std::uint8_t { kRedirect, kProxy };

struct ClusterTls {
  std::string cert_file;
  std::string key_file;
  std::string ca_cert_file;
  bool operator==(const ClusterTls&) const = default;
};

struct ClusterConfig {
  bool enabled = false;
  int port = 0;  // of the bus; 0 = the client port + kClusterPortDistance
  std::uint64_t node_timeout_ms = 2000;
  std::string secret;  // empty = peers are taken as what they say
  std::string secret_file;
  ClusterTls tls;  // all empty = no TLS
  // What other nodes are told of this one; empty or 0 = what it really is.
  std::string announce_ip;
  std::string announce_hostname;
  int announce_port = 0;
  int announce_bus_port = 0;
  ClusterRouting routing = ClusterRouting::kRedirect;  // of clients on `port`
  int proxy_port = 0;                                  // whose clients are always kProxy; 0 = none
  bool proxy_splits = false;                           // requests with keys of several slots
  bool require_full_coverage = false;
  bool allow_reads_when_down = false;
  bool slot_stats = false;
  std::int64_t slot_migration_log_max_len = 1000;
  std::int64_t slot_migration_percent = 12;
  bool allow_pubsubshard_when_down = true;
  std::string sentinel_master_name;  // empty = primaries are known by their shard ids alone
  bool replica_no_failover = false;
  bool allow_replica_migration = true;
  WriteAcks write_acks = WriteAcks::kMajority;
  std::uint64_t write_acks_timeout_ms = 10000;
  bool tls_optional = false;
  bool prefers_hostnames = false;  // cluster-preferred-endpoint-type
  int databases = 1;               // that clients of a cluster may select
  std::int64_t migration_barrier = 1;
  std::int64_t replica_priority = 100;
  std::string zone;  // availability-zone

  std::string replica_set;  // its name; empty = none. In a cluster, the set that it has grown from
  bool is_witness = false;
  bool leaves_set = false;  // a member's store becomes that of a single node
  int set_port = 0;  // on which a replica set is one primary; 0 = none
  std::string seeds;  // as server/config/seeds.h reads them
  int shards = 0;     // 0 = the cluster is made by hand
  int replicas = 2;   // of each primary

  /// Whether the node is a member of a replica set: a cluster of one shard, whose members pass
  /// requests on to their primary.
  bool is_set() const { return !replica_set.empty() && !enabled; }
  /// Whether the node has a bus, and a log for other nodes.
  bool has_peers() const { return enabled || is_set(); }
  bool operator==(const ClusterConfig&) const = default;
};
inline constexpr int kClusterPortDistance = 10000;

struct MachineConfig {
  bool is_front = false;  // the option `machine`
  std::string front_id;   // of a node that a front has started; empty = it is none
  int shards = 1;
  int lost_after_s = 600;  // 0 = never
  int ports = 0;           // 0 = kPortsPerShard for each shard
  bool placement = true;

  static constexpr int kPortsPerShard = 8;
  /// Whether the process is a front or one of its nodes.
  bool is_part() const { return is_front || !front_id.empty(); }
  int effective_ports() const { return ports != 0 ? ports : kPortsPerShard * shards; }
  /// Among how many nodes a machine divides its memory: three for each primary, and one that comes or goes.
  std::uint64_t node_shares() const { return 3 * static_cast<std::uint64_t>(shards) + 1; }
  bool operator==(const MachineConfig&) const = default;
};

struct SiteConfig {
  int port = 0;                  // 0 = the client port plus 20000
  std::string announce_address;  // host or host:port; empty = by `bind`
  ClusterTls tls;
  std::uint64_t rate = 0;                   // bytes a second for each link; 0 = no bound
  std::uint64_t log_size = std::uint64_t{1} << 30;  // 0 = none of the log goes to disk
  int max_absence_s = 30 * 24 * 60 * 60;  // 0 = an edge is never retired for that
  std::vector<std::string> channels;      // glob patterns
  bool operator==(const SiteConfig&) const = default;
};

struct Config {
  NetworkConfig network;
  SecurityConfig security;
  TlsConfig tls;
  ClientConfig clients;
  GeneralConfig general;
  ScriptConfig scripts;
  LogConfig log;
  StorageConfig storage;
  EvictionConfig eviction;
  MonitorConfig monitor;
  BackupConfig backup;
  ReplicationConfig replication;
  ClusterConfig cluster;
  MachineConfig machine;
  SiteConfig site;
  /// Options of Redis that have no effect here, by name, where they differ from their defaults: for
  /// CONFIG GET and REWRITE.
  std::map<std::string, std::string, std::less<>> without_effect;

  /// The port to which other nodes send clients; 0 = none.
  int client_port() const { return tls.between_nodes() && tls.port != 0 ? tls.port : network.port; }
  /// Whether the options that hold for a whole replica set hold for all nodes here.
  bool shares_options() const { return !cluster.replica_set.empty() || machine.is_part(); }
  /// The bus' port; 0 = any free one. Above 65535 when the client port leaves no room for it.
  int effective_cluster_port() const;
  /// `max-stored-bytes` if it is set; else `maxmemory` if the policy evicts. 0 = no limit.
  std::uint64_t stored_bytes_limit() const;
  /// `repl-backlog-size` as the write-ahead log that a member keeps on disk for replicas. At its default value, at
  /// most an eighth of the free space, if that is known.
  std::uint64_t kept_log_bytes(std::optional<std::uint64_t> free_disk_bytes) const;
  /// `repl-backlog-size` as the memory for other sites, and for a redis-server that follows. At its default
  /// value, at most 64 MiB and an eighth of the store's memory.
  std::uint64_t backlog_bytes() const;
  bool operator==(const Config&) const = default;
};

}  // namespace syntropy

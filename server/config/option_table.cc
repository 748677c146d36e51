// The options themselves, by group. To add one: a field in config.h, an entry here, and the two
// generated documents (see help.h).
#include <fmt/format.h>
#include <sys/un.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/config/config.h"
#include "server/config/option_builders.h"
#include "server/config/options.h"
#include "server/config/values.h"

namespace syntropy {
namespace {

constexpr std::int64_t kMaxInt = std::numeric_limits<int>::max();
constexpr std::int64_t kMaxInt64 = std::numeric_limits<std::int64_t>::max();
constexpr std::uint64_t kMaxBytes = std::numeric_limits<std::int64_t>::max();

constexpr auto kAtStart = TableBuilder::kAtStart;
constexpr auto kChangeable = TableBuilder::kChangeable;
constexpr auto kSensitive = TableBuilder::kSensitive;
constexpr auto kOfSet = TableBuilder::kOfSet;
constexpr auto kOfSetOnceChanged = TableBuilder::kOfSetOnceChanged;

template <class Enum>
constexpr int number(Enum value) {
  return static_cast<int>(value);
}

/// unix(7): an address has room for so much, and for a NUL.
Status check_socket_path(const std::string& path) {
  constexpr std::size_t kMostBytes = sizeof(sockaddr_un::sun_path) - 1;
  if (path.size() <= kMostBytes) return {};
  return Status::invalid_argument(
      fmt::format("argument must be a path of at most {} bytes", kMostBytes));
}

void add_network(TableBuilder& table) {
  table.begin(OptionGroup::kNetwork);
  table.add("bind", kChangeable,
            "Addresses to listen on; '*' is every IPv4 and '::*' every IPv6 interface. A leading "
            "'-' makes an address optional.",
            bind_option());
  table.add("port", kChangeable, "TCP port; 0 disables it.",
            integer_option(SYNTROPY_FIELD(std::int64_t, network.port), "port", 0, 65535));
  table.add(
      "unixsocket", kAtStart, "Path of a unix socket to listen on as well; none when empty.",
      string_option(SYNTROPY_FIELD(std::string, network.unix_socket), "<path>", check_socket_path));
  table.add("unixsocketperm", kAtStart, "File mode of the unix socket; 0 uses the umask.",
            octal_option(SYNTROPY_FIELD(unsigned, network.unix_socket_perm)));
  table.add(
      "tcp-backlog", kAtStart,
      "Maximum number of connections waiting to be accepted; the kernel may lower it.",
      integer_option(SYNTROPY_FIELD(std::int64_t, network.tcp_backlog), "connections", 1, kMaxInt));
  table.add(
      "tcp-keepalive", kChangeable,
      "Idle time before TCP keepalive probes are sent; 0 disables them.",
      integer_option(SYNTROPY_FIELD(std::int64_t, network.tcp_keepalive_s), "seconds", 0, kMaxInt));
  table.add("protected-mode", kChangeable | kOfSetOnceChanged,
            "If no password is set, refuse clients from other machines.",
            bool_option(SYNTROPY_FIELD(bool, network.protected_mode)));
}

void add_security(TableBuilder& table) {
  table.begin(OptionGroup::kSecurity);
  const SecretFields password{SYNTROPY_FIELD(std::string, security.require_pass),
                              SYNTROPY_FIELD(std::string, security.require_pass_file)};
  table.add("requirepass", kChangeable | kSensitive | kOfSet,
            "Password that clients must give with AUTH or HELLO; none when empty.",
            secret_option(password, "<password>"));
  table.add("requirepass-file", kAtStart, "File that holds the password, in place of requirepass.",
            secret_file_option(password));
  table.add("rename-command", kAtStart | kOfSet,
            "Renames a command; the name \"\" removes it. May be repeated.",
            rename_command_option());
  table.add("enable-debug-command", kAtStart | kOfSet,
            "Who may use DEBUG: nobody, everybody, or clients on this machine.",
            enum_option(SYNTROPY_FIELD(int, security.enable_debug_command),
                        {{"no", number(DebugCommand::kNo)},
                         {"yes", number(DebugCommand::kYes)},
                         {"local", number(DebugCommand::kLocal)}}));
  add_access_options(table);
}

void add_clients(TableBuilder& table) {
  table.begin(OptionGroup::kClients);
  table.add("maxclients", kChangeable | kOfSetOnceChanged, "Maximum number of connected clients.",
            integer_option(SYNTROPY_FIELD(std::int64_t, clients.max_clients), "clients", 1,
                           std::numeric_limits<std::uint32_t>::max()));
  table.add("timeout", kChangeable | kOfSet, "Idle time after which a client is closed; 0 disables it.",
            integer_option(SYNTROPY_FIELD(std::int64_t, clients.timeout_s), "seconds", 0, kMaxInt));
  table.add("authentication-timeout", kChangeable | kOfSet,
            "Time a client has to authenticate; 0 is no limit. If 90% of maxclients are in use, it "
            "is ten seconds.",
            integer_option(SYNTROPY_FIELD(std::int64_t, clients.authentication_timeout_s),
                           "seconds", 0, kMaxInt));
  table.add(
      "proto-max-bulk-len", kChangeable | kOfSet, "Maximum size of an argument or value.",
      memory_option(SYNTROPY_FIELD(std::uint64_t, clients.proto_max_bulk_len), kMiB, kMaxBytes));
  table.add("request-budget", kChangeable | kOfSetOnceChanged,
            "Memory that a request may use beyond four times the data that it sends and reads. The "
            "limit on its work grows with it.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, clients.request_budget), kMiB, kMaxBytes));
  table.add(
      "client-query-buffer-limit", kChangeable | kOfSet,
      "A client whose unexecuted input exceeds this is closed.",
      memory_option(SYNTROPY_FIELD(std::uint64_t, clients.query_buffer_limit), kMiB, kMaxBytes));
  table.add("client-output-buffer-limit", kChangeable | kOfSet,
            "Per class (normal, replica, pubsub): a client whose unread replies exceed <hard>, or "
            "<soft> for <seconds>, is closed. 0 is no limit. May be repeated.",
            output_limits_option());
  table.add("maxmemory-clients", kChangeable | kOfSetOnceChanged,
            "Limit on all client buffers together, in bytes or percent of available memory. The "
            "largest clients are closed first. 0 is no limit.",
            memory_limit_option(SYNTROPY_FIELD(MemoryLimit, clients.max_memory)));
}

void add_general(TableBuilder& table) {
  table.begin(OptionGroup::kGeneral);
  Option include;
  include.argument = "<path>";
  include.many_arguments = true;
  include.file_only = true;
  table.add("include", kAtStart,
            "Reads another file here. A pattern with '*', '?' or '[' reads all matches, if any. "
            "May be repeated.",
            std::move(include));
  table.add("databases", kAtStart, "Number of databases.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.databases), "count", 1, 65536));
  table.add(
      "io-threads", kAtStart,
      "Number of threads that serve clients; auto follows the load, up to one per available core.",
      integer_or_auto_option(SYNTROPY_FIELD(std::int64_t, general.io_threads), "count", 128));
  table.add("read-threads", kAtStart,
            "Threads that fetch rows from disk, so that no other client waits for them.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.read_threads), "count", 1, 256));
  table.add("hz", kChangeable, "Frequency of periodic work, such as checking idle clients.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.hz), "per second", 1, 500));
  table.add("shutdown-timeout", kChangeable,
            "How long a shutdown waits for pending replies; 0 does not wait.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.shutdown_timeout_s), "seconds", 0,
                           kMaxInt));
  table.add("pidfile", kAtStart,
            "File for the process id. If empty, only a daemon writes one: /var/run/syntropyd.pid.",
            string_option(SYNTROPY_FIELD(std::string, general.pid_file), "<path>"));
  table.add("daemonize", kAtStart,
            "Go to the background once the server is ready; has no effect under a supervisor.",
            bool_option(SYNTROPY_FIELD(bool, general.daemonize)));
  table.add("supervised", kAtStart,
            "Notify systemd (Type=notify) or upstart (expect stop) when the server is ready; auto "
            "detects the supervisor.",
            enum_option(SYNTROPY_FIELD(int, general.supervised),
                        {{"no", number(Supervision::kNone)},
                         {"systemd", number(Supervision::kSystemd)},
                         {"auto", number(Supervision::kAuto)},
                         {"upstart", number(Supervision::kUpstart)}}));
}

void add_compatibility(TableBuilder& table) {
  table.add("stream-idmp-duration", kChangeable | kOfSet,
            "How long a stream remembers a message of XADD with IDMP, unless XCFGSET has set that.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.stream_idmp_duration_s), "seconds",
                           1, 86400));
  table.add("stream-idmp-maxsize", kChangeable | kOfSet,
            "How many such messages a stream remembers of each producer.",
            integer_option(SYNTROPY_FIELD(std::int64_t, general.stream_idmp_max_size), "messages",
                           1, 10000));
}

void add_scripts(TableBuilder& table) {
  table.begin(OptionGroup::kScripts);
  Option threshold = integer_option(SYNTROPY_FIELD(std::int64_t, scripts.busy_reply_threshold_ms),
                                    "milliseconds", 0, INT64_MAX);
  threshold.alias = "lua-time-limit";
  table.add("busy-reply-threshold", kChangeable | kOfSet,
            "When a script has run this long, other clients get BUSY; with 0 they wait.",
            std::move(threshold));
  table.add(
      "script-memory-limit", kChangeable | kOfSet,
      "Memory limit for a script's interpreter, and for its writes. A script over it is rolled "
      "back.",
      memory_option(SYNTROPY_FIELD(std::uint64_t, scripts.memory_limit), 8 * kMiB, kMaxBytes));
  table.add("script-cache-size", kChangeable | kOfSet,
            "Size of the script cache for EVALSHA. Scripts from SCRIPT LOAD are never evicted.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, scripts.cache_size), kMiB, kMaxBytes));
}

void add_logging(TableBuilder& table) {
  table.begin(OptionGroup::kLogging);
  table.add("loglevel", kChangeable, "Lowest severity that is logged.",
            enum_option(SYNTROPY_FIELD(int, log.level), {{"debug", number(LogLevel::kDebug)},
                                                         {"verbose", number(LogLevel::kVerbose)},
                                                         {"notice", number(LogLevel::kNotice)},
                                                         {"warning", number(LogLevel::kWarning)},
                                                         {"nothing", number(LogLevel::kNothing)}}));
  table.add("log-format", kAtStart, "Form of a log line: plain text, key=value pairs, or JSON.",
            enum_option(SYNTROPY_FIELD(int, log.format), {{"legacy", number(LogFormat::kLegacy)},
                                                          {"logfmt", number(LogFormat::kLogfmt)},
                                                          {"json", number(LogFormat::kJson)}}));
  table.add(
      "logfile", kAtStart,
      "Log file; standard output if empty. If it is renamed or removed, a new one is created.",
      string_option(SYNTROPY_FIELD(std::string, log.file), "<path>"));
  table.add("syslog-enabled", kAtStart, "Also log to syslog.",
            bool_option(SYNTROPY_FIELD(bool, log.syslog)));
  table.add("syslog-ident", kAtStart, "Program name in syslog.",
            string_option(SYNTROPY_FIELD(std::string, log.syslog_ident), "<name>"));
  std::vector<EnumName> facilities = {{"user", kSyslogUser}};
  constexpr std::string_view kLocal[] = {"local0", "local1", "local2", "local3",
                                         "local4", "local5", "local6", "local7"};
  for (int i = 0; i < 8; ++i) facilities.push_back({kLocal[i], i});
  table.add("syslog-facility", kAtStart, "Syslog facility.",
            enum_option(SYNTROPY_FIELD(int, log.syslog_facility), std::move(facilities)));
}

void add_durability(TableBuilder& table) {
  table.begin(OptionGroup::kDurability);
  table.add("dir", kAtStart, "Data directory; created if missing.",
            string_option(SYNTROPY_FIELD(std::string, storage.dir), "<path>"));
  table.add("appendfsync", kChangeable | kOfSet,
            "When writes are synced to disk: before the reply, once a second, or when the system "
            "decides. Only with always does a single node keep all acknowledged writes in a power "
            "cut.",
            enum_option(SYNTROPY_FIELD(int, storage.append_fsync),
                        {{"everysec", number(FsyncPolicy::kEverySecond)},
                         {"always", number(FsyncPolicy::kAlways)},
                         {"no", number(FsyncPolicy::kNever)}}));
  table.add("wal-recovery", kAtStart,
            "If a log record is corrupt, strict refuses to start, and salvage recovers up to the "
            "last intact record.",
            enum_option(SYNTROPY_FIELD(int, storage.wal_recovery),
                        {{"strict", number(WalRecovery::kStrict)},
                         {"salvage", number(WalRecovery::kSalvage)}}));
  table.add("merkle-trees", kAtStart,
            "Maintain the Merkle trees that nodes need to compare their rows.",
            bool_option(SYNTROPY_FIELD(bool, storage.merkle_trees)));
  table.add("cold-check-interval", kChangeable,
            "The node reads all its data once in this time, and compares it with its Merkle trees "
            "to find damage early. 0 turns the check off.",
            integer_option(SYNTROPY_FIELD(std::int64_t, storage.cold_check_seconds), "seconds", 0,
                           31536000));
  table.add(
      "max-clock-drift-ms", kAtStart,
      "If another node's clock is further ahead than this, this node's clock does not follow it.",
      integer_option(SYNTROPY_FIELD(std::int64_t, storage.max_clock_drift_ms), "milliseconds", 1,
                     86400000));
}

std::vector<EnumName> compression_names() {
  return {{"lz4", number(Compression::kLz4)},
          {"zstd", number(Compression::kZstd)},
          {"snappy", number(Compression::kSnappy)},
          {"none", number(Compression::kNone)}};
}

/// bottommost-compression as a number: -1 is auto.
Field<int> bottommost_compression_field() {
  return {[](const Config& config) {
            const auto& value = config.storage.bottommost_compression;
            return value ? number(*value) : -1;
          },
          [](Config& config, int value) {
            config.storage.bottommost_compression.reset();
            if (value >= 0) config.storage.bottommost_compression = static_cast<Compression>(value);
          }};
}

void add_memory(TableBuilder& table) {
  using OptionalSize = std::optional<std::uint64_t>;
  table.begin(OptionGroup::kStorage);
  table.add("maxmemory", kChangeable | kOfSetOnceChanged,
            "Memory for the caches, write buffers, replication backlog and trees, in bytes or "
            "percent of available memory; at least 32mb. 0 is half of available memory. Limits the "
            "data on disk only if maxmemory-policy evicts.",
            memory_limit_option(SYNTROPY_FIELD(MemoryLimit, storage.max_memory)));
  table.add("block-cache-size", kAtStart,
            "Memory for blocks of the data files; auto is a share of maxmemory.",
            memory_or_auto_option(SYNTROPY_FIELD(OptionalSize, storage.block_cache_size), kMiB,
                                  kMaxBytes));
  table.add(
      "row-cache-size", kChangeable,
      "Memory for recently used rows; 0 disables the cache. auto is a share of maxmemory, or "
      "equals block-cache-size if only that is set.",
      memory_or_auto_option(SYNTROPY_FIELD(OptionalSize, storage.row_cache_size), 0, kMaxBytes));
  table.add(
      "write-buffer-size", kAtStart,
      "Size of a write buffer; up to three exist at a time. auto is a share of maxmemory, within "
      "4mb..512mb, and less on a small volume.",
      memory_or_auto_option(SYNTROPY_FIELD(OptionalSize, storage.write_buffer_size), kMiB, kGiB));
}

void add_eviction(TableBuilder& table) {
  std::vector<EnumName> policies;
  policies.reserve(kEvictionPolicyNames.size());
  for (const std::string_view name : kEvictionPolicyNames) {
    policies.push_back({name, static_cast<int>(policies.size())});
  }
  Option policy = enum_option(SYNTROPY_FIELD(int, eviction.policy), std::move(policies));
  policy.argument = "<policy>";
  table.add(
      "maxmemory-policy", kChangeable | kOfSet,
      "Which keys are deleted when the stored data exceed their limit: noeviction, allkeys-lru, "
      "allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random or volatile-ttl.",
      std::move(policy));
  table.add("max-stored-bytes", kChangeable | kOfSet,
            "Limit on the stored data, before compression. 0 is maxmemory if that is set and "
            "maxmemory-policy evicts, and no limit otherwise.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, eviction.max_stored_bytes), 0, kMaxBytes));
  table.add("evict-down-to", kChangeable | kOfSet,
            "A new policy or limit is refused if it would at once evict more than a fifth of the "
            "stored data. This option allows that for limits of at least this size; 0 allows it "
            "for none.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, eviction.evict_down_to), 0, kMaxBytes));
  table.add("maxmemory-samples", kChangeable | kOfSet,
            "Number of keys sampled per eviction; values above 64 count as 64.",
            integer_option(SYNTROPY_FIELD(std::int64_t, eviction.samples), "keys", 1, kMaxInt));
  table.add(
      "lfu-log-factor", kChangeable | kOfSet,
      "How slowly the frequency of a key rises under an LFU policy; 0 counts every use.",
      integer_option(SYNTROPY_FIELD(std::int64_t, eviction.lfu_log_factor), "factor", 0, kMaxInt));
  table.add("lfu-decay-time", kChangeable | kOfSet,
            "Idle time in which the frequency of a key falls by one; 0 is never.",
            integer_option(SYNTROPY_FIELD(std::int64_t, eviction.lfu_decay_minutes), "minutes", 0,
                           kMaxInt));
}

/// -1, or enough for RocksDB to work with.
Option max_open_files_option() {
  static constexpr int kLeast = 64;
  Option option =
      integer_option(SYNTROPY_FIELD(std::int64_t, storage.max_open_files), "count", -1, kMaxInt);
  option.set = [set = option.set](Config& config, const Option::Arguments& arguments) {
    Config changed = config;
    const Status status = set(changed, arguments);
    if (!status.ok()) return status;
    const int files = changed.storage.max_open_files;
    if (files >= 0 && files < kLeast) {
      return Status::invalid_argument(fmt::format("argument must be -1 or at least {}", kLeast));
    }
    config = std::move(changed);
    return Status();
  };
  return option;
}

void add_files(TableBuilder& table) {
  table.add(
      "max-background-jobs", kAtStart, "Maximum number of concurrent flushes and compactions.",
      integer_option(SYNTROPY_FIELD(std::int64_t, storage.max_background_jobs), "count", 1, 64));
  table.add("max-open-files", kAtStart,
            "Maximum number of open data files, at least 64; -1 is no limit.",
            max_open_files_option());
  table.add("compression", kAtStart,
            "How data files are compressed. With none, no commit in the log is compressed either.",
            enum_option(SYNTROPY_FIELD(int, storage.compression), compression_names()));
  auto bottommost = compression_names();
  bottommost.insert(bottommost.begin(), {"auto", -1});
  table.add("bottommost-compression", kAtStart,
            "Compression of the oldest and largest data files; auto follows 'compression'.",
            enum_option(bottommost_compression_field(), std::move(bottommost)));
  table.add(
      "bloom-bits-per-key", kAtStart,
      "Bloom filter bits per key; 10 gives 1% false positives, 0 disables the filter.",
      integer_option(SYNTROPY_FIELD(std::int64_t, storage.bloom_bits_per_key), "bits", 0, 32));
  table.add("block-size", kAtStart,
            "Size of a data block. Larger blocks compress better, but each read costs more.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, storage.block_size), kKiB, kMiB));
  table.add(
      "bytes-per-sync", kAtStart,
      "Start write-back to disk after this many bytes, to avoid bursts; 0 leaves it to the system.",
      memory_option(SYNTROPY_FIELD(std::uint64_t, storage.bytes_per_sync), 0, kGiB));
  table.add("target-file-size", kAtStart, "Size of a data file of the first sorted level.",
            memory_option(SYNTROPY_FIELD(std::uint64_t, storage.target_file_size), kMiB, kGiB));
  table.add(
      "snapshots-to-keep", kChangeable,
      "Number of snapshots kept after SAVE or BGSAVE; 0 keeps all.",
      integer_option(SYNTROPY_FIELD(std::int64_t, storage.snapshots_to_keep), "count", 0, kMaxInt));
  using OptionalSize = std::optional<std::uint64_t>;
  table.add(
      "disk-reserve", kChangeable,
      "Free space that is kept for deletions, compactions and restarts. Writes that add data are "
      "refused before it is touched. auto goes by the sizes of the volume and the store; 0 keeps "
      "none.",
      memory_or_auto_option(SYNTROPY_FIELD(OptionalSize, storage.disk_reserve), 0, kMaxBytes));
}

void add_backups(TableBuilder& table) {
  table.begin(OptionGroup::kBackups);
  table.add(
      "backup-to", kAtStart | kOfSet,
      "Folder or s3://BUCKET/PREFIX in which the primary keeps full backups and an archive of "
      "every write; none when empty. All members of a set must reach the same one.",
      string_option(SYNTROPY_FIELD(std::string, backup.to), "<folder>"));
  table.add("backup-keep-days", kAtStart | kOfSet,
            "Every moment of so many days can be restored; 0 deletes no backup.",
            integer_option(SYNTROPY_FIELD(std::int64_t, backup.keep_days), "days", 0, 36'500));
  table.add("backup-every", kAtStart | kOfSet, "Time between two full backups.",
            integer_option(SYNTROPY_FIELD(std::int64_t, backup.every_s), "seconds", 1, kMaxInt));
  table.add("backup-encryption-key-file", kAtStart,
            "File with the key that encrypts the backups; they are not encrypted when empty.",
            string_option(SYNTROPY_FIELD(std::string, backup.key_file), "<path>"));
  table.add("backup-s3-endpoint", kAtStart,
            "URL of an object store that is not Amazon's; when empty, AWS_ENDPOINT_URL_S3 or "
            "AWS_ENDPOINT_URL.",
            string_option(SYNTROPY_FIELD(std::string, backup.s3_endpoint), "<url>"));
  table.add("backup-max-age", kChangeable,
            "Once a backup was taken, it is a problem if the last one is older; 0 is off.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.backup_max_age_s), "seconds", 0,
                           kMaxInt));
}

void add_command_logs(TableBuilder& table) {
  Option slower = integer_option(SYNTROPY_FIELD(std::int64_t, monitor.slowlog_log_slower_than_us),
                                 "microseconds", -1, kMaxInt64);
  slower.alias = "commandlog-execution-slower-than";
  table.add("slowlog-log-slower-than", kChangeable | kOfSet,
            "Slower commands are recorded in SLOWLOG; 0 records all, -1 none.", std::move(slower));
  Option length = integer_option(SYNTROPY_FIELD(std::int64_t, monitor.slowlog_max_len), "entries",
                                 0, kMaxInt64);
  length.alias = "commandlog-slow-execution-max-len";
  table.add("slowlog-max-len", kChangeable | kOfSet, "Maximum number of SLOWLOG entries.",
            std::move(length));
  table.add("commandlog-request-larger-than", kChangeable | kOfSet,
            "Larger requests are recorded in COMMANDLOG; 0 records all, -1 none.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.large_request_bytes), "bytes", -1,
                           kMaxInt64));
  table.add("commandlog-large-request-max-len", kChangeable | kOfSet,
            "Maximum number of large requests in COMMANDLOG.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.large_request_max_len), "entries",
                           0, kMaxInt64));
  table.add("commandlog-reply-larger-than", kChangeable | kOfSet,
            "Commands with larger replies are recorded in COMMANDLOG; 0 records all, -1 none.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.large_reply_bytes), "bytes", -1,
                           kMaxInt64));
  table.add("commandlog-large-reply-max-len", kChangeable | kOfSet,
            "Maximum number of commands with large replies in COMMANDLOG.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.large_reply_max_len), "entries", 0,
                           kMaxInt64));
}

void add_monitoring(TableBuilder& table) {
  table.begin(OptionGroup::kMonitoring);
  table.add("probe-port", kAtStart,
            "TCP port of /livez, /readyz and /metrics, in plain HTTP without a login, on the "
            "addresses of bind; 0 is off.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.probe_port), "port", 0, 65535));
  table.add("dashboard-port", kAtStart,
            "TCP port of the dashboard, /metrics and /healthz; 0 is off.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.dashboard_port), "port", 0, 65535));
  table.add("dashboard-bind", kAtStart,
            "Address of the dashboard. If it is not a loopback address, tls-cert-file is required.",
            string_option(SYNTROPY_FIELD(std::string, monitor.dashboard_bind), "<address>"));
  table.add("dashboard-read-only", kChangeable | kOfSetOnceChanged,
            "Refuse all actions on the dashboard.",
            bool_option(SYNTROPY_FIELD(bool, monitor.dashboard_read_only)));
  add_command_logs(table);
  table.add("latency-monitor-threshold", kChangeable | kOfSet,
            "Events that take at least this long are recorded in LATENCY; 0 is off.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.latency_monitor_threshold_ms),
                           "milliseconds", 0, kMaxInt64));
  table.add("latency-tracking", kChangeable | kOfSet,
            "Measure the distribution of each command's time, for INFO and LATENCY HISTOGRAM.",
            bool_option(SYNTROPY_FIELD(bool, monitor.latency_tracking)));
  table.add("latency-tracking-info-percentiles", kChangeable | kOfSet,
            "Percentiles that INFO latencystats shows.",
            percentiles_option("latency-tracking-info-percentiles"));
  table.add(
      "notify-keyspace-events", kChangeable | kOfSet,
      "Keyspace events to publish: K or E for the channels, then event classes, as in KEA or Ex.",
      keyspace_events_option());
  table.add("tracking-table-max-keys", kChangeable | kOfSet,
            "Maximum number of keys that CLIENT TRACKING remembers; 0 is no limit.",
            integer_option(SYNTROPY_FIELD(std::int64_t, monitor.tracking_table_max_keys), "keys", 0,
                           kMaxInt64));
}

}  // namespace

std::vector<Option> build_option_table() {
  TableBuilder table;
  add_network(table);
  add_security(table);
  add_clients(table);
  add_general(table);
  add_compatibility(table);
  add_scripts(table);
  add_logging(table);
  add_durability(table);
  add_memory(table);
  add_eviction(table);
  add_files(table);
  add_backups(table);
  add_monitoring(table);
  add_cluster_options(table);
  add_redis_options(table);
  return table.take();
}

}  // namespace syntropy

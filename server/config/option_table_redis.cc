// The names that aren't options here: those of which only one value is true, and those of Redis
// that have no effect, which a redis.conf may hold all the same. See option_table.cc.
//
// An option has no effect here when nobody loses by that: it tunes how Redis works, or asks for less
// than Syntropy does anyway. A value whose meaning would be lost (who may do what, which keys are
// kept, what clients are told) is refused, with what to do instead.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/config/option_builders.h"
#include "server/config/options.h"
#include "server/config/values.h"

namespace syntropy {
namespace {

constexpr auto kAtStart = TableBuilder::kAtStart;
constexpr auto kChangeable = TableBuilder::kChangeable;
constexpr std::uint64_t kMaxBytes = std::numeric_limits<std::int64_t>::max();

using Words = Option::Arguments;
using Parse = Result<std::string> (*)(const Words&);

Result<std::string> as_bool(const Words& words) {
  const auto value = parse_bool(words.front());
  if (!value.ok()) return value.status();
  return std::string(*value ? "yes" : "no");
}

Result<std::string> as_bytes(const Words& words) {
  const auto value = parse_memory(words.front(), 0, kMaxBytes);
  if (!value.ok()) return value.status();
  return fmt::format("{}", *value);
}

Result<std::string> as_integer(const Words& words) {
  constexpr std::int64_t kMin = std::numeric_limits<std::int64_t>::min();
  const auto value = parse_integer(words.front(), kMin, std::numeric_limits<std::int64_t>::max());
  if (!value.ok()) return value.status();
  return fmt::format("{}", *value);
}

Result<std::string> as_text(const Words& words) { return fmt::format("{}", fmt::join(words, " ")); }

Result<std::string> as_name(const Words& words) {
  return to_lower(fmt::format("{}", fmt::join(words, " ")));
}

// --- one value -----------------------------------------------------------------------------------

void add_fixed(TableBuilder& table) {
  table.begin(OptionGroup::kFixed);

  Option& upstream = table.add(
      "replicaof", kAtStart, "Use the REPLICAOF command; it persists across restarts.",
      fixed_option("", "\"\"",
                   "argument must be \"\": send REPLICAOF to the running server, which remembers "
                   "it; replicas among Syntropy nodes are made by CLUSTER REPLICATE",
                   as_text));
  upstream.alias = "slaveof";
  upstream.many_arguments = true;
  Option& read_only = table.add(
      "replica-read-only", kChangeable, "Replicas are always read-only.",
      fixed_option("yes", "yes", "argument must be 'yes': replicas are always read-only", as_bool));
  read_only.alias = "slave-read-only";
  table.add("bind-source-addr", kChangeable, "The system chooses the source address.",
            fixed_option("", "\"\"",
                         "argument must be \"\": the system chooses the address that this node "
                         "connects from",
                         as_text));
  table.add(
      "cluster-consistency", kChangeable, "Every shard is linearizable.",
      fixed_option("strict", "strict",
                   "argument must be 'strict': shards don't merge, so remove this option. For "
                   "replies that don't wait for replicas, write 'cluster-write-acks 1'. For "
                   "writes on both sides of a cut network, link sites (see 'syntropy site')",
                   as_name));
  table.add(
      "redis-compatibility", kChangeable, "Replies have the forms of Redis 7.4.",
      fixed_option("7.4", "7.4",
                   "argument must be '7.4': remove this option, or write 'redis-compatibility "
                   "7.4'. The changelog of 2.0 lists the replies that differ from those of "
                   "Redis 7.0, and how to find keys such as 3.2999999999999998",
                   as_text));
}

// --- no effect -----------------------------------------------------------------------------------

struct WithoutEffect {
  std::string_view name;
  std::string_view alias;
  Parse parse;
  std::string_view value;         // the default
  std::string_view choices = {};  // with as_name: the names, separated by blanks
  unsigned flags = kChangeable;
};

constexpr WithoutEffect kWithoutEffect[] = {
    // Redis' files.
    {"appendonly", "", as_bool, "yes"},
    {"appendfilename", "", as_text, "appendonly.aof", "", kAtStart},
    {"appenddirname", "", as_text, "appendonlydir", "", kAtStart},
    {"no-appendfsync-on-rewrite", "", as_bool, "no"},
    {"auto-aof-rewrite-percentage", "", as_integer, "100"},
    {"auto-aof-rewrite-min-size", "", as_bytes, "67108864"},
    {"aof-load-truncated", "", as_bool, "yes"},
    {"aof-use-rdb-preamble", "", as_bool, "yes"},
    {"aof-timestamp-enabled", "", as_bool, "no"},
    {"aof-rewrite-incremental-fsync", "", as_bool, "yes"},
    {"aof-disable-auto-gc", "", as_bool, "no"},
    {"dbfilename", "", as_text, "dump.rdb", "", kAtStart},
    {"rdbcompression", "", as_bool, "yes"},
    {"rdbchecksum", "", as_bool, "yes", "", kAtStart},
    {"rdb-version-check", "", as_name, "strict", "strict relaxed"},
    {"rdb-del-sync-files", "", as_bool, "no"},
    {"rdb-save-incremental-fsync", "", as_bool, "yes"},
    {"stop-writes-on-bgsave-error", "", as_bool, "yes"},
    {"sanitize-dump-payload", "", as_name, "no", "no yes clients"},
    {"cluster-config-file", "", as_text, "nodes.conf", "", kAtStart},
    // How it lays out data in memory, and frees it.
    {"hash-max-listpack-entries", "hash-max-ziplist-entries", as_integer, "512"},
    {"hash-max-listpack-value", "hash-max-ziplist-value", as_bytes, "64"},
    {"list-max-listpack-size", "list-max-ziplist-size", as_integer, "-2"},
    {"list-max-ziplist-entries", "", as_integer, "512", "", kAtStart},
    {"list-max-ziplist-value", "", as_integer, "64", "", kAtStart},
    {"list-compress-depth", "", as_integer, "0"},
    {"set-max-intset-entries", "", as_integer, "512"},
    {"set-max-listpack-entries", "", as_integer, "128"},
    {"set-max-listpack-value", "", as_bytes, "64"},
    {"zset-max-listpack-entries", "zset-max-ziplist-entries", as_integer, "128"},
    {"zset-max-listpack-value", "zset-max-ziplist-value", as_bytes, "64"},
    {"hll-sparse-max-bytes", "", as_bytes, "3000"},
    {"stream-node-max-bytes", "", as_bytes, "4096"},
    {"stream-node-max-entries", "", as_integer, "100"},
    {"activerehashing", "", as_bool, "yes"},
    {"activedefrag", "", as_bool, "no"},
    {"active-defrag-ignore-bytes", "", as_bytes, "104857600"},
    {"active-defrag-threshold-lower", "", as_integer, "10"},
    {"active-defrag-threshold-upper", "", as_integer, "100"},
    {"active-defrag-cycle-min", "", as_integer, "1"},
    {"active-defrag-cycle-max", "", as_integer, "25"},
    {"active-defrag-cycle-us", "", as_integer, "500"},
    {"active-defrag-max-scan-fields", "", as_integer, "1000"},
    {"active-expire-effort", "", as_integer, "1"},
    {"jemalloc-bg-thread", "", as_bool, "yes"},
    {"lazyfree-lazy-eviction", "", as_bool, "no"},
    {"lazyfree-lazy-expire", "", as_bool, "no"},
    {"lazyfree-lazy-server-del", "", as_bool, "no"},
    {"lazyfree-lazy-user-del", "", as_bool, "no"},
    {"lazyfree-lazy-user-flush", "", as_bool, "no"},
    {"replica-lazy-flush", "slave-lazy-flush", as_bool, "no"},
    {"maxmemory-eviction-tenacity", "", as_integer, "10"},
    {"replica-ignore-maxmemory", "slave-ignore-maxmemory", as_bool, "yes"},
    // Its replication.
    {"cluster-replica-validity-factor", "cluster-slave-validity-factor", as_integer, "10"},
    {"repl-diskless-sync", "", as_bool, "yes"},
    {"repl-diskless-sync-delay", "", as_integer, "5"},
    {"repl-diskless-sync-max-replicas", "", as_integer, "0"},
    {"repl-diskless-load", "", as_name, "disabled", "disabled on-empty-db swapdb"},
    {"repl-disable-tcp-nodelay", "", as_bool, "no"},
    {"dual-channel-replication-enabled", "", as_bool, "no"},
    {"repl-mptcp", "", as_bool, "no", "", kAtStart},
    {"repl-backlog-ttl", "", as_integer, "3600"},
    {"replica-serve-stale-data", "slave-serve-stale-data", as_bool, "yes"},
    {"replica-announce-ip", "slave-announce-ip", as_text, ""},
    {"replica-announce-port", "slave-announce-port", as_integer, "0"},
    {"replica-announced", "", as_bool, "yes"},
    {"replica-ignore-disk-write-errors", "", as_bool, "no"},
    {"propagation-error-behavior", "", as_name, "ignore", "ignore panic panic-on-replicas"},
    {"cluster-link-sendbuf-limit", "", as_bytes, "0"},
    {"cluster-announce-human-nodename", "", as_text, ""},
    {"cluster-blacklist-ttl", "", as_integer, "60"},
    {"cluster-config-save-behavior", "", as_name, "sync", "sync best-effort"},
    {"cluster-manual-failover-timeout", "", as_integer, "5000"},
    {"slot-migration-max-failover-repl-bytes", "", as_integer, "0"},
    // Its process.
    {"extended-redis-compatibility", "", as_bool, "no"},
    {"log-timestamp-format", "", as_name, "legacy", "legacy iso8601 milliseconds"},
    {"mptcp", "", as_bool, "no", "", kAtStart},
    {"prefetch-batch-max-size", "", as_integer, "16"},
    {"always-show-logo", "", as_bool, "no", "", kAtStart},
    {"set-proc-title", "", as_bool, "yes", "", kAtStart},
    {"proc-title-template", "", as_text, "{title} {listen-addr} {server-mode}"},
    {"locale-collate", "", as_text, ""},
    {"dynamic-hz", "", as_bool, "yes"},
    {"io-threads-do-reads", "", as_bool, "no", "", kAtStart},
    {"server_cpulist", "server-cpulist", as_text, "", "", kAtStart},
    {"bio_cpulist", "bio-cpulist", as_text, "", "", kAtStart},
    {"aof_rewrite_cpulist", "aof-rewrite-cpulist", as_text, "", "", kAtStart},
    {"bgsave_cpulist", "bgsave-cpulist", as_text, "", "", kAtStart},
    {"disable-thp", "", as_bool, "yes", "", kAtStart},
    {"oom-score-adj", "", as_name, "no", "no yes relative absolute"},
    {"oom-score-adj-values", "", as_text, "0 200 800"},
    {"shutdown-on-sigint", "", as_text, "default"},
    {"shutdown-on-sigterm", "", as_text, "default"},
    {"crash-log-enabled", "", as_bool, "yes"},
    {"crash-memcheck-enabled", "", as_bool, "yes"},
    {"ignore-warnings", "", as_text, ""},
    {"socket-mark-id", "", as_integer, "0", "", kAtStart},
    {"max-new-connections-per-cycle", "", as_integer, "10"},
    {"max-new-tls-connections-per-cycle", "", as_integer, "1"},
    {"hide-user-data-from-log", "", as_bool, "yes"},
    // What goes with scripts, modules, access control lists and TLS.
    {"lua-replicate-commands", "", as_bool, "yes", "", kAtStart},
    {"enable-module-command", "", as_name, "no", "no yes local", kAtStart},
    {"enable-protected-configs", "", as_name, "no", "no yes local", kAtStart},
    {"tls-auto-reload-interval", "", as_integer, "0"},
    {"tls-dh-params-file", "", as_text, ""},
    {"tls-session-caching", "", as_bool, "yes"},
    {"tls-session-cache-size", "", as_integer, "20480"},
    {"tls-session-cache-timeout", "", as_integer, "300"},
};

Words words_of_line(std::string_view text) {
  Words words;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(' '), text.size());
    words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words;
}

/// Keeps what was set for CONFIG GET and REWRITE.
void keep(Config& config, std::string_view name, std::string_view standard, std::string value) {
  if (value == standard) {
    config.without_effect.erase(std::string(name));
  } else {
    config.without_effect.insert_or_assign(std::string(name), std::move(value));
  }
}

std::string kept(const Config& config, std::string_view name, std::string_view standard) {
  const auto found = config.without_effect.find(name);
  return found == config.without_effect.end() ? std::string(standard) : found->second;
}

void add_without_effect(TableBuilder& table, const WithoutEffect& row) {
  Option option;
  option.argument = row.choices.empty() ? "<value>" : std::string(row.choices);
  option.set = [&row](Config& config, const Words& words) {
    auto value = row.parse(words);
    if (!value.ok()) return value.status();
    const Words choices = words_of_line(row.choices);
    if (!choices.empty() && std::find(choices.begin(), choices.end(), *value) == choices.end()) {
      return Status::invalid_argument(
          fmt::format("argument(s) must be one of the following: {}", fmt::join(choices, ", ")));
    }
    keep(config, row.name, row.value, std::move(*value));
    return Status();
  };
  option.get = [&row](const Config& config) { return kept(config, row.name, row.value); };
  const bool many = row.name == "oom-score-adj-values";
  option.lines = [&row, many](const Config& config) {
    std::string value = kept(config, row.name, row.value);
    return std::vector<Words>{many ? words_of_line(value) : Words{std::move(value)}};
  };
  Option& added = table.add(row.name, row.flags, "Has no effect here.", std::move(option));
  added.alias = row.alias;
  added.many_arguments = many;
  // Clients read it back.
  if (added.changeable) added.scope = OptionScope::kSetOnceChanged;
}

/// Pairs of seconds and changes. In files and flags each line adds to those before it.
Option save_option() {
  Option option;
  option.argument = "<seconds> <changes> ...|\"\"";
  option.many_arguments = true;
  option.adds_up = true;
  option.set = [](Config& config, const Words& words) {
    if (words.size() == 1 && words.front().empty()) {
      keep(config, "save", "", "");
      return Status();
    }
    constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
    bool valid = words.size() % 2 == 0;
    for (std::size_t i = 0; i < words.size() && valid; ++i) {
      valid = parse_integer(words[i], i % 2 == 0 ? 1 : 0, kMax).ok();
    }
    if (!valid) return Status::invalid_argument("Invalid save parameters");
    std::string all = kept(config, "save", "");
    if (!all.empty()) all += ' ';
    keep(config, "save", "", all + fmt::format("{}", fmt::join(words, " ")));
    return Status();
  };
  option.get = [](const Config& config) { return kept(config, "save", ""); };
  option.lines = [](const Config& config) {
    Words words = words_of_line(kept(config, "save", ""));
    if (words.empty()) words.emplace_back();
    return std::vector<Words>{std::move(words)};
  };
  return option;
}

}  // namespace

void add_redis_options(TableBuilder& table) {
  add_fixed(table);
  table.begin(OptionGroup::kWithoutEffect);
  table.add("save", kChangeable | TableBuilder::kOfSetOnceChanged, "Has no effect here.",
            save_option());
  for (const WithoutEffect& row : kWithoutEffect) add_without_effect(table, row);
}

}  // namespace syntropy

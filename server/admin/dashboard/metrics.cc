#include "server/admin/dashboard/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "server/admin/node_calls.h"
#include "server/commands/table.h"
#include "server/services/health/health_board.h"
#include "server/services/health/problems.h"
#include "server/services/stats/error_codes.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/stats.h"

namespace syntropy {
namespace {

// A name that ends in _total is a counter. All others are gauges.
struct FieldMetric {
  const char* field;
  const char* name;
  const char* help;
  double divisor = 1;
};

constexpr FieldMetric kFieldMetrics[] = {
    {"uptime_in_seconds", "redis_uptime_in_seconds", "Time since the start."},
    {"connected_clients", "redis_connected_clients", "Connected clients."},
    {"blocked_clients", "redis_blocked_clients", "Clients that wait."},
    {"maxclients", "redis_config_maxclients", "Maximum number of clients."},
    {"total_connections_received", "redis_connections_received_total", "Connections received."},
    {"rejected_connections", "redis_rejected_connections_total", "Connections refused."},
    {"total_commands_processed", "redis_commands_processed_total", "Commands run."},
    {"total_net_input_bytes", "redis_net_input_bytes_total", "Bytes from clients."},
    {"total_net_output_bytes", "redis_net_output_bytes_total", "Bytes to clients."},
    {"keyspace_hits", "redis_keyspace_hits_total", "Reads that found their key."},
    {"keyspace_misses", "redis_keyspace_misses_total", "Reads that found no key."},
    {"expired_keys", "redis_expired_keys_total", "Keys that expired."},
    {"evicted_keys", "redis_evicted_keys_total", "Keys that were evicted."},
    {"pubsub_channels", "redis_pubsub_channels", "Channels with subscribers."},
    {"pubsub_patterns", "redis_pubsub_patterns", "Patterns with subscribers."},
    {"used_memory", "redis_memory_used_bytes", "Allocated memory."},
    {"used_memory_rss", "redis_memory_used_rss_bytes", "Resident memory."},
    {"used_memory_peak", "redis_memory_used_peak_bytes", "Peak of allocated memory."},
    {"maxmemory", "redis_memory_max_bytes", "The option maxmemory."},
    {"used_cpu_sys", "redis_cpu_sys_seconds_total", "CPU time in the kernel."},
    {"used_cpu_user", "redis_cpu_user_seconds_total", "CPU time in user mode."},
    {"rdb_changes_since_last_save", "redis_rdb_changes_since_last_save",
     "Changes since the last snapshot."},
    {"rdb_last_save_time", "redis_rdb_last_save_timestamp_seconds",
     "Time of the last snapshot, or of the start."},
    {"rdb_last_bgsave_status", "redis_rdb_last_bgsave_status", "0 if the last snapshot failed."},
    {"aof_last_write_status", "redis_aof_last_write_status", "0 if the last write or sync failed."},
    {"connected_slaves", "redis_connected_slaves", "Connected replicas."},
    {"master_repl_offset", "redis_master_repl_offset", "Replication offset."},
    {"master_link_status", "redis_master_link_up", "1 if this replica follows its primary."},
    {"tls_certificates_expire_at", "syntropy_tls_certificates_expire_at_seconds",
     "Unix time at which the first certificate of this node expires."},
    {"cluster_enabled", "redis_cluster_enabled", "1 in a cluster."},
    {"cluster_state", "redis_cluster_state", "1 if the cluster's state is ok."},
    {"cluster_known_nodes", "redis_cluster_known_nodes", "Members of the cluster."},
    {"cluster_size", "redis_cluster_size", "Primaries that own slots."},
    {"cluster_current_epoch", "redis_cluster_current_epoch", "The cluster's epoch."},
    {"cluster_slots_assigned", "redis_cluster_slots_assigned", "Slots that have an owner."},
    {"cluster_slots_ok", "redis_cluster_slots_ok", "Slots whose owner is up."},
    {"cluster_slots_pfail", "redis_cluster_slots_pfail", "Slots whose owner is suspected."},
    {"cluster_slots_fail", "redis_cluster_slots_fail", "Slots whose owner is down."},
    {"healthy", "syntropy_healthy", "1 if there is no critical problem."},
    {"serving", "syntropy_serving", "1 if the node answers requests for keys."},
    {"storage_status", "syntropy_storage_ok", "0 if a disk failure stops writes."},
    {"storage_write_stalled", "syntropy_storage_write_stalled", "1 if writes wait for compaction."},
    {"storage_disk_bytes", "syntropy_storage_disk_bytes", "Size of the store on disk."},
    {"storage_free_bytes", "syntropy_storage_free_bytes", "Free space on the store's file system."},
    {"storage_pending_compaction_bytes", "syntropy_storage_pending_compaction_bytes",
     "Bytes that wait for compaction."},
    {"aof_last_sync_time_ms", "syntropy_storage_last_sync_timestamp_seconds",
     "Time of the last sync; 0 if there was none.", 1000},
    {"clock_worst_drift_ms", "syntropy_clock_drift_seconds",
     "Largest lead of another node's clock that was noted.", 1000},
    {"clock_refused_stamps", "syntropy_clock_refused_stamps_total",
     "Stamps that were too far ahead."},
    {"snapshots", "syntropy_snapshots", "Snapshots on disk."},
    {"backup_age_seconds", "syntropy_backup_age_seconds",
     "Age of the newest moment that a backup holds; missing if there is none."},
    {"backup_journal_bytes", "syntropy_backup_journal_bytes",
     "Size of the writes that this node keeps until they are archived."},
    {"backup_losses", "syntropy_backup_losses_total",
     "Times that files of the backups were found missing or damaged."},
    {"row_cache_hits", "syntropy_row_cache_hits_total", "Rows found in the cache."},
    {"row_cache_misses", "syntropy_row_cache_misses_total", "Rows not found in the cache."},
    {"total_disk_fetches", "syntropy_disk_fetches_total", "Commands that waited for the disk."},
    {"merkle_mended_rows", "syntropy_rows_repaired_total",
     "Rows that were damaged or differed, and were repaired."},
    {"set_aside_entries", "syntropy_set_aside_entries",
     "Entries of writes that the shard has set aside."},
    {"set_aside_transactions", "syntropy_set_aside_transactions",
     "Transactions that are set aside."},
    {"set_aside_bytes", "syntropy_set_aside_bytes", "Size of the entries that are set aside."},
    {"site_watermark_age_ms", "syntropy_site_watermark_age_seconds",
     "For how long deleted rows wait until all sites have them.", 1000},
    {"site_held_bytes", "syntropy_site_held_bytes",
     "Size of the deleted rows that wait for other sites."},
    {"site_log_bytes", "syntropy_site_log_bytes",
     "Size of the log that is on disk for sites that are behind."},
    {"merkle_purged_rows", "syntropy_rows_purged_total",
     "Deleted rows that were removed for good."},
};

constexpr FieldMetric kCommandMetrics[] = {
    {"calls", "redis_commands_total", "Calls of a command."},
    {"usec", "redis_commands_duration_seconds_total", "Time spent in a command.", 1e6},
    {"rejected_calls", "redis_commands_rejected_calls_total", "Calls that were refused."},
    {"failed_calls", "redis_commands_failed_calls_total", "Calls that ran and failed."},
};
constexpr FieldMetric kDatabaseMetrics[] = {
    {"keys", "redis_db_keys", "Keys in a database."},
    {"expires", "redis_db_keys_expiring", "Keys with an expiry."},
};
constexpr FieldMetric kSiteMetrics[] = {
    {"lag_ms", "syntropy_site_lag_seconds", "For how long a site has lacked writes of this node.",
     1000},
    {"mark_age_ms", "syntropy_site_mark_age_seconds", "For how long a site has held back purging.",
     1000},
    {"clock_ahead_ms", "syntropy_site_clock_ahead_seconds", "Lead of a site's clock.", 1000},
    {"sent_bytes", "syntropy_site_sent_bytes_total", "Bytes to a site, before compression."},
    {"sent_wire_bytes", "syntropy_site_sent_wire_bytes_total", "Bytes to a site, compressed."},
    {"received_bytes", "syntropy_site_received_bytes_total",
     "Bytes from a site, before compression."},
    {"received_wire_bytes", "syntropy_site_received_wire_bytes_total",
     "Bytes from a site, compressed."},
    {"comparisons", "syntropy_site_comparisons_total", "Comparisons with a site."},
    {"conflicts", "syntropy_site_conflicts_total", "Writes that have lost in merges with a site."},
};
constexpr FieldMetric kErrorMetric = {"count", "redis_errors_total", "Error replies by prefix."};

std::string metric_label(std::string_view name, std::string_view value) {
  std::string text = std::string(name) + "=\"";
  for (const char c : value) {
    // An operator or a replica chooses some values. One byte that isn't UTF-8 would fail the scrape.
    const auto byte = static_cast<unsigned char>(c);
    const bool plain = byte >= ' ' && byte <= '~' && c != '"' && c != '\\' && c != '%';
    text += plain ? std::string(1, c) : fmt::format("%{:02X}", byte);
  }
  return text + '"';
}

// Keeps the series of one name together, as the format demands.
class Exposition {
 public:
  void add(const std::string& name, const char* help, const std::string& labels, double value) {
    std::string& text = families_[name];
    if (text.empty())
      text = fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help,
                         name.ends_with("_total") ? "counter" : "gauge");
    text += fmt::format("{}{} {}\n", name, labels.empty() ? "" : "{" + labels + "}", value);
  }
  void add(const FieldMetric& metric, const InfoFields& fields, const std::string& labels = {}) {
    const std::string text = field_text(fields, metric.field);
    if (text.empty()) return;
    add(metric.name, metric.help, labels,
        text == "ok" || text == "up" ? 1 : std::strtod(text.c_str(), nullptr) / metric.divisor);
  }
  // One bucket for every second doubling, from 4 us to 17 s.
  void add_histogram(const std::string& name, const char* help, const std::string& labels,
                     const LatencyCounts& counts, double sum_s) {
    constexpr size_t kStride = size_t{2} * LatencyHistogram::kSteps;
    std::string& text = families_[name];
    if (text.empty()) text = fmt::format("# HELP {0} {1}\n# TYPE {0} histogram\n", name, help);
    const std::string before = labels.empty() ? "" : labels + ",";
    for (size_t bucket = 3 * kStride; bucket < LatencyHistogram::kBuckets - 1; bucket += kStride) {
      text += fmt::format("{}_bucket{{{}le=\"{:.3g}\"}} {}\n", name, before,
                          static_cast<double>(LatencyHistogram::bucket_end_ns(bucket)) / 1e9,
                          counts.calls_up_to(bucket));
    }
    text +=
        fmt::format("{0}_bucket{{{1}le=\"+Inf\"}} {3}\n{0}_sum{2} {4}\n{0}_count{2} {3}\n", name,
                    before, labels.empty() ? "" : "{" + labels + "}", counts.total, sum_s);
  }
  // Takes in the text of another process, and gives each of its series one more label.
  void merge(std::string_view other, const std::string& label) {
    std::string* family = nullptr;
    bool is_new = false;
    while (!other.empty()) {
      const std::string_view line = other.substr(0, other.find('\n'));
      other.remove_prefix(std::min(other.size(), line.size() + 1));
      constexpr std::string_view kHelp = "# HELP ";
      if (line.starts_with(kHelp)) {
        family = &families_[std::string(
            line.substr(kHelp.size(), line.find(' ', kHelp.size()) - kHelp.size()))];
        is_new = family->empty();
      }
      const size_t name_end = line.find_first_of("{ ");
      if (family == nullptr || name_end == std::string_view::npos) continue;
      if (!line.starts_with('#')) {
        *family += fmt::format("{}{{{}{}{}\n", line.substr(0, name_end), label,
                               line[name_end] == '{' ? "," : "} ", line.substr(name_end + 1));
      } else if (is_new) {
        *family += fmt::format("{}\n", line);
      }
    }
  }
  std::string text() const {
    std::string all;
    for (const auto& family : families_) all += family.second;
    return all;
  }

 private:
  std::map<std::string, std::string> families_;
};

void add_replica_metrics(const InfoFields& info, const std::string& name, const InfoFields& parts,
                         Exposition* out) {
  const std::string replica =
      metric_label("replica", field_text(parts, "ip") + ":" + field_text(parts, "port"));
  if (name.starts_with("slave")) {
    const int64_t lag = field_number(info, "master_repl_offset") - field_number(parts, "offset");
    out->add("syntropy_replica_lag_bytes", "Bytes that a replica has not acknowledged.", replica,
             static_cast<double>(std::max<int64_t>(lag, 0)));
  } else if (name.starts_with("merkle_replica")) {
    const int64_t age_s = field_number(parts, "equal_seconds_ago");
    const int64_t at_s = age_s < 0 ? 0 : field_number(info, "server_time_usec") / 1'000'000 - age_s;
    out->add("syntropy_replica_proven_equal_timestamp_seconds",
             "Time of the last proof; 0 if there was none since the replica connected.", replica,
             static_cast<double>(at_s));
  }
}

void add_site_metrics(const InfoFields& parts, Exposition* out) {
  const std::string site = metric_label("site", field_text(parts, "name"));
  for (const FieldMetric& metric : kSiteMetrics) out->add(metric, parts, site);
  out->add("syntropy_site_state", "1 for the present state of the link with a site.",
           site + "," + metric_label("state", field_text(parts, "state")), 1);
}

void add_labelled_metrics(const InfoFields& info, Exposition* out) {
  constexpr std::string_view kLatency = "latency_percentiles_usec_";
  int64_t other_errors = 0;
  for (const auto& [name, value] : info) {
    const InfoFields parts = parse_info_parts(value);
    const std::string subject = name.substr(name.find('_') + 1);
    if (name.starts_with("cmdstat_")) {
      for (const FieldMetric& metric : kCommandMetrics)
        out->add(metric, parts, metric_label("cmd", subject));
    } else if (name.starts_with("db")) {
      for (const FieldMetric& metric : kDatabaseMetrics)
        out->add(metric, parts, metric_label("db", name));
    } else if (name.starts_with("errorstat_")) {
      // A script can put a stored secret into its prefix, and metrics need no login.
      if (is_own_error_code(subject)) {
        out->add(kErrorMetric, parts, metric_label("err", subject));
      } else {
        other_errors += field_number(parts, kErrorMetric.field);
      }
    } else if (name.starts_with(kLatency)) {
      for (const auto& part : parts) {
        out->add({part.first.c_str(), "syntropy_command_latency_seconds",
                  "Percentile of a command's time since the start.", 1e6},
                 parts,
                 metric_label("cmd", name.substr(kLatency.size())) + "," +
                     metric_label("percentile", part.first));
      }
    } else if (name.starts_with("site") && parts.contains("lag_ms")) {
      add_site_metrics(parts, out);
    } else if (parts.contains("ip")) {
      add_replica_metrics(info, name, parts, out);
    }
  }
  if (other_errors == 0) return;
  out->add(kErrorMetric.name, kErrorMetric.help, metric_label("err", "other"),
           static_cast<double>(other_errors));
}

void add_histograms(const ServerContext& server, Exposition* out) {
  const auto add = [&](const CommandSpec& spec) {
    const size_t index = command_index(spec);
    const LatencyCounts counts = server.stats.latency(index);
    if (counts.total == 0) return;
    out->add_histogram("syntropy_command_duration_seconds", "Time that a command runs.",
                       metric_label("cmd", full_name(spec)), counts,
                       static_cast<double>(server.stats.command(index).nanos) / 1e9);
  };
  for (const CommandSpec* const spec : all_commands()) {
    add(*spec);
    for (const CommandSpec& subcommand : spec->subcommands) add(subcommand);
  }
  out->add_histogram("syntropy_write_wait_seconds",
                     "Time that the replies of a commit wait for the disk and the replicas.", {},
                     server.latency.write_waits(),
                     static_cast<double>(server.latency.write_wait_us()) / 1e6);
}

}  // namespace

HttpResponse metrics_of(ServerContext& server) {
  const std::atomic<bool> stopping{false};  // no call waits for another node
  NodeCalls calls(server, stopping);
  const Result<RespReply> reply = calls.ask_self({"INFO", "everything"});
  if (!reply.ok()) return {409, std::string(reply.status().message()) + "\n"};
  InfoFields info = parse_info(reply_text(reply));
  if (server.cluster != nullptr)
    info.merge(parse_info(reply_text(calls.ask_self({"CLUSTER", "INFO"}))));
  Exposition out;
  add_histograms(server, &out);
  out.add("redis_up", "1, or 0 for a node of a machine that does not answer.", {}, 1);
  std::string labels;
  for (const char* name : {"role", "redis_version", "redis_mode", "syntropy_version", "tcp_port"}) {
    labels += (labels.empty() ? "" : ",") + metric_label(name, field_text(info, name));
  }
  out.add("redis_instance_info", "Role and version of the node.", labels, 1);
  for (const FieldMetric& metric : kFieldMetrics) out.add(metric, info);
  add_labelled_metrics(info, &out);
  for (const HealthProblem& problem : read_problems(info)) {
    out.add("syntropy_problem", "1 for each current problem.",
            metric_label("level", severity_name(problem.level)) + "," +
                metric_label("kind", problem.kind) + "," + metric_label("node", problem.node),
            1);
  }
  for (const MachineBoard::Answer& node : server.health->machines().ask_nodes("METRICS")) {
    const std::string label = metric_label("machine_node", std::to_string(node.node));
    node.text ? out.merge(*node.text, label) : out.add("redis_up", "", label, 0);
  }
  return {200, out.text(), "text/plain; version=0.0.4; charset=utf-8"};
}

}  // namespace syntropy

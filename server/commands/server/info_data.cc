// INFO: the data, their safety, and what was done with them.

#include <fmt/ranges.h>

#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/commands/cluster/replication.h"
#include "server/commands/connection/pubsub.h"
#include "server/commands/server/health_facts.h"
#include "server/commands/server/info.h"
#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/services/access/access_control.h"
#include "server/services/clients/key_watch.h"
#include "server/services/health/health_board.h"
#include "server/services/scripts/scripting.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"
#include "server/services/upkeep/snapshots.h"
#include "server/services/upkeep/store_rewriter.h"
#include "storage/engine/durability.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {
namespace {

// Fields of Redis for work that a node never does.
void write_zeros(InfoSection& out, std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) out.field(name, 0);
}

void info_expiry(const Call& call, const ServerStats::Totals& totals, InfoSection& out) {
  const FieldCounts::Expired of_fields = call.server.keyspace.fields().expired();
  const uint64_t drained =
      call.server.keyspace.stats().expired_keys - call.server.stats.expired_keys_baseline();
  out.field("expired_subkeys", of_fields.fields);
  // For Redis, a hash that loses its last field is deleted, and has not expired.
  out.field("expired_keys", drained - std::min(drained, of_fields.emptied_keys));
  out.field("expired_time_cap_reached_count", totals[kExpiryCutShort]);
  out.field("expire_cycle_cpu_milliseconds", totals[kExpiryMicros] / 1000);
}

// A tick of an I/O thread is what Redis calls a cycle of its event loop.
void info_ticks(const Call& call, const ServerStats::Totals& totals,
                const ServerStats::Rates& rates, InfoSection& out) {
  uint64_t command_nanos = 0;
  for (size_t command = 0; command < call.server.stats.command_count(); ++command)
    command_nanos += call.server.stats.command(command).nanos;
  out.field("eventloop_cycles", totals[kIoTicks]);
  out.field("eventloop_duration_sum", totals[kIoTickNanos] / 1000);
  out.field("eventloop_duration_cmd_sum", command_nanos / 1000);
  out.field("instantaneous_eventloop_cycles_per_sec", rates.ticks);
  out.field("instantaneous_eventloop_duration_usec", rates.tick_micros);
}

}  // namespace

/// rdb_*: SAVE and BGSAVE. aof_*: the write-ahead log, which is always on.
void info_persistence(const Call& call, InfoSection& out) {
  const Snapshots::Info saves = call.server.snapshots.info();
  const bool healthy = call.server.engine.health().ok() && call.server.durability.last_sync_ok();
  out.flag("loading", false);
  out.flag("async_loading", false);
  write_zeros(out, {"current_cow_peak", "current_cow_size", "current_cow_size_age",
                    "current_save_keys_processed", "current_save_keys_total", "rdb_last_cow_size",
                    "rdb_last_load_keys_expired", "rdb_last_load_keys_loaded", "aof_last_cow_size",
                    "module_fork_in_progress", "module_fork_last_cow_size"});
  out.decimal("current_fork_perc", 0);
  out.field("rdb_changes_since_last_save", saves.changes_since_save);
  out.flag("rdb_bgsave_in_progress", saves.in_progress);
  out.field("rdb_last_save_time", saves.last_save_s);
  out.field("rdb_last_bgsave_status", saves.last_ok ? "ok" : "err");
  out.field("rdb_last_bgsave_time_sec", saves.last_duration_s);
  out.field("rdb_current_bgsave_time_sec", saves.current_duration_s);
  out.field("rdb_saves", saves.saves);
  const std::vector<std::string> snapshots = call.server.snapshots.list();
  out.field("snapshots", snapshots.size());
  out.field("snapshot_last", snapshots.empty() ? std::string() : snapshots.back());
  if (const auto age_s = call.server.health->backup_age_s(call.now_ms)) {
    out.field("backup_last_time_ms", call.server.health->last_backup_ms());
    out.field("backup_age_seconds", *age_s);
  }
  const ArchiveBoard::State archive = call.server.health->archive().state();
  if (archive.role != ArchiveBoard::Role::kOff) {
    out.field("backup_role", ArchiveBoard::role_name(archive.role));
    out.field("backup_journal_bytes", archive.journal_bytes);
  }
  out.field("backup_losses", archive.losses);
  out.flag("aof_enabled", true);
  const StoreRewriter::Info rewrites = call.server.rewriter->info();
  out.flag("aof_rewrite_in_progress", rewrites.in_progress);
  out.flag("aof_rewrite_scheduled", false);
  out.field("aof_last_rewrite_time_sec", rewrites.last_duration_s);
  out.field("aof_current_rewrite_time_sec", rewrites.current_duration_s);
  out.field("aof_last_bgrewrite_status", rewrites.last_ok ? "ok" : "err");
  out.field("aof_rewrites", rewrites.rewrites);
  out.field("aof_last_write_status", healthy ? "ok" : "err");
  out.flag("aof_unsynced_writes", call.server.durability.has_unsynced());
  out.field("aof_last_sync_time_ms", call.server.durability.last_sync_ms());
}

void info_storage(const Call& call, InfoSection& out) {
  const Status health = call.server.engine.health();
  out.field("storage_status", health.ok() ? "ok" : "degraded");
  if (!health.ok()) out.text("storage_error", health.message());
  out.field("storage_purge",
            call.server.purge.mode() == PurgePolicy::Mode::kNever ? "never" : "immediate");
  const EngineStats engine = call.server.engine.stats();
  out.field("storage_live_bytes", engine.live_bytes);
  out.field("storage_disk_bytes", engine.disk_bytes);
  if (const auto room = free_disk_bytes(call.server)) out.field("storage_free_bytes", *room);
  out.field("storage_reserve_bytes", call.server.disk->reserve_bytes());
  out.flag("storage_disk_full", call.server.disk->is_full());
  out.field("storage_files", engine.files);
  out.field("storage_memtable_bytes", engine.memtable_bytes);
  out.field("storage_block_cache_bytes", engine.block_cache_bytes);
  out.field("storage_block_cache_capacity", engine.block_cache_capacity);
  out.field("storage_table_reader_bytes", engine.table_reader_bytes);
  out.field("storage_pending_compaction_bytes", engine.pending_compaction_bytes);
  out.flag("storage_write_stalled", engine.write_stalled);
  out.field("storage_rocksdb_recoveries", engine.recoveries);
  out.flag("storage_rocksdb_unsynced_tail_dropped_at_start", engine.dropped_tail);
  for (const auto& [name, value] : engine.more) out.text("storage_" + name, value);
  const KeyspaceStats keyspace = call.server.keyspace.stats();
  out.field("storage_write_lock_us", keyspace.write_lock_us);
  out.field("storage_pending_spools", call.server.keyspace.spools().pending_count());
  out.field("row_cache_rows", keyspace.row_cache.rows);
  out.field("row_cache_bytes", keyspace.row_cache.bytes);
  out.field("row_cache_capacity", keyspace.row_cache.capacity);
  out.field("row_cache_hits", keyspace.row_cache.hits);
  out.field("row_cache_misses", keyspace.row_cache.misses);
  out.field("row_cache_evictions", keyspace.row_cache.evictions);
  out.field("row_cache_ghosts", keyspace.row_cache.ghosts);
  out.field("row_cache_ghost_hits", keyspace.row_cache.ghost_hits);
  out.field("writer_id", fmt::format("{:016x}", keyspace.writer_id));
  out.field("clock_refused_stamps", keyspace.clock_refusals);
  out.field("clock_worst_drift_ms", keyspace.clock_worst_drift_ms);
}

void info_stats(const Call& call, InfoSection& out) {
  const ServerStats& stats = call.server.stats;
  const ServerStats::Totals totals = stats.totals();
  const ServerStats::Rates rates = stats.rates();
  out.field("total_connections_received", totals[kConnectionsReceived]);
  out.field("total_commands_processed", totals[kCommandsProcessed]);
  out.field("instantaneous_ops_per_sec", rates.ops);
  out.field("total_net_input_bytes", totals[kInputBytes]);
  out.field("total_net_output_bytes", totals[kOutputBytes]);
  const ReplicationStatus replication = replication_status(call);
  out.field("total_net_repl_input_bytes", replication.input_bytes);
  out.field("total_net_repl_output_bytes", replication.output_bytes);
  out.decimal("instantaneous_input_kbps", rates.input_bytes / 1024);
  out.decimal("instantaneous_output_kbps", rates.output_bytes / 1024);
  out.decimal("instantaneous_input_repl_kbps", 0);
  out.decimal("instantaneous_output_repl_kbps", 0);
  out.field("rejected_connections", totals[kConnectionsRejected]);
  out.field("sync_full", replication.full_syncs);
  out.field("sync_partial_ok", replication.partial_syncs);
  // A replica makes no request that could be refused: its primary chooses between the log and a snapshot.
  out.field("sync_partial_err", 0);
  info_expiry(call, totals, out);
  out.field("evicted_keys", call.server.evictor->evicted_keys());
  out.field("evicted_clients", totals[kClientsEvicted]);
  out.field("keyspace_hits", totals[kKeyspaceHits]);
  out.field("keyspace_misses", totals[kKeyspaceMisses]);
  info_pubsub(call, out);
  out.field("latest_fork_usec", 0);
  out.field("total_forks", 0);
  out.field("migrate_cached_sockets", 0);
  out.field("slave_expires_tracked_keys", 0);
  out.field("active_defrag_hits", 0);
  out.field("active_defrag_misses", 0);
  out.field("active_defrag_key_hits", 0);
  out.field("active_defrag_key_misses", 0);
  write_zeros(out, {"total_active_defrag_time", "current_active_defrag_time",
                    "reply_buffer_shrinks", "reply_buffer_expands"});
  const Tracking::Counts tracked = call.server.watch->tracking().counts();
  out.field("tracking_total_keys", tracked.keys);
  out.field("tracking_total_items", tracked.items);
  out.field("tracking_total_prefixes", tracked.prefixes);
  out.field("unexpected_error_replies", 0);
  out.field("total_error_replies", totals[kErrorReplies]);
  out.field("dump_payload_sanitizations", 0);
  out.field("total_reads_processed", totals[kReads]);
  out.field("total_writes_processed", totals[kWrites]);
  const bool has_threads = call.server.io_threads > 1;
  out.field("io_threaded_reads_processed", has_threads ? totals[kReads] : 0);
  out.field("io_threaded_writes_processed", has_threads ? totals[kWrites] : 0);
  info_ticks(call, totals, rates, out);
  out.field("client_query_buffer_limit_disconnections", totals[kQueryLimitClosed]);
  out.field("client_output_buffer_limit_disconnections", totals[kOutputLimitClosed]);
  const DenialLog& denials = call.server.access->denials();
  out.field("acl_access_denied_auth", denials.total(Denial::Reason::kAuth));
  out.field("acl_access_denied_cmd", denials.total(Denial::Reason::kCommand));
  out.field("acl_access_denied_key", denials.total(Denial::Reason::kKey));
  out.field("acl_access_denied_channel", denials.total(Denial::Reason::kChannel));
  out.field("acl_access_denied_db", denials.total(Denial::Reason::kDatabase));
  out.field("total_disk_fetches", totals[kFetches]);
  out.field("total_script_retries", totals[kScriptRetries]);
  out.field("total_long_scripts", totals[kLongScripts]);
  out.field("evicted_scripts", call.server.scripting->cache.figures().evicted);
}

void info_commandstats(const Call& call, InfoSection& out) {
  for (const CommandSpec* spec : all_commands_and_subcommands()) {
    const ServerStats::CommandTotals totals = call.server.stats.command(command_index(*spec));
    if (totals.empty()) continue;
    const uint64_t micros = totals.nanos / 1000;
    const double mean = totals.calls == 0 ? 0.0
                                          : static_cast<double>(totals.nanos) / 1000.0 /
                                                static_cast<double>(totals.calls);
    out.field(fmt::format("cmdstat_{}", full_name(*spec)),
              fmt::format("calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}",
                          totals.calls, micros, mean, totals.rejected, totals.failed));
  }
}

void info_errorstats(const Call& call, InfoSection& out) {
  for (const auto& [prefix, count] : call.server.stats.errors()) {
    out.field("errorstat_" + prefix, fmt::format("count={}", count));
  }
}

void info_latencystats(const Call& call, InfoSection& out) {
  const auto config = call.server.config.current();
  if (!config->monitor.latency_tracking) return;
  for (const CommandSpec* spec : all_commands_and_subcommands()) {
    const LatencyCounts counts = call.server.stats.latency(command_index(*spec));
    if (counts.total == 0) continue;
    std::string percentiles;
    for (const double percent : config->monitor.latency_tracking_percentiles) {
      if (!percentiles.empty()) percentiles.push_back(',');
      percentiles += fmt::format("p{}={:.3f}", percent,
                                 static_cast<double>(counts.percentile_ns(percent)) / 1000.0);
    }
    out.field(fmt::format("latency_percentiles_usec_{}", full_name(*spec)), percentiles);
  }
}

/// The counts are those of now, expired keys that wait for removal included, as in Redis. How long
/// keys have to live on average is not recorded.
void info_keyspace(const Call& call, InfoSection& out) {
  Keyspace& keyspace = call.server.keyspace;
  for (uint32_t number = 0; number < keyspace.databases(); ++number) {
    const auto db = static_cast<uint16_t>(number);
    const uint64_t keys = keyspace.key_count(db);
    if (keys == 0) continue;
    const FieldCounts::Hashes hashes = keyspace.fields().hashes(keyspace.physical_database(db));
    const uint64_t expiring = keyspace.expiring_count(db);
    out.field(fmt::format("db{}", db),
              fmt::format("keys={},expires={},avg_ttl=0,subexpiry={}", keys,
                          expiring - std::min(expiring, hashes.without_key_expiry), hashes.expiring));
  }
}

void info_problems(const Call& call, InfoSection& out) {
  const HealthFacts facts = health_facts(call.server);
  const std::vector<HealthProblem> problems = find_problems(facts);
  out.flag("serving", facts.serving());
  out.flag("healthy", problems.empty() || problems.front().level != Severity::kCritical);
  out.field("problems", problems.size());
  for (size_t i = 0; i < problems.size(); ++i) {
    const HealthProblem& problem = problems[i];
    const std::string name = fmt::format("problem{}", i);
    const uint64_t since_ms = call.server.health->since_ms(problem);
    out.text(name, fmt::format("level={},kind={},node={},since_ms={}", severity_name(problem.level),
                               problem.kind, problem.node, since_ms != 0 ? since_ms : call.now_ms));
    out.text(name + "_title", problem.title);
    out.text(name + "_advice", problem.advice);
  }
}

void info_recent(const Call& call, InfoSection& out) {
  const HealthBoard::Recent recent = call.server.health->recent();
  out.field("recent_step_seconds", HealthBoard::kSampleMs / 1000);
  if (!recent.ops_per_s.empty()) {
    out.field("recent_ops_per_sec", fmt::format("{}", fmt::join(recent.ops_per_s, " ")));
  }
  if (recent.command_p99_us != 0) out.field("recent_command_p99_usec", recent.command_p99_us);
  if (recent.write_wait_p99_us != 0)
    out.field("recent_write_wait_p99_usec", recent.write_wait_p99_us);
  for (size_t i = 0; i < recent.events.size(); ++i) {
    const HealthEvent& event = recent.events[i];
    const std::string name = fmt::format("event{}", i);
    out.field(name, fmt::format("level={},at_ms={}", severity_name(event.level), event.at_ms));
    out.text(name + "_text", event.text);
  }
}

}  // namespace syntropy

// INFO: the process and its machine, the connections, memory, replication and the processor.

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "server/cluster/cluster.h"
#include "server/commands/json/json_module.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/server/info.h"
#include "server/commands/server/memory_report.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/protocol/resp/redis_version.h"
#include "server/services/clients/key_watch.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/evictor.h"
#include "server/services/version.h"
#include "server/system/process_stats.h"
#include "storage/base/clock.h"
#include "storage/base/format_level.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/log/backup_item.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

std::string system_name() {
  utsname name{};
  uname(&name);
  return fmt::format("{} {} {}", name.sysname, name.release, name.machine);
}

std::string_view supervision_name(Supervision supervised) {
  switch (supervised) {
    case Supervision::kSystemd:
      return "systemd";
    case Supervision::kAuto:
      return "auto";
    case Supervision::kUpstart:
      return "upstart";
    case Supervision::kNone:
      break;
  }
  return "no";
}

// Scripts and functions share their interpreters.
void info_script_memory(const Call& call, InfoSection& out) {
  Tick tick(call.server.keyspace);  // of its own: INFO must not fail with the disk
  const std::shared_ptr<const LibrarySet> libraries = current_libraries(call.server, tick);
  const ScriptCache::Figures cache = call.server.scripting->cache.figures();
  const size_t interpreters = call.server.scripting->interpreters.used_bytes();
  out.bytes("used_memory_lua", interpreters);
  out.field("used_memory_vm_eval", interpreters);
  out.field("used_memory_scripts_eval", cache.bytes);
  out.field("number_of_cached_scripts", cache.scripts);
  out.field("number_of_functions", libraries->function_count());
  out.field("number_of_libraries", libraries->libraries().size());
  out.field("used_memory_vm_functions", 0);
  out.bytes("used_memory_vm_total", interpreters);
  out.field("used_memory_functions", libraries->code_bytes());
  out.bytes("used_memory_scripts", cache.bytes + libraries->code_bytes());
}

void info_limits(const Call& call, InfoSection& out) {
  constexpr std::string_view kStates[] = {"off", "counting", "complete"};
  const auto config = call.server.config.current();
  Keyspace& keyspace = call.server.keyspace;
  const SizeLedger::State state = keyspace.sizes().state();
  const StorageConfig& storage = config->storage;
  out.bytes("maxmemory", storage.max_memory.resolve(storage.memory_bytes) / storage.memory_shares);
  out.field("maxmemory_policy", kEvictionPolicyNames[static_cast<size_t>(config->eviction.policy)]);
  out.field("stored_bytes_status", kStates[static_cast<size_t>(state)]);
  if (state != SizeLedger::State::kOff) out.bytes("stored_bytes", keyspace.sizes().bytes());
  out.bytes("stored_bytes_limit", call.server.evictor->limit_in_force().bytes);
  out.field("mem_key_uses", keyspace.uses().bytes());
}

void info_listeners(const Call& call, const Config& config, InfoSection& out) {
  std::string addresses;
  for (const BindAddress& bind : config.network.bind)
    addresses += fmt::format(",bind={}{}", bind.optional ? "-" : "", bind.address);
  if (const uint16_t port = call.server.port; port != 0)
    out.text("listener0", fmt::format("name=tcp{},port={}", addresses, port));
  if (!config.network.unix_socket.empty())
    out.text("listener1", "name=unix,bind=" + config.network.unix_socket);
  if (config.tls.port != 0)
    out.text("listener2", fmt::format("name=tls{},port={}", addresses, config.tls.port));
}

}  // namespace

void info_server(const Call& call, InfoSection& out) {
  const auto config = call.server.config.current();
  const uint64_t now_us = call.server.clock.wall_us();
  const uint64_t now_ms = now_us / 1000;
  const uint64_t uptime_s =
      now_ms > call.server.started_ms ? (now_ms - call.server.started_ms) / 1000 : 0;
  out.field("redis_version", kRedisVersion);
  out.field("redis_git_sha1", "00000000");
  out.field("redis_git_dirty", 0);
  if (const std::string zone = call.server.config.current()->cluster.zone; !zone.empty())
    out.field("availability_zone", zone);
  if (const int64_t at_s = call.server.certificates_expire_s; at_s != 0)
    out.field("tls_certificates_expire_at", at_s);
  out.field("redis_mode", call.server.has_slots() ? "cluster" : "standalone");
  out.field("syntropy_version", server_version());
  out.field("syntropy_commit", build_commit());
  out.field("syntropy_store_format", kStoreFormat);
  out.field("syntropy_format_level", static_cast<uint32_t>(kFormatLevel));
  out.field("syntropy_backup_format", uint32_t{kBackupFormat});
  out.field("os", system_name());
  out.field("arch_bits", sizeof(void*) * 8);
  out.field("monotonic_clock", "POSIX clock_gettime");
  out.field("multiplexing_api", "epoll");
  out.field("atomicvar_api", "c++-atomic");
  out.field("gcc_version", fmt::format("{}.{}.{}", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__));
  out.field("process_id", getpid());
  out.field("process_supervised", supervision_name(config->general.supervised));
  out.field("run_id", call.server.run_id);
  const bool names_set_port = call.client.uses_set_port && config->cluster.set_port != 0;
  out.field("tcp_port", names_set_port ? config->cluster.set_port : int{call.server.port});
  out.field("server_time_usec", now_us);
  out.field("uptime_in_seconds", uptime_s);
  out.field("uptime_in_days", uptime_s / 86400);
  out.field("hz", config->general.hz);
  out.field("configured_hz", config->general.hz);
  constexpr uint64_t kLruClockPeriodS = uint64_t{1} << 24;
  out.field("lru_clock", now_ms / 1000 % kLruClockPeriodS);
  out.field("executable", call.server.executable);
  out.field("config_file", call.server.config_file);
  out.flag("io_threads_active", call.server.active_io_threads() > 1);
  out.field("io_threads", call.server.io_threads);
  info_listeners(call, *config, out);
  out.field("dashboard_port", config->monitor.dashboard_port);
}

void info_clients(const Call& call, InfoSection& out) {
  const auto config = call.server.config.current();
  uint64_t longest_input = 0;
  uint64_t longest_output = 0;
  uint64_t listening = 0;
  uint64_t watching = 0;
  const std::vector<std::shared_ptr<Client>> clients = call.server.clients.all();
  for (const auto& client : clients) {
    const ClientShared& shared = client->shared;
    longest_input = std::max(longest_input, shared.query_bytes.load(std::memory_order_relaxed));
    longest_output = std::max(longest_output, shared.output_bytes.load(std::memory_order_relaxed));
    listening += shows_as_subscriber(*client) ? 1 : 0;
    watching += client->transaction.watched_count() != 0 ? 1 : 0;
  }
  out.field("connected_clients", clients.size());
  out.field("cluster_connections",
            call.server.cluster == nullptr ? 0 : call.server.cluster->links().size());
  out.field("maxclients", config->clients.max_clients);
  out.field("client_recent_max_input_buffer", longest_input);
  out.field("client_recent_max_output_buffer", longest_output);
  out.field("blocked_clients", call.server.clients.blocked());
  out.field("tracking_clients", call.server.watch->tracking().counts().clients);
  out.field("pubsub_clients", listening);
  out.field("watching_clients", watching);
  out.field("clients_in_timeout_table", call.server.watch->waiters().with_timeout());
  out.field("total_watched_keys", call.server.watch->watched().key_count());
  const Waiters::KeyTotals awaited = call.server.watch->waiters().key_totals();
  out.field("total_blocking_keys", awaited.all);
  out.field("total_blocking_keys_on_nokey", awaited.ending_on_deletion);
}

void info_memory(const Call& call, InfoSection& out) {
  const MemoryReport report = memory_report(call.server);
  const MemoryFigures& figures = report.figures;
  out.bytes("used_memory", figures.allocated);
  out.bytes("used_memory_rss", figures.rss);
  out.bytes("used_memory_peak", report.peak);
  out.field("used_memory_peak_perc",
            fmt::format("{:.2f}%", percentage(figures.allocated, report.peak)));
  out.field("used_memory_overhead", report.overhead);
  out.field("used_memory_startup", report.startup);
  out.field("used_memory_dataset", report.dataset);
  out.field("used_memory_dataset_perc", fmt::format("{:.2f}%", report.dataset_percentage()));
  if (figures.active != 0) {
    out.field("allocator_allocated", figures.allocated);
    out.field("allocator_active", figures.active);
    out.field("allocator_resident", figures.resident);
  }
  out.bytes("total_system_memory", machine_memory());
  info_script_memory(call, out);
  info_limits(call, out);
  if (figures.active != 0) {
    out.decimal("allocator_frag_ratio", ratio(figures.active, figures.allocated));
    out.field("allocator_frag_bytes", difference(figures.active, figures.allocated));
    out.decimal("allocator_rss_ratio", ratio(figures.resident, figures.active));
    out.field("allocator_rss_bytes", difference(figures.resident, figures.active));
    out.decimal("rss_overhead_ratio", ratio(figures.rss, figures.resident));
    out.field("rss_overhead_bytes", difference(figures.rss, figures.resident));
  }
  out.decimal("mem_fragmentation_ratio", ratio(figures.rss, figures.allocated));
  out.field("mem_fragmentation_bytes", difference(figures.rss, figures.allocated));
  out.field("mem_not_counted_for_evict", 0);
  out.field("mem_replication_backlog", report.backlog);
  out.field("mem_total_replication_buffers", report.backlog);
  out.field("mem_clients_slaves", 0);
  out.field("mem_clients_normal", report.clients);
  out.field("mem_cluster_links", 0);
  out.field("mem_overhead_db_hashtable_rehashing", 0);
  out.field("mem_store_limit", call.server.config.current()->storage.memory().all());
  out.field("mem_block_cache", report.engine.block_cache_bytes);
  out.field("mem_memtables", report.engine.memtable_bytes);
  out.field("mem_table_readers", report.engine.table_reader_bytes);
  out.field("mem_row_cache", report.row_cache);
  out.field("mem_merkle_trees", report.trees);
  out.field("mem_allocator", allocator_name());
  out.field("active_defrag_running", 0);
  out.field("lazyfree_pending_objects", 0);
  out.field("lazyfreed_objects", 0);
}

void info_cpu(const Call&, InfoSection& out) {
  const CpuSeconds self = process_cpu();
  const CpuSeconds children = children_cpu();
  const CpuSeconds main_thread = main_thread_cpu();
  out.decimal("used_cpu_sys", self.system, 6);
  out.decimal("used_cpu_user", self.user, 6);
  out.decimal("used_cpu_sys_children", children.system, 6);
  out.decimal("used_cpu_user_children", children.user, 6);
  out.decimal("used_cpu_sys_main_thread", main_thread.system, 6);
  out.decimal("used_cpu_user_main_thread", main_thread.user, 6);
}

void info_modules(const Call&, InfoSection& out) {
  out.field("module", fmt::format("name={},ver={},api=1,filters=0,usedby=[],using=[],options=[]",
                                  kJsonModuleName, kJsonModuleVersion));
}

}  // namespace syntropy

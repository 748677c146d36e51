// CONFIG: reading and changing options at run time (server/config/config_store.h).

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "server/commands/cluster/replication.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/config/config_store.h"
#include "server/config/glob.h"
#include "server/execution/access_checks.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/access/access_control.h"
#include "server/services/health/health_board.h"
#include "server/services/scripts/scripting.h"
#include "server/services/settings/settings_keeper.h"
#include "server/services/stats/stats.h"
#include "server/services/upkeep/evictor.h"
#include "storage/base/text.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"

namespace syntropy {
namespace {

/// Redis has it for an option, under both names. Here REPLICAOF or the cluster decides it, and the
/// store remembers it.
void put_followed(const Call& call, const std::vector<std::string>& patterns,
                  std::vector<ConfigStore::Pair>* pairs) {
  for (const std::string_view name : {"replicaof", "slaveof"}) {
    const auto wanted = std::find_if(
        patterns.begin(), patterns.end(),
        [name](const std::string& pattern) { return glob_match(pattern, name, /*nocase=*/true); });
    if (wanted == patterns.end()) continue;
    std::erase_if(*pairs, [name](const ConfigStore::Pair& pair) {
      return equals_ignoring_case(pair.first, name);
    });
    // As ConfigStore::get(): a name that isn't a pattern comes back as it was written.
    const bool is_name = wanted->find_first_of("*?[") == std::string::npos;
    pairs->emplace_back(is_name ? *wanted : std::string(name), followed_address(call));
  }
}

void config_get_command(Call& call) {
  const std::vector<std::string> patterns(call.args.begin() + 2, call.args.end());
  std::vector<ConfigStore::Pair> pairs = call.server.config.get(patterns);
  put_followed(call, patterns, &pairs);
  for (auto& [name, value] : pairs) {
    if (equals_ignoring_case(name, "requirepass")) value = call.server.settings->shown_password();
  }
  call.reply.map(pairs.size());
  for (const auto& [name, value] : pairs) call.reply.field(name, value);
}

/// Refuses options that would at once evict much of the data.
Status check_eviction(const Call& call, const Config& next) {
  constexpr uint64_t kCountMs = 10'000;
  const bool may_wait = !call.client.in_transaction && !call.tick.holds_lock();
  const Status own = call.server.evictor->check(next, may_wait ? kCountMs : 0);
  const EvictionLimit limit = EvictionLimit::of(next);
  const bool is_new = limit.evicts() && limit != EvictionLimit::of(*call.server.config.current());
  if (!own.ok() || !is_new || !next.machine.is_front || confirms_mass_eviction(next)) return own;
  // A machine's data are in its nodes (server/machine/machine_node.h).
  const std::string request = fmt::format(
      "EVICTS {} {}", kEvictionPolicyNames.at(static_cast<size_t>(next.eviction.policy)),
      configured_limit_bytes(next));
  for (const MachineBoard::Answer& answer : call.server.health->machines().ask_nodes(request)) {
    if (const std::string refusal = answer.text.value_or(""); !refusal.empty())
      return Status::invalid_argument(refusal);
  }
  return {};
}

void config_set_command(Call& call) {
  if (call.argc() % 2 != 0) return reply_syntax_error(call);
  std::vector<ConfigStore::Pair> pairs;
  for (size_t i = 2; i < call.argc(); i += 2) {
    pairs.emplace_back(call.args[i], call.args[i + 1]);
  }
  Status set = check_eviction(call, with_options(*call.server.config.current(), pairs));
  if (set.ok()) set = call.server.settings->set_options(pairs);
  // The same path may hold a new certificate.
  const bool reloads = set.ok() && call.server.reload_certificates &&
                       std::ranges::any_of(pairs, [](const auto& pair) {
                         return glob_match("tls-*", pair.first, /*nocase=*/true);
                       });
  reply_ok_or_error(call, error_text(reloads ? call.server.reload_certificates() : set));
}

bool set_is_light(std::span<const std::string_view> args, const Client& /*client*/,
                  const ServerContext& /*server*/) {
  return !SettingsKeeper::is_lasting(args);
}

void config_rewrite_command(Call& call) {
  reply_ok_or_error(call, error_text(call.server.settings->rewrite_config()));
}

void config_resetstat_command(Call& call) {
  call.server.stats.reset(call.server.keyspace.stats().expired_keys);
  call.server.keyspace.fields().reset_stats();
  call.server.scripting->cache.reset_stats();
  call.server.evictor->reset_stats();
  call.server.access->denials().reset_totals();
  call.reply.ok();
}

const CommandSpec kConfigSubcommands[] = {
    {.name = "get",
     .arity = -3,
     .flags = kAdminFlags,
     .handler = config_get_command,
     .placement = kDescribesMember,
     .since = "2.0.0",
     .summary = "Returns the options whose names match the patterns, and their values.",
     .complexity = "O(N) when N is the number of configuration parameters provided",
     .syntax = "parameter [parameter ...]"},
    help_spec("5.0.0"),
    {.name = "resetstat",
     .arity = 2,
     .flags = kAdminFlags,
     .handler = config_resetstat_command,
     .since = "2.0.0",
     .summary = "Resets the statistics of INFO.",
     .complexity = "O(1)",
     .tips = kToAllNodes},
    {.name = "rewrite",
     .arity = 2,
     .flags = kAdminFlags | kWorker,
     .handler = config_rewrite_command,
     .since = "2.8.0",
     .summary = "Writes the current options to the configuration file.",
     .complexity = "O(1)",
     .tips = kToAllNodes},
    {.name = "set",
     .arity = -4,
     .flags = kAdminFlags | kWorker,
     .handler = config_set_command,
     .since = "2.0.0",
     .summary = "Changes one or more options atomically.",
     .complexity = "O(N) when N is the number of configuration parameters provided",
     .syntax = "parameter value [parameter value ...]",
     .tips = kToAllNodes,
     .is_light = set_is_light},
};

const CommandSpec kConfigSpecs[] = {
    container_spec("config", "2.0.0", "Configuration commands.", kConfigSubcommands, kRunsAtMember),
};

}  // namespace

std::span<const CommandSpec> config_commands() { return kConfigSpecs; }

}  // namespace syntropy

#include "server/commands/scripting/script_rules.h"

#include "server/cluster/cluster.h"
#include "server/cluster/redirect.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/execution/execution.h"
#include "server/services/scripts/script_attempt.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

uint8_t known_flags(const ServerContext& server, const CommandSpec& spec, std::string_view source) {
  if (spec.name.starts_with("evalsha")) {
    ScriptCache& cache = server.scripting->cache;
    const std::optional<ScriptSha> sha = cache.may_have_flags() ? parse_sha(source) : std::nullopt;
    if (const auto script = sha ? cache.find(*sha) : nullptr) return script->flags;
  } else if (spec.name.starts_with("eval")) {
    if (const Result<uint8_t> flags = parse_script_flags(source); flags.ok()) return *flags;
  } else if (const auto libraries = server.scripting->last_libraries()) {
    if (const auto* entry = libraries->find_function(source)) return entry->function->flags;
  }
  return kScriptUndeclared;
}

}  // namespace

ScriptWrites script_writes(const ServerContext& server, const CommandSpec& spec,
                           std::span<const std::string_view> args) {
  if ((spec.flags & kReadOnly) != 0) return ScriptWrites::kNever;
  const uint8_t flags = known_flags(server, spec, args[1]);
  if ((flags & kScriptUndeclared) != 0) return ScriptWrites::kPerhaps;
  return (flags & kScriptNoWrites) != 0 ? ScriptWrites::kNever : ScriptWrites::kDeclared;
}

bool script_needs_room(const ServerContext& server, const CommandSpec& spec,
                       std::span<const std::string_view> args) {
  constexpr uint8_t kExempt = kScriptUndeclared | kScriptNoWrites | kScriptAllowOom;
  return (known_flags(server, spec, args[1]) & kExempt) == 0;
}

ScriptRules::ScriptRules(const Call& call, uint8_t flags, std::span<const std::string_view> keys)
    : call_(call), flags_(flags) {
  if (!call.server.has_slots()) return;
  if (!keys.empty()) slot_ = slot_of(keys.front());
  may_serve_ = call.server.cluster->gate().may_serve(call.server.clock.lease_ms(), call.now_ms);
}

bool ScriptRules::is_replica() const {
  const Routing* const routing = call_.client.attempt->routing;
  if (routing != nullptr) return static_cast<bool>(routing->primary);
  return upstream_of(call_.server) != NodeState::Upstream::kNone;
}

std::string ScriptRules::refuse_growth() const {
  if ((flags_ & kScriptAllowOom) != 0) return {};
  const ScriptAttempt& attempt = *call_.client.attempt;
  const NodeState node{.routing = attempt.routing,
                       .write_acks = attempt.config->cluster.write_acks,
                       .is_full = call_.server.evictor->is_full(),
                       .is_disk_full = call_.server.disk->is_full()};
  const RefusalCode refusal = check_room(call_.client, node);
  return refusal == RefusalCode::kNone ? "" : admission_error({.refusal = refusal}, {}, node);
}

std::string ScriptRules::refuse_write() const {
  if (is_replica()) return std::string(kReadOnlyReplica);
  const Request write{.writes = true};
  const NodeState node =
      node_state(call_.server, *call_.client.attempt->config, write, call_.now_ms);
  const RefusalCode refusal = check_write(node);
  return refusal == RefusalCode::kNone ? "" : admission_error({.refusal = refusal}, write, node);
}

std::string ScriptRules::refuse_script() const {
  if ((flags_ & kScriptNoCluster) != 0 && call_.server.has_slots()) {
    return "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  }
  if ((flags_ & (kScriptUndeclared | kScriptNoWrites)) != 0) return {};
  if (is_replica()) return "READONLY Can not run script with write flag on readonly replica";
  if ((call_.spec.flags & kReadOnly) != 0) {
    return "ERR Can not execute a script with write flag using *_ro command.";
  }
  const std::string refusal = refuse_growth();
  return refusal.empty() ? refuse_write() : refusal;
}

std::string ScriptRules::refuse_command(const CommandSpec& spec,
                                        std::span<const std::string_view> args) {
  if (spec.handler == nullptr || !arity_allows(spec, args.size())) {
    return "ERR Wrong number of args calling Redis command from script";
  }
  // What waits for the cluster's loop or for another node can't do so under the keyspace's lock.
  if ((spec.flags & (kNoScript | kNoMulti | kAsksLoop | kAsksPeer)) != 0) {
    return "ERR This Redis command is not allowed from script";
  }
  if (std::string denied =
          access_refusal(call_.server, call_.client, spec, args, AccessPath::kScript);
      !denied.empty())
    return denied;
  const bool read_only = (flags_ & kScriptNoWrites) != 0 || (call_.spec.flags & kReadOnly) != 0;
  if (read_only && (spec.flags & (kWrite | kCountsAsWrite)) != 0) {
    return "ERR Write commands are not allowed from read-only scripts.";
  }
  // Only the first write is refused, or half of the script would stay. The commit judges the rest.
  if ((spec.flags & kWrite) != 0 && !has_written_) {
    std::string refusal = refuse_write();
    if (refusal.empty() && (spec.flags & kDenyOom) != 0) refusal = refuse_growth();
    if (!refusal.empty()) return refusal;
    has_written_ = true;
  }
  if (!call_.server.has_slots()) return {};
  return std::string(refuse_keys(spec, args));
}

std::string_view ScriptRules::refuse_keys(const CommandSpec& spec,
                                          std::span<const std::string_view> args) {
  constexpr std::string_view kDown =
      "ERR Script attempted to access a key while the cluster is down";
  const ScriptAttempt& attempt = *call_.client.attempt;
  const bool of_channels = (spec.flags & kPubSub) != 0;
  const RequestTerms terms{.writes = (spec.flags & kWrite) != 0,
                           .readonly = of_channels || call_.client.shared.readonly,
                           .may_serve = may_serve_,
                           .reads_when_down = attempt.config->cluster.allow_reads_when_down};
  RequestKeys keys;
  for_each_key(spec, args, [&](std::string_view key) {
    keys.add(key, call_.server.keyspace.feeds(), call_.db());
  });
  if (keys.empty() && !terms.writes) return {};
  if (attempt.routing == nullptr) return kDown;
  const Redirect elsewhere = redirect(*attempt.routing, keys, terms);
  if (elsewhere.kind == Redirect::Kind::kClusterDown) return kDown;
  if (elsewhere.kind == Redirect::Kind::kDownForWrites) {
    return "ERR Script attempted to execute a write command while the cluster is down and readonly";
  }
  if (elsewhere) return "ERR Script attempted to access a non local key in a cluster node";
  if (keys.empty() || (flags_ & kScriptAllowCrossSlot) != 0) return {};
  if (!slot_) slot_ = keys.slot();
  if (slot_ == keys.slot()) return {};
  return "ERR Script attempted to access keys that do not hash to the same slot";
}

}  // namespace syntropy

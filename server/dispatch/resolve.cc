#include "server/dispatch/resolve.h"

#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/table.h"
#include "server/execution/access_checks.h"
#include "server/services/scripts/scripting.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/evictor.h"
#include "storage/base/clock.h"
#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {
namespace {

RefusalCode find_spec(Request& request) {
  request.spec = find_command(request.args[0]);
  if (request.spec == nullptr) return RefusalCode::kUnknownCommand;
  if (!request.spec->subcommands.empty() && request.args.size() > 1) {
    if (const CommandSpec* const subcommand = find_subcommand(*request.spec, request.args[1])) {
      request.spec = subcommand;
    } else if (request.spec->handler == nullptr) {
      return RefusalCode::kUnknownSubcommand;
    }
  }
  request.flags = request.spec->flags;
  const bool fits =
      request.spec->handler != nullptr && arity_allows(*request.spec, request.args.size());
  return fits ? RefusalCode::kNone : RefusalCode::kWrongArity;
}

// A function's flags decide whether it is admitted. They are read again after a library has changed.
void refresh_libraries(const ServerContext& server, Turn& turn) {
  if (cached_libraries(server) != nullptr) return;
  // An error shows again when the function is called.
  (void)run_command(turn.tick, {turn.now_ms, RunLock::kShared},
                    [&] { (void)current_libraries(server, turn.tick); });
  (void)turn.tick.take_lookups();
}

void add_scripts(const ServerContext& server, const Client& client, Request& request, Turn& turn) {
  request.runs_scripts = true;
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    if ((spec.flags & kRunsScript) == 0) return;
    if (spec.name.starts_with("fcall")) refresh_libraries(server, turn);
    const ScriptWrites writes = script_writes(server, spec, args);
    request.writes |= writes == ScriptWrites::kDeclared;
    request.may_write |= writes != ScriptWrites::kNever;
    const bool may_lack_room = server.evictor->is_over_limit() || server.disk->is_near();
    request.needs_room |= may_lack_room && script_needs_room(server, spec, args);
  });
}

template <class Visit>
void for_each_key_of(const Request& request, const Client& client, const Visit& visit) {
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    for_each_key(spec, args, visit);
  });
}

// The arguments stand for what a request adds. Returns 0 if it adds nothing.
uint64_t added_bytes(const Request& request, const Client& client) {
  uint64_t bytes = 0;
  if (!request.needs_room && !(request.runs_scripts && request.may_write)) return bytes;
  for_each_command(request, client, [&](const CommandSpec&, const auto& args) {
    for (const std::string_view arg : args) bytes += arg.size();
  });
  return bytes;
}

// In a site, that removes each element of a collection, and so it may be a long write.
bool deletes_one_key(const Request& request) {
  return request.args.size() == 2 &&
         (request.spec->name == "del" || request.spec->name == "unlink");
}

NodeState state_in_turn(const ServerContext& server, const Client& client, const Request& request,
                        Turn& turn) {
  NodeState node = node_state(server, turn.config, request, turn.now_ms);
  node.has_too_many_clients =
      client.is_extra && server.clients.size() > turn.config.clients.max_clients;
  if (turn.shut_out) {
    node.runs_long_script = true;
    node.busy_error = server.scripting->gate.busy_error(
        server.clock.monotonic_us(), turn.config.scripts.busy_reply_threshold_ms);
  }
  if (node.in_cluster && is_routed(request, client)) {
    add_routing(server, turn.config, request, turn.routing(*server.cluster), turn.now_ms, turn.tick,
                &node);
    if (node.routing != nullptr && node.routing->primary)
      node.readability = server.cluster->readability();
  }
  if (node.is_joining) {
    std::vector<std::string_view> keys;
    for_each_key_of(request, client, [&](std::string_view key) { keys.push_back(key); });
    node.is_joining = !server.keyspace.site().serves_before_loading(keys);
  }
  if (server.evictor->is_over_limit()) {
    // The tick may hold deletions, which count once it is committed.
    node.may_gain_room = server.evictor->has_candidates() || turn.tick.has_writes();
    node.is_full = server.evictor->is_full();
  }
  node.is_disk_full = server.disk->is_near() && server.disk->refuses(added_bytes(request, client));
  return node;
}

}  // namespace

Request resolve(const ServerContext& server, const Client& client,
                std::span<const std::string_view> args, Turn& turn) {
  Request request{.args = args};
  request.malformed = find_spec(request);
  if (request.malformed != RefusalCode::kNone) return request;
  const Transaction::Contents& transaction = client.transaction.contents();
  request.all_flags = request.flags | (request.is_exec() ? transaction.flags : 0);
  // Nothing else is done for a client that will be refused.
  if (!client.authenticated) return request;
  if (const User* const user = restricted_user(server, client)) {
    request.denial = check_access(*user, *request.spec, args, database_scope(server, client));
    if (request.denial) return request;
  }

  if (server.keyspace.site().is_linked() && deletes_one_key(request)) request.all_flags |= kSpools;
  request.writes = request.may_write = (request.all_flags & kWrite) != 0;
  request.needs_room = (request.all_flags & kDenyOom) != 0;
  const bool is_aborted = request.is_exec() && transaction.state == Transaction::State::kAborted;
  if ((request.all_flags & kRunsScript) != 0 && !is_aborted && !turn.shut_out) {
    add_scripts(server, client, request, turn);
  }
  if (server.cluster == nullptr) return request;
  for_each_key_of(request, client, [&](std::string_view key) {
    request.keys.add(key, server.keyspace.feeds(), client.db);
  });
  return request;
}

Admission admit_now(const ServerContext& server, Client& client, Request& request, Turn& turn,
                    std::string* error) {
  using Action = Admission::Action;
  const NodeState node = state_in_turn(server, client, request, turn);
  const Admission admission = admit(request, client, node);
  if (admission.action == Action::kRun && server.disk->is_near()) {
    if (const uint64_t bytes = added_bytes(request, client); bytes != 0) server.disk->charge(bytes);
  }
  if (admission.refusal == RefusalCode::kNoPermission) log_denial(server, client, request.denial);
  if (admission.refusal != RefusalCode::kNone || admission.redirect) {
    *error = admission_error(admission, request, node,
                             client.user ? std::string_view(client.user->name()) : "");
  }
  return admission;
}

Admission admit_again(const ServerContext& server, Client& client, Request& request, Turn& turn,
                      std::string* error) {
  request.needs_room = false;
  request.waited_for_room = true;
  request.waited_for_replay = true;
  return admit_now(server, client, request, turn, error);
}

bool names_locked_key(const ServerContext& server, const Request& request) {
  bool is_locked = false;
  for_each_key(*request.spec, request.args, [&](std::string_view key) {
    is_locked = is_locked || server.keyspace.spools().is_locked(key, request.writes);
  });
  return is_locked;
}

bool is_still_admitted(const ServerContext& server, Client& client, const Request& request,
                       Turn& turn) {
  turn.now_ms = server.clock.wall_ms();
  turn.last = Turn::Clock::now();
  turn.known_routing = nullptr;
  Request again = resolve(server, client, request.args, turn);
  std::string error;
  return admit_again(server, client, again, turn, &error).action == Admission::Action::kRun;
}

}  // namespace syntropy

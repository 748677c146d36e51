// The dispatcher for requests that run scripts: EVAL, FCALL, and EXEC with one of them queued.
//
// Nobody knows beforehand which rows a script reads, or how long it takes. So it is tried, and
// rolled back if it would hold up others:
//
//   1. I/O thread   tentative, in the tick; again after a fetch. Nearly all scripts end here.
//   2. worker       a Rehearsal, without the lock
//   3. worker       tentative; again after a fetch, without the lock in between
//   4. worker       final, behind the closed ScriptGate
#include <algorithm>

#include "server/cluster/cluster.h"
#include "server/commands/common/arguments.h"
#include "server/commands/connection/transactions.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/table.h"
#include "server/dispatch/dispatcher.h"
#include "server/dispatch/rehearsal.h"
#include "server/services/scripts/scripting.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr int kMostWorkerFetches = 256;

/// Calls `visit(spec, args)` with the request, or with each command that EXEC would run.
template <class Visit>
void for_each_command(const Client& client, const CommandSpec& spec,
                      std::span<const std::string_view> args, const Visit& visit) {
  if ((spec.flags & kRunsScript) != 0) return visit(spec, args);
  std::vector<std::string_view> queued_args;
  for (const QueuedCommand& queued : client.queue) {
    queued_args.assign(queued.args.begin(), queued.args.end());
    visit(*queued.spec, queued_args);
  }
}

// Whether it is short, and a first try of it does no harm.
bool is_repeatable(const QueuedCommand& queued) {
  constexpr std::array<std::string_view, 8> kOthers = {
      "echo", "ping", "publish", "script|exists", "script|load", "select", "spublish", "time"};
  const CommandSpec& spec = *queued.spec;
  if ((spec.flags & kWorker) != 0) return false;
  return takes_keys(spec) ||
         std::find(kOthers.begin(), kOthers.end(), full_name(spec)) != kOthers.end();
}

bool can_repeat_queue(const Client& client) {
  return std::all_of(client.queue.begin(), client.queue.end(), is_repeatable);
}

/// What EXEC uses up.
class SavedTransaction {
 public:
  explicit SavedTransaction(const Client& client)
      : queue_(client.queue), watched_(client.watched), bytes_(client.held_bytes), db_(client.db) {}

  void restore(Client& client) {
    client.in_multi = true;
    client.shared.queued = static_cast<int>(queue_.size());
    client.shared.watched = static_cast<uint32_t>(watched_.size());
    client.shared.db = client.db = db_;
    client.queue = std::move(queue_);
    client.watched = std::move(watched_);
    client.held_bytes = bytes_;
  }

 private:
  std::vector<QueuedCommand> queue_;
  std::vector<WatchedKey> watched_;
  size_t bytes_;
  uint16_t db_;
};

// A function's flags decide whether it is admitted. They are read again after a library has changed.
void refresh_libraries(const ServerContext& server, Turn& turn) {
  if (cached_libraries(server) != nullptr) return;
  // An error shows again when the function is called.
  (void)run_command(turn.tick, {turn.now_ms, RunLock::kShared},
                    [&] { (void)current_libraries(server, turn.tick); });
  (void)turn.tick.take_lookups();
}

// Of the commands that Redis allows then, WATCH reads rows.
bool runs_beside_script(const CommandSpec& spec, std::span<const std::string_view> args) {
  if (spec.name != "shutdown") return (spec.flags & kAllowBusy) != 0 && !takes_keys(spec);
  return std::any_of(args.begin(), args.end(),
                     [](std::string_view arg) { return equals_ignoring_case(arg, "nosave"); });
}

}  // namespace

void Dispatcher::note_scripts(const Client& client, Request& request, Turn& turn) const {
  if ((request.spec->flags & kRunsScript) == 0) {
    if (!client.in_multi || client.exec_aborted || !is_exec(*request.spec)) return;
    const auto is_script = [](const QueuedCommand& one) { return one.spec->flags & kRunsScript; };
    if (std::none_of(client.queue.begin(), client.queue.end(), is_script)) return;
  }
  request.runs_scripts = true;
  for_each_command(client, *request.spec, request.args, [&](const auto& spec, const auto& args) {
    if ((spec.flags & kRunsScript) == 0) return;
    if (spec.name.starts_with("fcall")) refresh_libraries(server_, turn);
    const ScriptWrites writes = script_writes(server_, spec, args);
    request.writes = request.writes || writes == ScriptWrites::kDeclared;
    request.may_write = request.may_write || writes != ScriptWrites::kNever;
  });
}

std::optional<std::string_view> Dispatcher::busy_refusal(const Request& request,
                                                         const Turn& turn) const {
  if (runs_beside_script(*request.spec, request.args)) return std::nullopt;
  return server_.scripting->gate.busy_error(server_.clock.monotonic_us(),
                                            turn.config.scripts.busy_reply_threshold_ms);
}

void Dispatcher::begin_attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client,
                               Turn& turn) {
  if (server_.cluster != nullptr) {
    // A script that declares no keys hasn't been routed yet.
    if (turn.routing == nullptr) turn.routing = server_.cluster->gate().routing();
    if (turn.routing != nullptr) turn.tick.set_routing_generation(turn.routing->generation);
  }
  attempt_.mode = mode;
  attempt_.config = &turn.config;
  attempt_.routing = turn.routing.get();
  attempt_.stats = &turn.stats;
  attempt_.deadline_us = 0;
  attempt_.seed = seed;
  attempt_.error_counted = false;
  client.attempt = &attempt_;
}

bool Dispatcher::attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client, Request request,
                         std::string* output, Turn& turn) {
  begin_attempt(mode, seed, client, turn);
  attempt_.run = [this, &turn](Client& caller, const CommandSpec& spec,
                               std::span<const std::string_view> args, std::string* reply) {
    // The script's own time includes that of its commands.
    const Turn::Clock::time_point began = std::exchange(turn.last, Turn::Clock::now());
    const Request called{args, &spec};
    ReplyWriter writer(reply, caller.protocol);
    turn.tick.next_in_command();
    (void)turn.tick.take_lookups();
    call(caller, called, writer, turn);
    account(caller, called, *reply, turn.lap(), turn);
    turn.last = began;
  };
  const bool is_final = mode == ScriptAttempt::Mode::kFinal;
  request.tier = is_final ? ReadTier::kDisk : ReadTier::kMemory;
  std::optional<SavedTransaction> saved;
  if (client.in_multi && !is_final) saved.emplace(client);
  const bool answered = answer(client, request, output, turn);
  client.attempt = nullptr;
  if (!turn.tick.error().ok()) attempt_.keep_publications(0);
  if (answered) return true;
  attempt_.discard();
  if (saved) saved->restore(client);
  turn.last = Turn::Clock::now();
  turn.stats.add(kScriptRetries);
  return false;
}

Session::Wait Dispatcher::try_scripts(Session& session, const Request& request, Turn& turn) {
  Client& client = session.client();
  if (request.tier == ReadTier::kMemory && can_repeat_queue(client)) {
    const auto seed = static_cast<uint32_t>(turn.last.time_since_epoch().count());
    if (attempt(ScriptAttempt::Mode::kTentative, seed, client, request, &session.output_, turn)) {
      attempt_.finish(server_.stats);
      return Session::Wait::kNone;
    }
    if (!turn.tick.is_too_long()) {
      look_up_rows(client, request.args, turn.tick);  // the declared keys come along
      return wait_for_rows(session, turn);
    }
  }
  // A worker's reply can't wait for forwarded ones, so the request comes again behind them.
  if (!session.forwards_.empty()) return Session::Wait::kPause;
  session.fetches_ = 0;
  session.worker_args_.assign(request.args.begin(), request.args.end());
  return Session::Wait::kWorker;
}

bool Dispatcher::is_still_admitted(Client& client, const Request& request, Turn& turn) const {
  turn.now_ms = server_.clock.wall_ms();
  turn.last = Turn::Clock::now();
  turn.routing = nullptr;
  Request again{request.args, nullptr, ReadTier::kDisk};
  return refusal(client, again, turn).empty() && !server_.pause.holds(turn.now_ms, again.may_write);
}

bool Dispatcher::finish_scripts(Client& client, const Request& request, std::string* output,
                                Turn& turn) {
  // The same for all tries, so that they draw the same keys.
  const auto seed = static_cast<uint32_t>(turn.last.time_since_epoch().count());
  begin_attempt(ScriptAttempt::Mode::kRehearsal, seed, client, turn);
  Rehearsal rehearsal(server_, client);
  for_each_command(client, *request.spec, request.args,
                   [&](const auto& spec, const auto& args) { rehearsal.rehearse(spec, args); });
  client.attempt = nullptr;

  for (int i = 0; i < kMostWorkerFetches && can_repeat_queue(client); ++i) {
    if (!is_still_admitted(client, request, turn)) return false;
    if (attempt(ScriptAttempt::Mode::kTentative, seed, client, request, output, turn)) return true;
    (void)commit_tick(turn.tick, server_.durability);  // releases the lock
    if (turn.tick.is_too_long() || !server_.keyspace.fetch(turn.tick.misses()).ok()) break;
  }

  const ScriptGate::Closure closure(server_.scripting->gate);
  if (!is_still_admitted(client, request, turn)) return false;
  turn.stats.add(kLongScripts);
  return attempt(ScriptAttempt::Mode::kFinal, seed, client, request, output, turn);
}

}  // namespace syntropy

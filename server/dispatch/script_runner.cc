#include "server/dispatch/script_runner.h"

#include <algorithm>
#include <array>
#include <cassert>

#include "server/dispatch/pipeline.h"
#include "server/dispatch/rehearsal.h"
#include "server/dispatch/resolve.h"
#include "server/services/scripts/scripting.h"
#include "storage/base/clock.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using Mode = ScriptAttempt::Mode;

constexpr int kMaxWorkerFetches = 256;

// Whether the command is short, and a first try of it does no harm.
bool is_safe_to_try(const QueuedCommand& queued) {
  constexpr std::array<std::string_view, 8> kKeyless = {
      "echo", "ping", "publish", "script|exists", "script|load", "select", "spublish", "time"};
  const CommandSpec& spec = *queued.spec;
  if ((spec.flags & kWorker) != 0) return false;
  return takes_keys(spec) || std::ranges::find(kKeyless, full_name(spec)) != kKeyless.end();
}

bool may_try_twice(const Client& client) {
  return std::ranges::all_of(client.transaction.contents().queue, is_safe_to_try);
}

uint32_t seed_of(const Turn& turn) {
  return static_cast<uint32_t>(turn.last.time_since_epoch().count());
}

}  // namespace

Answer ScriptRunner::run_in_tick(Client& client, const Request& request, ReadTier tier,
                                 std::string* output, Turn& turn) {
  if (tier == ReadTier::kDisk || !may_try_twice(client)) return Answer::kTooLong;
  const Answer answer = attempt(Mode::kTentative, seed_of(turn), client, request, output, turn);
  if (answer == Answer::kAnswered) finish();
  // The declared keys are fetched along with the row that it missed.
  if (answer == Answer::kMissedRows) look_up_rows(client.db, request.args, turn.tick);
  return answer;
}

bool ScriptRunner::run_on_worker(Client& client, const Request& request, std::string* output,
                                 Turn& turn) {
  const uint32_t seed = seed_of(turn);  // for all tries, so that they draw the same keys
  begin_attempt(Mode::kRehearsal, seed, client, turn);
  Rehearsal rehearsal(server_, client);
  for_each_command(request, client,
                   [&](const auto& spec, const auto& args) { rehearsal.rehearse(spec, args); });
  client.attempt = nullptr;

  for (int i = 0; i < kMaxWorkerFetches && may_try_twice(client); ++i) {
    if (!is_still_admitted(server_, client, request, turn)) return false;
    const Answer answer = attempt(Mode::kTentative, seed, client, request, output, turn);
    if (answer == Answer::kAnswered) return true;
    (void)commit_tick(turn.tick, server_.durability);  // releases the lock
    if (answer == Answer::kLockedKey) return false;
    if (answer == Answer::kTooLong || !server_.keyspace.fetch(turn.tick.misses()).ok()) break;
  }

  const ScriptGate::Closure closure(server_.scripting->gate);
  if (!is_still_admitted(server_, client, request, turn)) return false;
  turn.stats.add(kLongScripts);
  return attempt(Mode::kFinal, seed, client, request, output, turn) == Answer::kAnswered;
}

void ScriptRunner::begin_attempt(Mode mode, uint32_t seed, Client& client, Turn& turn) {
  assert(client.attempt == nullptr);
  attempt_.mode = mode;
  attempt_.config = &turn.config;
  attempt_.routing = server_.cluster != nullptr ? turn.routing(*server_.cluster) : nullptr;
  // A script that declares no keys may not have been routed.
  if (attempt_.routing != nullptr) turn.tick.set_routing_generation(attempt_.routing->generation);
  attempt_.stats = &turn.stats;
  attempt_.deadline_us = 0;
  attempt_.seed = seed;
  attempt_.error_counted = false;
  client.attempt = &attempt_;
}

Answer ScriptRunner::attempt(Mode mode, uint32_t seed, Client& client, const Request& request,
                             std::string* output, Turn& turn) {
  begin_attempt(mode, seed, client, turn);
  attempt_.run = [this, &turn](Client& caller, const CommandSpec& spec,
                               std::span<const std::string_view> args, std::string* reply) {
    // The script's own time includes that of its commands.
    const Turn::Clock::time_point began = std::exchange(turn.last, Turn::Clock::now());
    ReplyWriter writer(reply, caller.protocol, &RequestBudget::current());
    turn.tick.next_in_command();
    (void)turn.tick.take_lookups();
    runner_.call(caller, {spec, args}, writer, turn);
    if (!writer.is_over_budget()) runner_.account(caller, {spec, args}, *reply, turn.lap(), turn);
    turn.last = began;
  };
  // Even the final try is given up at a key that a long write has locked.
  attempt_.keeps_transaction = request.is_exec() && (mode != Mode::kFinal || may_try_twice(client));
  // EXEC uses up the transaction, and may select another database.
  std::optional<Transaction::Contents> saved;
  if (attempt_.keeps_transaction) saved = client.transaction.contents();
  const uint16_t db = client.db;
  const ReadTier tier = mode == Mode::kFinal ? ReadTier::kDisk : ReadTier::kMemory;
  const Answer answer = runner_.run(client, request, tier, output, turn);
  client.attempt = nullptr;
  if (!turn.tick.error().ok()) attempt_.keep_publications(0);
  if (answer == Answer::kAnswered) return answer;
  attempt_.discard();
  if (saved) client.transaction.restore(std::move(*saved));
  client.shared.db = client.db = db;
  turn.last = Turn::Clock::now();
  turn.stats.add(kScriptRetries);
  return answer;
}

}  // namespace syntropy

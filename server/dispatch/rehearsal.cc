#include "server/dispatch/rehearsal.h"

#include <algorithm>
#include <cassert>

#include "server/execution/execution.h"
#include "server/execution/key_positions.h"
#include "storage/base/clock.h"

namespace syntropy {

Rehearsal::Rehearsal(ServerContext& server, Client& client)
    : server_(server),
      client_(client),
      now_ms_(server.clock.wall_ms()),
      cache_misses_(server.keyspace.stats().row_cache.misses),
      seen_(size_t{1} << 20) {
  constexpr int64_t kMostMs = 60'000;
  ScriptAttempt& attempt = *client.attempt;
  assert(attempt.mode == ScriptAttempt::Mode::kRehearsal);
  const int64_t threshold_ms = attempt.config->scripts.busy_reply_threshold_ms;
  const int64_t most_ms = threshold_ms == 0 ? kMostMs : std::min(threshold_ms, kMostMs);
  end_us_ = server.clock.monotonic_us() + static_cast<uint64_t>(most_ms) * 1000;
  attempt.run = [this](Client&, const CommandSpec& spec, std::span<const std::string_view> args,
                       std::string* reply) { run(spec, args, reply); };
}

void Rehearsal::rehearse(const CommandSpec& spec, std::span<const std::string_view> args) {
  RequestBudget budget(budget_limits(*client_.attempt->config));
  add_input(budget, args);
  const RequestBudget::Scope scope(&budget);
  std::string ignored;
  if ((spec.flags & kRunsScript) == 0) return run(spec, args, &ignored);
  Tick tick(server_.keyspace);
  ReplyWriter reply(&ignored, client_.protocol, &budget);
  Call call{args, spec, client_, tick, reply, server_, now_ms_};
  (void)run_command(tick, {.now_ms = now_ms_, .budget = &budget}, [&] { spec.handler(call); });
}

void Rehearsal::run(const CommandSpec& spec, std::span<const std::string_view> args,
                    std::string* reply) {
  Tick& tick = tick_ ? *tick_ : tick_.emplace(server_.keyspace);
  RequestBudget& budget = RequestBudget::current();
  budget.renew_steps();
  const RequestBudget::Frame frame(budget);
  ReplyWriter writer(reply, client_.protocol, &budget);
  const bool is_harmless =
      (spec.flags & kReadOnly) != 0 || spec.name == "select" || spec.name == "time";
  const RunOutcome outcome = run_command(tick, {.now_ms = now_ms_, .budget = &budget}, [&] {
    for_each_key(spec, args, [&](std::string_view key) {
      (void)tick.get(client_.db, key);
      tick.end_shared();
    });
    if (!is_harmless || !client_.attempt->in_script) return writer.integer(1);
    if (lock_for(spec) == RunLock::kShared) tick.begin_shared();
    Call call{args, spec, client_, tick, writer, server_, now_ms_};
    spec.handler(call);
  });
  if (outcome != RunOutcome::kDone) {
    writer.truncate(0);
    writer.error("ERR reading from disk failed");
  }
  if (tick.holds_lock()) tick_.reset();  // DBSIZE takes it
  note_progress(args);
}

// A loop over the same absent key misses the cache for ever, and one over cached keys never does.
void Rehearsal::note_progress(std::span<const std::string_view> args) {
  size_t hash = 0;
  for (const std::string_view arg : args) hash = hash * 31 + std::hash<std::string_view>()(arg);
  if (seen_[hash % seen_.size()]) return;
  seen_[hash % seen_.size()] = true;
  const uint64_t now_us = server_.clock.monotonic_us();
  if (now_us - looked_us_ < ScriptAttempt::kTentativeUs / 10) return;
  looked_us_ = now_us;
  const uint64_t misses = server_.keyspace.stats().row_cache.misses;
  if (std::exchange(cache_misses_, misses) == misses) return;
  client_.attempt->deadline_us = std::min(end_us_, now_us + ScriptAttempt::kTentativeUs);
}

}  // namespace syntropy

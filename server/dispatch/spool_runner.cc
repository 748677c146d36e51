#include "server/dispatch/spool_runner.h"

#include <cassert>
#include <vector>

#include "server/dispatch/resolve.h"
#include "server/dispatch/unit_scope.h"
#include "server/execution/key_positions.h"
#include "server/services/upkeep/background_pace.h"
#include "storage/keyspace/spool/spool_applier.h"

namespace syntropy {
namespace {

void replace_by_error(std::string* reply, const Client& client, std::string_view error) {
  reply->clear();
  ReplyWriter(reply, client.protocol).error(error);
}

}  // namespace

bool SpoolRunner::run(Client& client, const Request& request, std::string* output,
                      Turn& turn) const {
  constexpr int kMaxTries = 3;
  assert(output->empty());
  const Turn::Clock::time_point began = turn.last;
  for (int tries = 0; tries < kMaxTries && may_spool(server_, request); ++tries) {
    const Try result = try_once(client, request, output, turn);
    if (result != Try::kAnswered) output->clear();
    if (result == Try::kMustWait) return false;
    if (result == Try::kUnfit) break;
    if (result == Try::kStale) continue;
    turn.last = began;
    commands_.account(client, {*request.spec, request.args, request.keys.only_slot()}, *output,
                      turn.lap(), turn);
    return true;
  }
  return is_still_admitted(server_, client, request, turn) &&
         commands_.run(client, request, ReadTier::kDisk, output, turn) == Answer::kAnswered;
}

// A client that makes spools faster than they are applied helps to apply them.
void SpoolRunner::await_turn() const {
  constexpr size_t kMaxPendingSpools = 8;
  const SpoolTable& spools = server_.keyspace.spools();
  // An error shows again when the command writes.
  (void)SpoolApplier(server_.keyspace).await([&] {
    const bool is_due = !spools.is_paused() && spools.pending_count() < kMaxPendingSpools;
    if (!is_due) pace_spool_step(server_.keyspace);
    return is_due;
  });
}

SpoolRunner::Try SpoolRunner::try_once(Client& client, const Request& request, std::string* reply,
                                       Turn& turn) const {
  std::vector<std::string_view> keys;
  for_each_key(*request.spec, request.args, [&](std::string_view key) { keys.push_back(key); });
  await_turn();
  Tick reader(server_.keyspace);
  SpoolWriter spool(server_.keyspace, [this] { pace_background_write(server_.keyspace); });
  Turn reading{reader, turn.stats, turn.config, server_.clock.wall_ms(), turn.last};
  ReplyWriter writer(reply, client.protocol);
  bool has_begun = false;
  const RunOutcome outcome = run_command(reader, {.now_ms = reading.now_ms}, [&] {
    has_begun = spool.begin(reader, keys);
    if (has_begun) commands_.call(client, {*request.spec, request.args}, writer, reading);
  });
  if (!has_begun || outcome == RunOutcome::kLocked) return Try::kMustWait;
  if (spool.is_unfit()) return Try::kUnfit;
  if (outcome == RunOutcome::kDone && reply->starts_with('-')) return Try::kAnswered;
  if (outcome == RunOutcome::kDone) return commit(spool, client, request, reply, turn);
  if (spool.status().ok()) {
    replace_by_error(reply, client, tick_error(reader.error()));
  } else if (is_still_admitted(server_, client, request, turn)) {
    replace_by_error(reply, client, "ERR " + std::string(spool.status().message()));
  } else {
    return Try::kMustWait;  // admission says why the node takes no writes
  }
  return Try::kAnswered;
}

SpoolRunner::Try SpoolRunner::commit(SpoolWriter& spool, Client& client, const Request& request,
                                     std::string* reply, Turn& turn) const {
  await_turn();
  if (!is_still_admitted(server_, client, request, turn)) return Try::kMustWait;
  SpoolWriter::Outcome written = SpoolWriter::Outcome::kStale;
  const RunOutcome outcome = run_command(turn.tick, {turn.now_ms, RunLock::kExclusive},
                                         [&] { written = spool.commit(turn.tick); });
  if (outcome != RunOutcome::kDone) {
    replace_by_error(reply, client, tick_error(turn.tick.error()));
  } else if (written == SpoolWriter::Outcome::kStale) {
    (void)turn.tick.commit();  // releases the lock
    return Try::kStale;
  } else {
    UnitScope unit(client, request, turn);
    unit.note_command(client.db, *request.spec, request.args);
    unit.finish(*reply);
  }
  return Try::kAnswered;
}

}  // namespace syntropy

#include "server/dispatch/spool_runner.h"

#include <cassert>
#include <vector>

#include "server/dispatch/resolve.h"
#include "server/dispatch/spooled_command.h"
#include "server/dispatch/transaction_copies.h"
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
  if (request.is_exec()) return run_transaction(client, request, output, turn);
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

bool SpoolRunner::run_transaction(Client& client, const Request& exec, std::string* output,
                                  Turn& turn) const {
  TransactionCopies copies;
  if (may_spool(server_, exec)) {
    await_turn();
    if (!copies.prepare(server_, client, turn)) return false;
    await_turn();
  }
  if (!is_still_admitted(server_, client, exec, turn)) return false;
  turn.copies = &copies;
  const Answer answer = commands_.run(client, exec, ReadTier::kDisk, output, turn);
  turn.copies = nullptr;
  return answer == Answer::kAnswered;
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
  SpooledCommand command(server_, client, {*request.spec, request.args}, keys, turn);
  reply->swap(command.reply());
  switch (command.state()) {
    case SpooledCommand::State::kReady:
      return commit(command.spool(), client, request, reply, turn);
    case SpooledCommand::State::kRefused:
      return Try::kAnswered;
    case SpooledCommand::State::kLocked:
      turn.locked_key = command.locked_key();
      return Try::kMustWait;
    case SpooledCommand::State::kUnfit:
      return Try::kUnfit;
    case SpooledCommand::State::kFailed:
      break;
  }
  if (const Status& spooled = command.spool().status(); spooled.ok()) {
    replace_by_error(reply, client, tick_error(command.error()));
  } else if (is_still_admitted(server_, client, request, turn)) {
    replace_by_error(reply, client, "ERR " + std::string(spooled.message()));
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
  }
  return Try::kAnswered;
}

}  // namespace syntropy

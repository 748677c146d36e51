#include "server/dispatch/command_runner.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "server/commands/common/key_events.h"
#include "server/commands/scripting/script_run.h"
#include "server/dispatch/pipeline.h"
#include "server/dispatch/resolve.h"
#include "server/dispatch/transaction_copies.h"
#include "server/execution/access_checks.h"
#include "server/execution/key_positions.h"
#include "server/execution/watch_check.h"
#include "server/services/clients/waiters.h"
#include "server/services/monitor.h"
#include "server/services/scripts/script_attempt.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/redaction.h"
#include "server/services/stats/traffic.h"
#include "storage/base/clock.h"
#include "storage/base/request_budget.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/types/stored_value.h"

namespace syntropy {
namespace {

RunLock lock_of(const Request& request) {
  if (!request.is_exec()) return lock_for(*request.spec);
  if ((request.all_flags & kAsksLoop) != 0) return RunLock::kNone;
  // A worker's command may take expired keys out of the counts (DBSIZE), which is a write.
  const bool writes = request.writes || request.runs_scripts || (request.all_flags & kWorker) != 0;
  return writes ? RunLock::kExclusive : RunLock::kShared;
}

// Whether a ScriptRunner keeps a copy of the client's transaction, to run it again.
bool keeps_transaction(const Client& client) {
  return client.attempt != nullptr && client.attempt->keeps_transaction;
}

// Checks the lock of each key that the command may find when it runs.
void check_further_keys(const SpoolTable& spools, const CommandSpec& spec,
                        std::span<const std::string_view> args, Tick& tick) {
  const bool may_use_any = (spec.flags & kRunsScript) != 0;
  if (!may_use_any && spec.may_use_key == nullptr) return;
  for (const std::string& key : spools.locked_keys()) {
    if ((may_use_any || spec.may_use_key(args, key)) && !tick.key_locks().allows(key)) return;
  }
}

// Most transactions are executed only once. So all their rows are brought into memory first, and they
// wait for the long writes to all keys that they may use.
bool load_rows(const SpoolTable& spools, const Client& client, Tick& tick) {
  for (const WatchedKey& key : client.transaction.contents().watched) {
    (void)tick.get(key.db, key.key);
  }
  client.transaction.for_each([&](const CommandSpec& spec, const auto& args) {
    look_up_keys(spec, args, client.db, tick);
    if (!keeps_transaction(client)) check_further_keys(spools, spec, args, tick);
  });
  return tick.misses().empty() && !tick.key_locks().is_locked_out();
}

// False: the transaction has long copies, and the tick says that a worker must spool them.
bool allow_copies(const Client& client, Tick& tick) {
  if (!tick.long_command().may_spool()) return true;
  if (!TransactionCopies::find(client, tick).empty())
    return tick.long_command().allow_write(UINT64_MAX, 0);
  return tick.misses().empty();
}

// Not a transaction that has begun and is used up.
bool can_run_again(const Client& client, const Request& request) {
  return !request.is_exec() || client.transaction.is_queueing() || keeps_transaction(client);
}

bool may_read_long(const CommandSpec& spec, std::span<const std::string_view> args, uint16_t db,
                   Tick& tick) {
  constexpr uint64_t kFewParts = 512;
  bool is_large = false;
  for_each_key(spec, args, [&](std::string_view key) {
    const std::optional<StoredValue> value = find_value(tick, db, key);
    // Of the fast commands, only those on strings read a whole value.
    if (!value || ((spec.flags & kFast) != 0 && is_collection(value->row.kind))) return;
    is_large = is_large || part_count(tick, *value) > kFewParts;
  });
  return is_large;
}

// For a transaction that only reads: tries its commands on large values, and drops their replies.
// False: they miss rows, or read too much for an I/O thread, and the tick says so.
bool try_large_reads(ServerContext& server, Client& client, Turn& turn) {
  Tick& tick = turn.tick;
  client.in_transaction = true;  // so that no command waits
  client.transaction.for_each([&](const CommandSpec& spec, const auto& args) {
    if ((spec.flags & kReadOnly) == 0 || tick.long_command().is_too_long()) return;
    if (!may_read_long(spec, args, client.db, tick)) return;
    std::string dropped;
    RequestBudget& budget = RequestBudget::current();
    const RequestBudget::Frame frame(budget);
    ReplyWriter writer(&dropped, client.protocol, &budget);
    Call call{args, spec, client, tick, writer, server, turn.now_ms};
    spec.handler(call);
    tick.set_touching(false);
  });
  client.in_transaction = false;
  return tick.misses().empty() && !tick.long_command().is_too_long() &&
         !tick.key_locks().is_locked_out();
}

// A reply that has exceeded its budget must not keep that memory for as long as its client stays.
void drop_reply(std::string* output, size_t mark) {
  constexpr size_t kLongReplyBytes = size_t{1} << 20;
  const bool was_long = output->size() - mark > kLongReplyBytes;
  output->resize(mark);
  if (was_long) output->shrink_to_fit();
}

}  // namespace

Answer CommandRunner::run(Client& client, const Request& request, ReadTier tier,
                          std::string* output, Turn& turn, bool may_spool) const {
  RequestBudget budget(budget_limits(turn.config));
  for_each_command(request, client,
                   [&](const auto&, const auto& args) { add_input(budget, args); });
  const size_t mark = output->size();
  // The commands of a transaction are counted for their slot, and EXEC itself is not.
  const Command command{*request.spec, request.args,
                        request.is_exec() ? std::nullopt : request.keys.only_slot()};
  const RunTerms terms{turn.now_ms, lock_of(request), tier, may_spool,
                       budget_for(*request.spec, &budget)};
  const RunOutcome outcome = run_command(turn.tick, terms, [&] {
    if (request.is_exec()) return call_transaction(client, request, tier, output, turn);
    ReplyWriter reply(output, client.protocol, terms.budget);
    call(client, command, reply, turn);
  });
  if (outcome != RunOutcome::kDone) {
    drop_reply(output, mark);
    client.waiter.reset();
    if (outcome == RunOutcome::kMissed) {
      return turn.tick.long_command().is_too_long() ? Answer::kTooLong : Answer::kMissedRows;
    }
    if (outcome == RunOutcome::kLocked && can_run_again(client, request)) {
      turn.locked_key = turn.tick.key_locks().locked_key();
      return Answer::kLockedKey;
    }
    ReplyWriter(output, client.protocol).error(tick_error(turn.tick.error()));
  }
  account(client, command, std::string_view(*output).substr(mark), turn.lap(), turn);
  return Answer::kAnswered;
}

void CommandRunner::reject(Client& client, const Request& request, const Admission& admission,
                           std::string_view error, std::string* output, Turn& turn) const {
  if (request.spec != nullptr && admission.refusal != RefusalCode::kUnknownSubcommand) {
    server_.stats.record_command(turn.stats, command_index(*request.spec), {}, Outcome::kRejected);
  }
  server_.stats.record_error(turn.stats, error);
  if (admission.refusal == RefusalCode::kTooManyClients) client.close_after_reply = true;
  ReplyWriter reply(output, client.protocol);
  if (!request.is_exec()) {
    client.transaction.abort();
    return reply.error(error);
  }
  client.transaction.take();
  if (admission.redirect) return reply.error(error);
  if (error.starts_with("ERR ")) error.remove_prefix(4);
  reply.error("EXECABORT Transaction discarded because of: " + std::string(error));
}

void CommandRunner::call(Client& client, const Command& command, ReplyWriter& reply,
                         Turn& turn) const {
  (void)turn.tick.take_changes();  // of a first try that was rolled back
  Call call{command.args, command.spec, client, turn.tick, reply, server_, turn.now_ms};
  RequestBudget& budget = RequestBudget::current();
  if (client.attempt != nullptr && client.attempt->in_script) budget.renew_steps();
  const RequestBudget::Scope scope(budget_for(command.spec, reply.budget()));
  const RequestBudget::Frame frame(budget);
  call_handler(call);
}

void CommandRunner::call_transaction(Client& client, const Request& exec, ReadTier tier,
                                     std::string* output, Turn& turn) const {
  RequestBudget& budget = RequestBudget::current();
  ReplyWriter reply(output, client.protocol, &budget);
  if (!client.transaction.is_queueing()) return reply.error("ERR EXEC without MULTI");
  const bool is_aborted = client.transaction.contents().state == Transaction::State::kAborted;
  if (turn.copies != nullptr) turn.copies->unlock_keys();
  if (!is_aborted && (!load_rows(server_.keyspace.spools(), client, turn.tick) ||
                      !allow_copies(client, turn.tick)))
    return;
  const bool may_leave =
      !is_aborted && tier == ReadTier::kMemory && lock_of(exec) == RunLock::kShared;
  if (may_leave && !try_large_reads(server_, client, turn)) return;
  const Transaction::Contents transaction = client.transaction.take();
  if (is_aborted) return reply.error("EXECABORT Transaction discarded because of previous errors.");
  // What was loaded may have been evicted again; from here on only scripts are tried twice.
  turn.tick.begin_command(turn.now_ms, exec.runs_scripts ? tier : ReadTier::kDisk);
  const bool watches_slots = server_.has_slots() && !transaction.watched.empty();
  const Routing* const slots = watches_slots ? turn.routing(*server_.cluster) : nullptr;
  const WatchVerdict verdict = check_watched(transaction.watched, slots, turn.tick);
  if (verdict == WatchVerdict::kChanged) return reply.null_array();
  if (verdict == WatchVerdict::kUnknown) return reply.error(kWatchIsLost);
  // Reading the watched keys may have taken the lock.
  if ((transaction.flags & kAsksLoop) != 0) turn.tick.end_shared();
  client.in_transaction = true;
  const uint16_t db = client.db;
  std::vector<std::function<void()>> publications;
  client.publications = &publications;
  reply.array(transaction.queue.size());
  std::vector<std::string_view> args;
  for (const QueuedCommand& queued : transaction.queue) {
    if (budget.is_exceeded() || (exec.runs_scripts && is_given_up(turn.tick))) break;
    args.assign(queued.args.begin(), queued.args.end());
    const Command command{*queued.spec, args, exec.keys.only_slot()};
    const size_t mark = reply.size();
    turn.tick.next_in_command();
    const std::string denied =
        access_refusal(server_, client, command.spec, args, AccessPath::kExec);
    const auto place = static_cast<size_t>(&queued - transaction.queue.data());
    if (!denied.empty()) {
      reply.error(denied);
    } else if (turn.copies == nullptr || !turn.copies->commit(place, turn.tick, reply)) {
      call(client, command, reply, turn);
    }
    if (budget.is_exceeded()) break;
    account(client, command, std::string_view(*output).substr(mark), turn.lap(), turn);
    reply.set_protocol(client.protocol);
  }
  if (turn.copies != nullptr && !budget.is_exceeded()) turn.copies->finish(turn.tick);
  client.in_transaction = false;
  client.publications = nullptr;
  // The whole transaction will be rolled back, and its client gets only an error.
  if (budget.is_exceeded() || !turn.tick.error().ok()) {
    client.shared.db = client.db = db;
    return;
  }
  const RequestBudget::Scope paid(nullptr);  // PUBLISH has paid when it counted the receivers
  for (const std::function<void()>& send : publications) send();
}

void CommandRunner::account(Client& client, const Command& command, std::string_view reply,
                            std::chrono::nanoseconds elapsed, Turn& turn) const {
  const CommandSpec& spec = command.spec;
  const auto nanos = static_cast<uint64_t>(std::max<int64_t>(elapsed.count(), 0));
  if (client.waiter || client.replica_wait) {
    client.waiting_call = {{command.args.begin(), command.args.end()}, nanos};
  } else {
    count_call(client, spec, reply, elapsed, turn.stats);
    log_call(client, command, reply.size(), elapsed, turn.now_ms);
  }
  count_keys(client, spec, turn);
  if (command.slot && turn.config.cluster.slot_stats) {
    server_.stats.record_slot(turn.stats, *command.slot,
                              {nanos, request_bytes(command.args), reply.size()});
  }
  client.shared.last_command.store(&spec, std::memory_order_relaxed);
  if (server_.clients.has_monitors() && (spec.flags & (kSkipMonitor | kAdmin)) == 0) {
    feed_monitors(server_.clients, server_.clock.wall_us(), client, full_name(spec), command.args);
  }
}

void CommandRunner::account_wait(Client& client, std::string_view reply, ThreadStats& stats) const {
  const Client::WaitingCall call = std::exchange(client.waiting_call, {});
  if (call.args.empty() || reply.empty()) return;
  const CommandSpec& spec = *client.shared.last_command.load(std::memory_order_relaxed);
  const Waiter* const waiter = client.waiter.get();
  if (waiter != nullptr && waiter->was_denied) {
    server_.stats.record_command(stats, command_index(spec), {}, Outcome::kRejected);
    return server_.stats.record_error(stats, reply.substr(1));
  }
  // The time of the wait itself doesn't count.
  const std::chrono::nanoseconds elapsed(call.elapsed_ns +
                                         (waiter != nullptr ? waiter->served_ns : 0));
  const std::vector<std::string_view> args(call.args.begin(), call.args.end());
  count_call(client, spec, reply, elapsed, stats);
  log_call(client, {spec, args}, reply.size(), elapsed, server_.clock.wall_ms());
}

void CommandRunner::log_call(Client& client, const Command& command, size_t reply_bytes,
                             std::chrono::nanoseconds elapsed, uint64_t now_ms) const {
  const auto micros =
      static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(elapsed).count());
  server_.latency.record((command.spec.flags & kFast) != 0 ? kLatencyFastCommand : kLatencyCommand,
                         micros, now_ms / 1000);
  if (server_.slowlog.wants(micros)) log(server_.slowlog, client, command, micros, now_ms);
  note_traffic(client, command, reply_bytes, elapsed, now_ms);
}

void CommandRunner::count_call(Client& client, const CommandSpec& spec, std::string_view reply,
                               std::chrono::nanoseconds elapsed, ThreadStats& slot) const {
  ServerStats& stats = server_.stats;
  ScriptAttempt* const attempt = client.attempt;
  const bool failed = reply.starts_with('-');
  const Outcome outcome = failed ? Outcome::kFailed : Outcome::kOk;
  const std::string_view error = failed ? reply.substr(1, reply.find('\r') - 1) : "";
  if (attempt == nullptr) {
    if (failed) stats.record_error(slot, error);
    stats.record_command(slot, command_index(spec), elapsed, outcome);
  } else {
    attempt->count(stats, command_index(spec), elapsed, outcome);
    if (!std::exchange(attempt->error_counted, false) && failed) {
      attempt->once([&stats, &slot, text = std::string(error)] { stats.record_error(slot, text); },
                    error.size());
    }
  }
}

void CommandRunner::count_keys(Client& client, const CommandSpec& spec, Turn& turn) {
  ScriptAttempt* const attempt = client.attempt;
  const auto add = [&](Stat stat, uint64_t amount) {
    if (amount == 0) return;
    attempt == nullptr ? turn.stats.add(stat, amount) : attempt->count(stat, amount);
  };
  if ((spec.flags & kReadOnly) != 0) {
    const Tick::Lookups lookups = turn.tick.take_lookups();
    add(kKeyspaceHits, lookups.found);
    add(kKeyspaceMisses, lookups.absent);
  } else if ((spec.flags & kWrite) != 0) {
    add(kChanges, turn.tick.take_changes());
  }
}

void CommandRunner::note_traffic(Client& client, const Command& command, size_t reply_bytes,
                                 std::chrono::nanoseconds elapsed, uint64_t now_ms) const {
  // The commands of a script don't come over the network, and the script has their time.
  if (client.attempt != nullptr && client.attempt->in_script) return;
  constexpr size_t kMaxFrameBytes = 16;  // around an argument
  Traffic& traffic = *server_.traffic;
  size_t max_bytes = kMaxFrameBytes;
  for (const std::string_view arg : command.args) max_bytes += kMaxFrameBytes + arg.size();
  if (traffic.large_requests.wants(max_bytes)) {
    const size_t bytes = request_bytes(command.args);
    if (traffic.large_requests.wants(bytes))
      log(traffic.large_requests, client, command, bytes, now_ms);
  }
  if (traffic.large_replies.wants(reply_bytes))
    log(traffic.large_replies, client, command, reply_bytes, now_ms);
  if (!traffic.hot_keys.is_active() || (command.spec.flags & kExec) != 0) return;
  std::vector<std::string_view> keys;
  for_each_key(command.spec, command.args, [&](std::string_view key) { keys.push_back(key); });
  const auto nanos = static_cast<uint64_t>(std::max<int64_t>(elapsed.count(), 0));
  traffic.hot_keys.record(keys, {nanos, request_bytes(command.args) + reply_bytes}, now_ms);
}

void CommandRunner::log(SlowLog& to, Client& client, const Command& command, uint64_t amount,
                        uint64_t now_ms) {
  if ((command.spec.flags & kSkipSlowlog) != 0) return;
  std::vector<std::string_view> storage;
  const std::span<const std::string_view> shown =
      redact_arguments(full_name(command.spec), command.args, &storage);
  const auto add = [&to, &client, amount, now_s = now_ms / 1000](const auto& words) {
    to.add(words, amount, now_s, client.address, client.shared.copy_name());
  };
  if (client.attempt == nullptr) return add(shown);
  client.attempt->once(
      [add, copy = std::vector<std::string>(shown.begin(), shown.end())] {
        add(std::vector<std::string_view>(copy.begin(), copy.end()));
      },
      request_bytes(shown));
}

void count_late_reply(ServerStats& to, ThreadStats& stats, const CommandSpec* spec,
                      std::string_view reply) {
  if (spec != nullptr && reply.starts_with('-')) {
    to.record_late_error(stats, command_index(*spec), reply.substr(1));
  }
}

}  // namespace syntropy

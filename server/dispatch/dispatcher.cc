#include "server/dispatch/dispatcher.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "server/cluster/cluster.h"
#include "server/cluster/redirect.h"
#include "server/cluster/replication/good_replicas.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/connection/connection.h"
#include "server/commands/connection/pubsub.h"
#include "server/commands/connection/transactions.h"
#include "server/commands/scripting/script_rules.h"
#include "server/commands/scripting/script_run.h"
#include "server/commands/table.h"
#include "server/dispatch/tally.h"
#include "server/execution/access_checks.h"
#include "server/execution/unknown_command.h"
#include "server/proxy/link_protocol.h"
#include "server/services/monitor.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/slowlog.h"
#include "server/services/upkeep/evictor.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using std::chrono::steady_clock;

// After so many fetches in a row the rows of a command are evicted faster than it is executed:
// then it reads the disk itself.
constexpr int kMaxFetches = 3;
// How long a request for a slot that is just going waits to be told where.
constexpr uint64_t kMostHoldMs = 2000;
constexpr std::string_view kTooManyClients = "ERR max number of clients reached";

// A browser that was lured into sending a form to our port begins with these. Whatever follows is
// not for us: the connection is closed.
bool is_http(std::string_view name) {
  return equals_ignoring_case(name, "post") || equals_ignoring_case(name, "host:");
}

// Among the queued commands is one that may take expired keys out of the counts (DBSIZE), which
// needs the lock exclusively, though it writes nothing that a client could see.
bool drains(const Client& client) {
  return std::any_of(client.queue.begin(), client.queue.end(), [](const QueuedCommand& queued) {
    return (queued.spec->flags & kWorker) != 0;
  });
}

// Whether the command, or the transaction that it ends, waits while writes are paused.
bool replicates(const Client& client, const CommandSpec& spec) {
  const auto is_held = [](const QueuedCommand& queued) { return counts_as_write(*queued.spec); };
  return is_exec(spec) ? std::ranges::any_of(client.queue, is_held) : counts_as_write(spec);
}

// Whether a node that has logged in by the secret queues a command that would change the connection,
// which that node's clients share. The proxy of an older version forwards such commands.
bool changes_link(const ServerContext& server, const Client& client, const CommandSpec& spec) {
  return !client.user && server.cluster != nullptr && !runs_inside_multi(spec) &&
         !leaves_connection_unchanged(spec) && server.cluster->node_login() != nullptr;
}

// ASKING and CLIENT CACHING go for one command, or one transaction.
void use_up_prefixes(Client& client) {
  if (client.asking != 0 && !client.in_multi) --client.asking;
  if (client.caching != 0 && !client.in_multi) --client.caching;
}

}  // namespace

std::string Dispatcher::refusal(Client& client, Request& request, Turn& turn) const {
  const CommandSpec* spec = find_command(request.args[0]);
  if (spec == nullptr) return unknown_command(request.args);
  if (!spec->subcommands.empty() && request.args.size() > 1) {
    const CommandSpec* subcommand = find_subcommand(*spec, request.args[1]);
    if (subcommand == nullptr && spec->handler == nullptr) {
      return unknown_subcommand(spec->name, request.args[1]);
    }
    if (subcommand != nullptr) spec = subcommand;
  }
  request.spec = spec;
  if (spec->handler == nullptr || !arity_allows(*spec, request.args.size())) {
    return "ERR wrong number of arguments for '" + std::string(full_name(*spec)) + "' command";
  }
  if (!client.authenticated && (spec->flags & kNoAuth) == 0)
    return "NOAUTH Authentication required.";
  if (std::string denied =
          access_refusal(server_, client, *spec, request.args, AccessPath::kRequest);
      !denied.empty())
    return denied;
  if (client.is_extra && (spec->flags & (kReadOnly | kWrite | kPubSub | kRunsScript)) != 0 &&
      server_.clients.size() > turn.config.clients.max_clients) {
    return std::string(kTooManyClients);
  }
  if (only_listens(client) && !allowed_while_listening(*spec)) {
    return "ERR Can't execute '" + std::string(full_name(*spec)) +
           "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
           "context";
  }
  if (client.in_multi &&
      (!may_join_transaction(client, *spec) || changes_link(server_, client, *spec))) {
    return "ERR Command not allowed inside a transaction";
  }
  if (const auto busy = turn.shut_out ? busy_refusal(request, turn) : std::nullopt) {
    request.shut_out = busy->empty();
    return std::string(*busy);
  }
  request.may_write = request.writes = writes(client, *spec);
  note_scripts(client, request, turn);
  // What a client that knows no cluster queues is looked at with EXEC.
  const bool queues = client.proxied && client.in_multi && !is_exec(*spec);
  if (server_.cluster != nullptr && !queues) {
    std::string elsewhere = redirection(client, request, turn);
    request.redirected = !elsewhere.empty();
    if (request.redirected || request.undecided) return elsewhere;
  }
  const std::string_view follows =
      follower_refusal(server_, (spec->flags & (kReadOnly | kRunsScript)) != 0, request.writes);
  if (!follows.empty()) return std::string(follows);
  if (client.shared.monitor.load(std::memory_order_relaxed) &&
      (spec->flags & (kReadOnly | kWrite | kRunsScript)) != 0) {
    return "ERR Replica can't interact with the keyspace";
  }
  if (!request.writes) return {};
  const Status refused = write_refusal(server_, turn.config);
  if (refused.ok()) return {};
  return refused.message() == kNoReplicas ? std::string(kNoReplicas) : disk_error(refused);
}

// What asks the loop may wait for it, and so not hold the lock that rows in a transaction need: it
// is in one only with its like. Nor can MIGRATE, which waits for another node.
bool Dispatcher::may_join_transaction(const Client& client, const CommandSpec& spec) {
  if ((spec.flags & (kNoMulti | kStaysWhereItMoves)) != 0) return false;
  if (runs_inside_multi(spec) || client.queue.empty()) return true;
  return asks_loop(client) == ((spec.flags & kAsksLoop) != 0);
}

bool Dispatcher::asks_loop(const Client& client) {
  return !client.queue.empty() && (client.queue.front().spec->flags & kAsksLoop) != 0;
}

bool Dispatcher::must_queue(const Client& client, const CommandSpec& spec) const {
  return client.in_multi && !runs_inside_multi(spec);
}

bool Dispatcher::writes(const Client& client, const CommandSpec& spec) const {
  if ((spec.flags & kWrite) != 0) return true;
  if (!is_exec(spec)) return false;
  return std::any_of(client.queue.begin(), client.queue.end(),
                     [](const QueuedCommand& queued) { return queued.spec->flags & kWrite; });
}

bool Dispatcher::is_light(const Client& client, const Request& request, const Turn& turn) const {
  return request.spec->is_light != nullptr && !turn.tick.holds_lock() &&
         request.spec->is_light(request.args, client, server_);
}

bool Dispatcher::login_must_wait(Client& client, const Request& request) const {
  if ((request.spec->flags & kNoAuth) == 0 && !client.in_multi) return false;
  // A client that may do everything has no reason to guess.
  if (client.authenticated && !client.login_failed && restricted_user(server_, client) == nullptr)
    return false;
  const bool tries = is_exec(*request.spec)
                         ? std::any_of(client.queue.begin(), client.queue.end(),
                                       [](const QueuedCommand& queued) {
                                         return tries_password(*queued.spec, queued.args.size());
                                       })
                         : tries_password(*request.spec, request.args.size());
  return tries && !server_.logins->admit(client.network, &client.login_ticket,
                                         server_.clock.monotonic_us() / 1000);
}

void Dispatcher::queue(Client& client, const Request& request) const {
  for (std::string_view argument : request.args) client.held_bytes += argument.size();
  client.held_bytes += sizeof(QueuedCommand) + request.args.size() * sizeof(std::string);
  client.queue.push_back({request.spec, {request.args.begin(), request.args.end()}});
  client.shared.queued.store(static_cast<int>(client.queue.size()), std::memory_order_relaxed);
}

Session::Wait Dispatcher::execute(Session& session, std::span<const std::string_view> args,
                                  Turn& turn) {
  Client& client = session.client();
  if (client.reply_mode == Client::ReplyMode::kSkipNext) {
    client.reply_mode = Client::ReplyMode::kSkipThis;
  }
  --turn.commands_left;
  if (is_http(args[0]) && find_command(args[0]) == nullptr) {
    spdlog::warn(
        "closing client {}: it sent HTTP, possibly a cross-protocol request from a browser",
        client.address);
    client.close_after_reply = true;
    client.close_unanswered = true;
    return Session::Wait::kNone;
  }
  if (args[0] == kCheckpoint && answer_checkpoint(session, args)) return Session::Wait::kNone;
  Request request{args};
  request.tier = session.fetches_ < kMaxFetches ? ReadTier::kMemory : ReadTier::kDisk;
  const Session::Wait wait = dispatch(session, request, turn);
  if (wait == Session::Wait::kPause) {
    const CommandSpec* const spec = find_command(args[0]);
    session.paused_blocking_ = spec != nullptr && (spec->flags & kBlocking) != 0 &&
                               client.authenticated && !client.in_multi;
  }
  return wait;
}

Session::Wait Dispatcher::dispatch(Session& session, Request& request, Turn& turn) {
  Client& client = session.client();
  const std::span<const std::string_view> args = request.args;
  ReplyWriter reply(&session.output_, client.protocol);
  const size_t mark = reply.size();
  if (client.proxied && server_.proxy != nullptr) {
    if (const auto forwarded = forward(session, args, false, turn)) return *forwarded;
  }
  Session::Wait wait = Session::Wait::kNone;
  const std::string error = refusal(client, request, turn);
  if (request.shut_out) return Session::Wait::kPause;
  if (request.redirected && is_on_its_way(error)) {
    if (session.unserved_since_ms_ == 0) session.unserved_since_ms_ = turn.now_ms;
    if (turn.now_ms < session.unserved_since_ms_ + kMostHoldMs) return Session::Wait::kPause;
  }
  session.unserved_since_ms_ = 0;
  // The pool asks again, which a client that knows no cluster wouldn't.
  const bool may_pass =
      request.redirected && (error.starts_with("TRYAGAIN ") || error.starts_with("CLUSTERDOWN "));
  if (may_pass && client.proxied && server_.proxy != nullptr) {
    if (const auto forwarded = forward(session, args, true, turn)) return *forwarded;
  }
  if (!error.empty()) {
    session.fetches_ = 0;
    if (session.is_link_) reply.raw(kRefusalMark);
    reject(client, request, error, reply, turn);
  } else if (request.undecided) {
    return wait_for_rows(session, turn);
  } else {
    wait = proceed(session, request, reply, turn);
  }
  if (Session::comes_again(wait)) return wait;
  session.awaited_room_ = false;
  // A worker admits the request again, and needs ASKING for that.
  if (wait != Session::Wait::kWorker) use_up_prefixes(client);
  if (is_silent(client)) {
    reply.truncate(mark);
    reply.raw(std::exchange(client.pushes, {}));
  }
  if (client.reply_mode == Client::ReplyMode::kSkipThis && wait == Session::Wait::kNone) {
    client.reply_mode = Client::ReplyMode::kOn;
  }
  return wait;
}

Session::Wait Dispatcher::proceed(Session& session, const Request& request, ReplyWriter& reply,
                                  Turn& turn) {
  Client& client = session.client();
  const Room room =
      server_.evictor->is_over_limit() ? find_room(session, request, turn) : Room::kEnough;
  if (room == Room::kAwait) {
    session.awaited_room_ = true;
    return Session::Wait::kRoom;
  }
  if (room == Room::kNone) {
    session.fetches_ = 0;
    reject(client, request, kStoreIsFull, reply, turn);
    return Session::Wait::kNone;
  }
  if (must_queue(client, *request.spec)) {
    queue(client, request);
    reply.simple_string("QUEUED");
    return Session::Wait::kNone;
  }
  if (server_.pause.holds(turn.now_ms, /*is_write=*/true)) {
    const bool is_write = request.may_write || replicates(client, *request.spec);
    if (server_.pause.holds(turn.now_ms, is_write)) return Session::Wait::kPause;
  }
  if (login_must_wait(client, request)) return Session::Wait::kLogin;
  if (((request.spec->flags & kWorker) != 0 && !is_light(client, request, turn)) ||
      (is_exec(*request.spec) && asks_loop(client))) {
    session.worker_args_.assign(request.args.begin(), request.args.end());
    return Session::Wait::kWorker;
  }
  if (request.spec->series_handler != nullptr) {
    if (const auto wait = run_series(session, request, turn)) return *wait;
  }
  return run(session, request, turn);
}

void Dispatcher::reject(Client& client, const Request& request, std::string_view error,
                        ReplyWriter& reply, Turn& turn) {
  if (request.spec != nullptr) {
    server_.stats.record_command(turn.stats, command_index(*request.spec), {}, Outcome::kRejected);
  }
  server_.stats.record_error(turn.stats, error);
  if (request.spec != nullptr && is_exec(*request.spec)) {
    discard_transaction(client);
    if (request.redirected) return reply.error(error);
    if (error.starts_with("ERR ")) error.remove_prefix(4);
    return reply.error("EXECABORT Transaction discarded because of: " + std::string(error));
  }
  if (client.in_multi) client.exec_aborted = true;
  if (error == kTooManyClients) client.close_after_reply = true;
  reply.error(error);
}

RunLock Dispatcher::lock_of_transaction(const Client& client, const Request& exec) {
  if (asks_loop(client)) return RunLock::kNone;
  if (exec.runs_scripts) return RunLock::kExclusive;
  return exec.writes || drains(client) ? RunLock::kExclusive : RunLock::kShared;
}

bool Dispatcher::answer(Client& client, const Request& request, std::string* output, Turn& turn) {
  ReplyWriter reply(output, client.protocol);
  const size_t mark = reply.size();
  const bool exec = is_exec(*request.spec);
  const RunLock lock = exec ? lock_of_transaction(client, request) : lock_for(*request.spec);
  const RunOutcome outcome = run_command(turn.tick, {turn.now_ms, lock, request.tier}, [&] {
    if (!exec) return call(client, request, reply, turn);
    const bool runs = client.in_multi && !client.exec_aborted;
    if (runs && !load_transaction(client, turn.tick)) return;
    call_transaction(client, request, reply, turn);
  });
  if (outcome != RunOutcome::kDone) {
    reply.truncate(mark);
    client.waiter.reset();
    if (outcome == RunOutcome::kMissed) return false;
    reply.error(tick_error(turn.tick.error()));
  }
  account(client, request, std::string_view(*output).substr(mark), turn.lap(), turn);
  return true;
}

Session::Wait Dispatcher::run(Session& session, const Request& request, Turn& turn) {
  Client& client = session.client();
  const size_t mark = session.output_.size();
  if (request.runs_scripts) {
    const Session::Wait wait = try_scripts(session, request, turn);
    if (wait != Session::Wait::kNone) return wait;
  } else if (!answer(client, request, &session.output_, turn)) {
    if (!turn.tick.is_too_long()) return wait_for_rows(session, turn);
    // A long write holds the lock on any thread, and a worker's reply can't wait for forwarded ones.
    if (writes(client, *request.spec) || !session.forwards_.empty()) {
      Request here = request;
      here.tier = ReadTier::kDisk;
      return run(session, here, turn);
    }
    session.fetches_ = 0;
    session.worker_args_.assign(request.args.begin(), request.args.end());
    return Session::Wait::kWorker;
  }
  session.fetches_ = 0;
  if (client.waiter) return begin_wait(client);
  // A reply that is not sent has nothing to be replaced.
  if (turn.tick.touched_uncommitted() && !is_silent(client)) {
    turn.dependents.push_back({&session, {mark, session.output_.size()}, request.spec});
  }
  if (!turn.tick.key_changes().filled.empty()) serve_waiters(turn);
  return client.replica_wait ? Session::Wait::kReplicas : Session::Wait::kNone;
}

Session::Wait Dispatcher::wait_for_rows(Session& session, Turn& turn) {
  session.misses_ = turn.tick.misses();
  ++session.fetches_;
  turn.stats.add(kFetches);
  return Session::Wait::kFetch;
}

void Dispatcher::reply_error(Session& session, std::string_view error, ThreadStats& stats) const {
  server_.stats.record_error(stats, error);
  ReplyWriter(&session.output_, session.client().protocol).error(error);
}

void Dispatcher::count_late_reply(const CommandSpec* spec, std::string_view reply,
                                  ThreadStats& stats) const {
  if (spec != nullptr && reply.starts_with('-'))
    server_.stats.record_late_error(stats, command_index(*spec), reply.substr(1));
}

void Dispatcher::reply_replicas(Session& session, uint64_t replicas) {
  Client& client = session.client();
  const bool silent = is_silent(client);
  if (client.reply_mode == Client::ReplyMode::kSkipThis) {
    client.reply_mode = Client::ReplyMode::kOn;
  }
  if (silent) return;
  ReplyWriter(&session.output_, client.protocol).integer(static_cast<int64_t>(replicas));
}

void Dispatcher::call(Client& client, const Request& request, ReplyWriter& reply, Turn& turn) {
  (void)turn.tick.take_changes();  // of a first try that was rolled back
  Call command{request.args, *request.spec, client, turn.tick, reply, server_, turn.now_ms};
  call_handler(command);
}

void Dispatcher::look_up_rows(const Client& client, std::span<const std::string_view> args,
                              Tick& tick) const {
  const CommandSpec* spec = find_command(args[0]);
  if (spec == nullptr || !arity_allows(*spec, args.size())) return;
  for (const size_t position : key_positions(*spec, args)) {
    (void)tick.get(client.db, args[position]);
  }
  tick.end_shared();
}

const CommandSpec* Dispatcher::warm_rows(const Client& client,
                                         std::span<const std::string_view> args, Tick& tick) {
  const CommandSpec* spec = find_command(args[0]);
  if (spec == nullptr) return nullptr;
  for_each_key(*spec, args, [&](std::string_view key) { tick.warm(client.db, key); });
  if ((spec->flags & kEndsInMember) != 0 && arity_allows(*spec, args.size()))
    tick.warm_part(RowKind::kSortedSet, args.back());
  return spec;
}

// A transaction is executed once and for all, so all its rows are brought into memory first.
bool Dispatcher::load_transaction(Client& client, Tick& tick) const {
  for (const WatchedKey& watched : client.watched) (void)tick.get(watched.db, watched.key);
  std::vector<std::string_view> args;
  for (const QueuedCommand& queued : client.queue) {
    args.assign(queued.args.begin(), queued.args.end());
    for (size_t position : key_positions(*queued.spec, args)) {
      (void)tick.get(client.db, args[position]);
    }
  }
  return tick.misses().empty();
}

void Dispatcher::call_transaction(Client& client, const Request& exec, ReplyWriter& reply,
                                  Turn& turn) {
  if (!client.in_multi) return reply.error("ERR EXEC without MULTI");
  if (client.exec_aborted) {
    discard_transaction(client);
    return reply.error("EXECABORT Transaction discarded because of previous errors.");
  }
  // What was loaded may have been evicted again; from here on only scripts are tried twice.
  turn.tick.begin_command(turn.now_ms, exec.runs_scripts ? exec.tier : ReadTier::kDisk);
  if (watched_keys_changed(client, turn.tick)) {
    discard_transaction(client);
    return reply.null_array();
  }
  if (asks_loop(client)) turn.tick.end_shared();  // in case reading the watched keys took it
  const std::vector<QueuedCommand> queue = std::move(client.queue);
  discard_transaction(client);
  client.in_transaction = true;
  reply.array(queue.size());
  std::vector<std::string_view> args;
  for (const QueuedCommand& queued : queue) {
    if (exec.runs_scripts && is_given_up(turn.tick)) break;
    args.assign(queued.args.begin(), queued.args.end());
    Request request{args, queued.spec, ReadTier::kDisk};
    request.slot = exec.slot;
    std::string one;  // accounted for by itself
    ReplyWriter writer(&one, client.protocol);
    turn.tick.next_in_command();
    const std::string denied =
        access_refusal(server_, client, *queued.spec, args, AccessPath::kExec);
    if (denied.empty()) {
      call(client, request, writer, turn);
    } else {
      writer.error(denied);
    }
    account(client, request, one, turn.lap(), turn);
    reply.raw(one);
    reply.set_protocol(client.protocol);
  }
  client.in_transaction = false;
}

void Dispatcher::account(Client& client, const Request& request, std::string_view reply,
                         std::chrono::nanoseconds elapsed, Turn& turn) {
  const CommandSpec& spec = *request.spec;
  const bool failed = !reply.empty() && reply.front() == '-';
  const Tally tally(server_, turn.stats, client);
  tally.command(spec, elapsed, failed ? reply.substr(0, reply.find('\r')) : std::string_view());
  if (request.slot && turn.config.cluster.slot_stats && !is_exec(spec)) {
    account_slot(request, reply.size(), elapsed, turn);
  }
  client.shared.last_command.store(&spec, std::memory_order_relaxed);
  if ((spec.flags & kReadOnly) != 0) {
    const Tick::Lookups lookups = turn.tick.take_lookups();
    if (lookups.found != 0) tally.add(kKeyspaceHits, lookups.found);
    if (lookups.absent != 0) tally.add(kKeyspaceMisses, lookups.absent);
  } else if ((spec.flags & kWrite) != 0) {
    if (const uint64_t changes = turn.tick.take_changes()) tally.add(kChanges, changes);
  }
  const auto micros =
      static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(elapsed).count());
  server_.latency.record((spec.flags & kFast) != 0 ? kLatencyFastCommand : kLatencyCommand, micros,
                         turn.now_ms / 1000);
  if (server_.slowlog.wants(micros) && (spec.flags & kSkipSlowlog) == 0) {
    tally.slow(spec, request.args, micros, turn.now_ms / 1000);
  }
  if (server_.clients.has_monitors() && (spec.flags & (kSkipMonitor | kAdmin)) == 0) {
    feed_monitors(server_.clients, server_.clock.wall_us(), client, full_name(spec), request.args);
  }
}

void Dispatcher::account_slot(const Request& request, size_t reply_bytes,
                              std::chrono::nanoseconds elapsed, Turn& turn) {
  // "*3\r\n$3\r\nSET\r\n" and so on.
  const auto digits = [](size_t number) { return std::to_string(number).size(); };
  size_t request_bytes = 3 + digits(request.args.size());
  for (const std::string_view argument : request.args) {
    request_bytes += 5 + digits(argument.size()) + argument.size();
  }
  const auto nanos = static_cast<uint64_t>(std::max<int64_t>(elapsed.count(), 0));
  server_.stats.record_slot(turn.stats, *request.slot, {nanos, request_bytes, reply_bytes});
}

std::optional<std::string> Dispatcher::execute_on_worker(Client& client,
                                                         const std::vector<std::string>& args,
                                                         Turn& turn, bool is_link) {
  std::string output;
  const std::vector<std::string_view> views(args.begin(), args.end());
  Request request{views, nullptr, ReadTier::kDisk};
  ReplyWriter reply(&output, client.protocol);
  const std::string error = refusal(client, request, turn);
  // Only the I/O thread can hold a request back or forward it.
  if (request.redirected) return std::nullopt;
  turn.last = steady_clock::now();
  if (!error.empty()) {
    if (is_link) reply.raw(kRefusalMark);
    reject(client, request, error, reply, turn);
  } else {
    const WriteAcks acks = request.may_write
                               ? client.write_acks.value_or(turn.config.cluster.write_acks)
                               : WriteAcks::kOne;
    if (!request.runs_scripts) {
      answer(client, request, &output, turn);  // it reads the disk, so it misses no row
    } else if (!finish_scripts(client, request, &output, turn)) {
      return std::nullopt;
    }
    const Commit commit = commit_tick(turn.tick, server_.durability);
    attempt_.finish(server_.stats);
    // What made an XREAD long is gone, and only the I/O thread can let it wait.
    if (std::exchange(client.waiter, nullptr)) return std::nullopt;
    const Status durable = wait_until_durable(commit, server_, acks);
    if (!durable.ok()) {
      const bool lacks_copies = durable.message().starts_with("NOREPLICAS ");
      const bool was_counted = output.starts_with('-');
      reply.truncate(0);
      reply.error(lacks_copies ? std::string(durable.message()) : disk_error(durable));
      if (!was_counted) count_late_reply(request.spec, output, turn.stats);
      if (is_link && !commit.applied) output.insert(0, kRefusalMark);
    }
  }
  use_up_prefixes(client);
  if (client.reply_mode == Client::ReplyMode::kOff) output.clear();
  if (client.reply_mode == Client::ReplyMode::kSkipThis) {
    output.clear();
    client.reply_mode = Client::ReplyMode::kOn;
  }
  return output;
}

void Dispatcher::fail_dependents(std::vector<Turn::Dependent>& dependents, std::string_view error,
                                 bool undone) {
  std::vector<Session::Span> spans;
  for (size_t i = 0; i < dependents.size();) {
    Session* session = dependents[i].session;
    spans.clear();
    for (size_t j = i; j < dependents.size(); ++j) {
      if (dependents[j].session != session) continue;
      spans.push_back(dependents[j].span);
      dependents[j].session = nullptr;
    }
    session->replace_replies(spans, std::string(error), undone);
    while (i < dependents.size() && dependents[i].session == nullptr) ++i;
  }
  dependents.clear();
}

}  // namespace syntropy

#include "server/dispatch/dispatcher.h"

#include <algorithm>

#include "server/commands/connection/connection.h"
#include "server/dispatch/copy_reader.h"
#include "server/dispatch/resolve.h"
#include "server/dispatch/spool_runner.h"
#include "server/execution/access_checks.h"
#include "server/proxy/link_protocol.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/clients/key_watch.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"
#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {
namespace {

// After so many bytes of replies in a turn, the socket and the limits of the output come first.
constexpr size_t kMaxTurnOutputBytes = size_t{1} << 20;
// How long a request for a slot that is just going waits to be told where.
constexpr uint64_t kSlotWaitMs = 2000;

// A request may do much work before it meets the lock again, and other clients wait for a script's work.
// So it isn't tried while the key is locked. A spool that fails makes nobody wait.
bool awaits_key(const Session::Tries& tries, const SpoolTable& spools) {
  const std::optional<LockedKey>& key = tries.locked_key;
  return key && spools.is_locked(key->name, key->for_writing) && spools.failure().ok();
}

bool leaves_pipeline(Session::Wait wait) {
  return wait == Session::Wait::kNone || wait == Session::Wait::kWorker ||
         wait == Session::Wait::kReplicas || wait == Session::Wait::kElements;
}

Session::Wait await_owner(Session::Tries& tries, uint64_t now_ms) {
  // If the date is set back, the wait begins anew. It would last until the date had caught up.
  if (tries.unserved_since_ms == 0 || now_ms < tries.unserved_since_ms)
    tries.unserved_since_ms = now_ms;
  return Session::Wait::kPause;
}

}  // namespace

void Dispatcher::run(Session& session, std::string_view fresh, Turn& turn) {
  Client& client = session.client();
  Pipeline& pipeline = session.pipeline();
  const size_t output_before = session.output().size();
  const size_t max_output = output_before + kMaxTurnOutputBytes;
  turn.bytes_before = turn.tick.pending_bytes();
  pipeline.begin(fresh);
  const Tick::SharedDate date(turn.tick);
  while (session.wait() == Wait::kNone && !client.close_after_reply && !turn.spent() &&
         session.output().size() <= max_output && !session.forwarder().is_complete()) {
    // A login at the primary decides how long the next request may be.
    const bool awaits_login = !client.authenticated && session.relay().is_busy();
    const ParseResult parsed = awaits_login ? ParseResult::kError : pipeline.next();
    if (parsed == ParseResult::kError && session.relay().is_busy()) {
      session.park(Wait::kRelay);
      break;
    }
    if (parsed == ParseResult::kError) {
      const std::string error = "ERR " + pipeline.parser().message();
      server_.stats.record_error(turn.stats, error);
      ReplyWriter(&session.output(), client.protocol).error(error);
      client.close_after_reply = true;
    }
    if (parsed != ParseResult::kCommand) break;
    const Wait wait = execute(session, turn);
    pipeline.parser().set_authenticated(client.authenticated);
    if (leaves_pipeline(wait)) {
      pipeline.consume();
      session.tries() = {};
    } else if (!session.forwarder().empty()) {
      break;  // it waits behind the requests that go to other nodes
    }
    if (wait != Wait::kNone) session.park(wait);
  }
  turn.reply_bytes += std::max(session.output().size(), output_before) - output_before;
  if (session.wait() == Wait::kNone && !session.forwarder().empty()) session.park(Wait::kForward);
  pipeline.end(/*discard=*/client.close_after_reply);
}

Session::Wait Dispatcher::execute(Session& session, Turn& turn) {
  Client& client = session.client();
  --turn.commands_left;
  if (server_.forwards_requests) {
    if (const std::optional<Wait> wait = relay(session, turn)) return *wait;
  }
  if (client.reply_mode == Client::ReplyMode::kSkipNext) {
    client.reply_mode = Client::ReplyMode::kSkipThis;
  }
  turn.tick.release_savepoints();
  Request request = resolve(server_, client, session.pipeline().args(), turn);
  if (request.spec == nullptr && answer_non_command(session)) return Wait::kNone;
  const size_t mark = session.output().size();
  const Wait wait = admit_and_run(session, request, turn);
  if (wait == Wait::kNone) {
    end_request(client, &session.output(), mark);
  } else {
    session.tries().is_blocking = (request.flags & kBlocking) != 0 && client.authenticated &&
                                  !client.transaction.is_queueing();
  }
  return wait;
}

std::optional<Session::Wait> Dispatcher::relay(Session& session, Turn& turn) {
  const Routing& routing = *turn.routing(*server_.cluster);
  Client& client = session.client();
  const Relay& relay = session.relay();
  if (const Term term = session.guest().term; term != 0 && !routing.leads_set_in(term)) {
    const bool is_electing = !routing.primary && routing.quorum.majority == Quorum::State::kAwaited;
    return is_electing || relay.is_stranded(client, routing) ? Wait::kPause : Wait::kRelease;
  }
  if ((relay.is_bypassed() && routing.leads_set()) || session.is_link()) return std::nullopt;
  const Pipeline& pipeline = session.pipeline();
  switch (session.relay().route(client, pipeline.args(), pipeline.bytes(), routing)) {
    case Relay::Route::kHere:
      return std::nullopt;
    case Relay::Route::kTaken:
      return Wait::kNone;
    case Relay::Route::kMoveSubscriptions:
      session.relay().move_subscriptions(client, server_.pubsub, routing);
      return Wait::kRelay;
    case Relay::Route::kAfterReplies:
      return Wait::kRelay;
    case Relay::Route::kNoPrimary:
      session.tries().is_blocking = true;  // it must not run after its client has given up
      if (!session.tries().has_waited_for_owner(turn.config.cluster.write_acks_timeout_ms,
                                                turn.now_ms))
        return await_owner(session.tries(), turn.now_ms);
      ReplyWriter(&session.output(), client.protocol)
          .error(Redirect{Redirect::Kind::kNoPrimary}.text());
      break;
    case Relay::Route::kStranded:
      return Wait::kPause;  // until the I/O thread's timer moves it on, or closes it
  }
  // The request may be a MULTI or a SELECT, without which those behind it must not run.
  client.close_after_reply = true;
  return Wait::kNone;
}

// True if the request is HTTP or a link's checkpoint, and has been dealt with.
bool Dispatcher::answer_non_command(Session& session) const {
  Client& client = session.client();
  const std::span<const std::string_view> args = session.pipeline().args();
  // A browser that was lured into sending a form to our port begins with these.
  if (equals_ignoring_case(args[0], "post") || equals_ignoring_case(args[0], "host:")) {
    logger().warn(
        "closing client {}: it sent HTTP, possibly a cross-protocol request from a browser",
        client.address);
    client.close_after_reply = client.close_unanswered = true;
    return true;
  }
  // A connection that a request has changed gets an error, by which its proxy notices that.
  const bool is_unchanged = client.authenticated && !client.proxied && !is_silent(client) &&
                            !client.transaction.is_queueing() && !is_listening(client);
  if (args[0] != kCheckpoint || server_.cluster == nullptr || !is_unchanged || args.size() != 2 ||
      args[1].find_first_of("\r\n") != std::string_view::npos) {
    return false;
  }
  session.become_link();
  ReplyWriter(&session.output(), client.protocol).simple_string(args[1]);
  return true;
}

Session::Wait Dispatcher::admit_and_run(Session& session, Request& request, Turn& turn) {
  using Action = Admission::Action;
  Client& client = session.client();
  if (client.proxied) {
    if (const auto wait = forward(session, request, /*even_here=*/false, turn)) return *wait;
  }
  Session::Tries& tries = session.tries();
  request.is_proxied = client.proxied || session.is_link();
  request.waited_for_room = tries.waited_for_room;
  request.waited_for_replay = session.has_waited_for_replay();
  request.waited_for_slot = tries.has_waited_for_owner(
      server_.forwards_requests ? turn.config.cluster.write_acks_timeout_ms : kSlotWaitMs,
      turn.now_ms);
  std::string error;
  const Admission admission = admit_now(server_, client, request, turn, &error);
  if (admission.action != Action::kWaitForSlot) tries.unserved_since_ms = 0;
  switch (admission.action) {
    case Action::kRun:
      return run_admitted(session, request, turn);
    case Action::kQueue:
      note_queued(server_, client, *request.spec, request.args);
      client.transaction.add(request.spec, request.flags, request.args);
      ReplyWriter(&session.output(), client.protocol).simple_string("QUEUED");
      return Wait::kNone;
    case Action::kWaitForSlot:
      return await_owner(tries, turn.now_ms);
    case Action::kWaitForRoom:
      tries.waited_for_room = true;
      return Wait::kRoom;
    case Action::kWaitForReplay:
      return session.await_replay();
    case Action::kWaitForScript:
    case Action::kWaitForPause:
    case Action::kWaitForQuorum:
      return Wait::kPause;
    case Action::kForward:
      if (const auto wait = forward(session, request, /*even_here=*/true, turn)) return *wait;
      break;
    case Action::kRedirect:
    case Action::kRefuse:
      break;
  }
  if (session.is_link()) session.output() += kRefusalMark;
  commands_.reject(client, request, admission, error, &session.output(), turn);
  return Wait::kNone;
}

std::optional<Session::Wait> Dispatcher::forward(Session& session, const Request& request,
                                                 bool even_here, Turn& turn) {
  if (server_.proxy == nullptr) return std::nullopt;
  Session::Tries& tries = session.tries();
  const bool may_wait = !tries.has_waited_for_owner(server_.proxy->patience_ms(), turn.now_ms);
  switch (session.forwarder().route(server_, session.client(), request, {even_here, may_wait},
                                    &session.output(), turn)) {
    case Forwarder::Route::kHere:
      break;
    case Forwarder::Route::kTaken:
      return Wait::kNone;
    case Forwarder::Route::kAfterBatch:
      return Wait::kForward;
    case Forwarder::Route::kNoOwner:
      return await_owner(tries, turn.now_ms);
  }
  return std::nullopt;
}

bool Dispatcher::login_must_wait(Client& client, const Request& request) const {
  // A client that may do everything has no reason to guess.
  if (client.authenticated && !client.login_failed && restricted_user(server_, client) == nullptr) {
    return false;
  }
  bool guesses = false;
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    guesses = guesses || tries_password(spec, args.size());
  });
  return guesses && !server_.logins->admit(client.network, &client.login_ticket,
                                           server_.clock.monotonic_us() / 1000);
}

inline bool Dispatcher::needs_worker(const Client& client, const Request& request,
                                     const Turn& turn) const {
  if (request.is_exec()) return (request.all_flags & kAsksLoop) != 0;
  if ((request.flags & kWorker) == 0) return false;
  return request.spec->is_light == nullptr || turn.tick.holds_lock() ||
         !request.spec->is_light(request.args, client, server_);
}

// Compiled into its one caller, which saves every request a call.
[[gnu::always_inline]] inline Session::Wait Dispatcher::run_admitted(Session& session,
                                                                     const Request& request,
                                                                     Turn& turn) {
  Client& client = session.client();
  if ((request.all_flags & kNoAuth) != 0 && login_must_wait(client, request)) {
    return Wait::kLogin;
  }
  if (awaits_key(session.tries(), server_.keyspace.spools())) return Wait::kPause;
  if (needs_worker(client, request, turn)) return session.await_worker();
  std::optional<Answer> answer;
  // A series runs the next requests without admitting them.
  if (request.spec->series_handler != nullptr && !session.has_waited_for_replay_alone())
    answer = series_.run(session, request, turn);
  if (!answer) answer = run_single(session, request, turn);
  if (answer == Answer::kMissedRows) return session.await_rows(turn);
  if (answer == Answer::kLockedKey) {
    if (CopyReader(server_).can_answer(client, request, turn)) return session.await_worker();
    session.tries().locked_key = turn.tick.key_locks().locked_key();
    return Wait::kPause;
  }
  if (answer == Answer::kTooLong) return session.await_worker();
  if (client.waiter) {
    client.waiter->end = client.end_wait;
    client.waiter->guest = session.guest();
    server_.watch->waiters().add(client.waiter);
    return Wait::kElements;
  }
  if (!turn.tick.key_changes().filled.empty()) blocked_.serve(turn);
  return client.replica_wait ? Wait::kReplicas : Wait::kNone;
}

Answer Dispatcher::run_single(Session& session, const Request& request, Turn& turn) {
  Client& client = session.client();
  std::string& output = session.output();
  const size_t mark = output.size();
  const ReadTier tier = session.read_tier();
  Answer answer = request.runs_scripts ? scripts_.run_in_tick(client, request, tier, &output, turn)
                                       : commands_.run(client, request, tier, &output, turn,
                                                       SpoolRunner::may_spool(server_, request));
  if (answer == Answer::kTooLong && turn.tick.long_command().may_spool() && !request.runs_scripts)
    return names_locked_key(server_, request) ? Answer::kLockedKey : answer;
  // Any other long write holds the lock on any thread, so a worker would gain nothing.
  if (answer == Answer::kTooLong && request.writes && !request.runs_scripts) {
    answer = commands_.run(client, request, ReadTier::kDisk, &output, turn);
  }
  // A reply that is not sent has nothing to be replaced.
  if (answer == Answer::kAnswered && !client.waiter && !is_silent(client)) {
    session.note_reply(server_, request, {mark, output.size()}, turn);
  }
  return answer;
}

bool Dispatcher::run_long(Client& client, const Request& request, std::string* output, Turn& turn) {
  if (request.runs_scripts) return scripts_.run_on_worker(client, request, output, turn);
  if ((request.all_flags & kSpools) != 0)
    return SpoolRunner(server_).run(client, request, output, turn);
  return commands_.run(client, request, ReadTier::kDisk, output, turn) == Answer::kAnswered ||
         CopyReader(server_).run(client, request, output, turn);
}

std::optional<std::string> Dispatcher::run_on_worker(Session& session, Turn& turn) {
  Client& client = session.client();
  Request request = resolve(server_, client, session.worker_request().args(), turn);
  std::string error;
  const Admission admission = admit_again(server_, client, request, turn, &error);
  const std::string_view refusal_mark = session.is_link() ? kRefusalMark : "";
  std::string output;
  turn.last = Turn::Clock::now();
  if (admission.action == Admission::Action::kRefuse) {
    output = refusal_mark;
    commands_.reject(client, request, admission, error, &output, turn);
    end_request(client, &output, 0);
    return output;
  }
  // Only the I/O thread can park a request or forward it.
  if (admission.action != Admission::Action::kRun) return std::nullopt;
  if (!run_long(client, request, &output, turn)) {
    session.tries().locked_key = turn.locked_key;
    return std::nullopt;
  }
  const Guarantee guarantee = turn.promise(client, request);
  const Commit commit = commit_tick(turn.tick, server_.durability);
  scripts_.finish();
  if ((request.all_flags & kSpools) != 0 && server_.apply_spools) server_.apply_spools();
  // What made an XREAD long is gone, and only the I/O thread can let it wait.
  if (std::exchange(client.waiter, nullptr)) return std::nullopt;
  // The command waits without a worker, and end_wait() ends its request.
  if (client.replica_wait) return output;
  const ReplyGate gate = wait_for_gate(commit, server_, guarantee);
  if (!gate.is_open()) {
    if (!output.starts_with('-')) {
      server_.stats.record_late_error(turn.stats, command_index(*request.spec), gate.error());
    }
    output = gate.state() == ReplyGate::State::kNotApplied ? refusal_mark : "";
    ReplyWriter(&output, client.protocol).error(gate.error());
  }
  end_request(client, &output, 0);
  return output;
}

std::string Dispatcher::end_wait(Session& session, std::string reply, ThreadStats& stats) const {
  Client& client = session.client();
  commands_.account_wait(client, reply, stats);
  // A command that waits runs no script, so each of its errors is this node's own.
  if (session.is_link() && reply.starts_with('-')) reply.insert(0, kRefusalMark);
  end_request(client, &reply, 0);
  return reply;
}

}  // namespace syntropy

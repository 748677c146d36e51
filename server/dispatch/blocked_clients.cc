#include "server/dispatch/blocked_clients.h"

#include <algorithm>

#include "server/dispatch/resolve.h"
#include "server/execution/access_checks.h"
#include "server/services/clients/key_watch.h"

namespace syntropy {

// BLMOVE fills another key, whose waiters come next.
void BlockedClients::serve(Turn& turn) {
  Waiters& waiters = server_.watch->waiters();
  std::vector<std::string>& filled = turn.tick.key_changes().filled;
  while (!filled.empty() || waiters.has_ready()) {
    turn.tick.begin_write();  // or this thread might take the signal of a tick that is under way
    waiters.signal(filled, /*wakes=*/false);
    filled.clear();
    const std::optional<std::string> key = waiters.take_ready();
    for (bool more = key.has_value(); std::exchange(more, false);) {
      for (const WaiterPtr& waiter : waiters.first(*key)) more |= serve_one(waiter, *key, turn);
    }
    if (key) std::erase(filled, *key);
  }
}

void BlockedClients::retry() {
  for (const std::string& key : std::exchange(unserved_keys_, {}))
    server_.watch->waiters().signal({&key, 1}, /*wakes=*/false);
}

// The user's rights may have changed during the wait.
bool BlockedClients::deny(const WaiterPtr& waiter, Client& stand_in, const Request& request,
                          Turn& turn) {
  if (!waiter->user) return false;
  stand_in.user = waiter->user;
  refresh_user(server_, stand_in);
  const Denial denial = check_access(server_, stand_in, *request.spec, request.args);
  if (!denial) return false;
  if (!server_.watch->waiters().take(waiter->client, waiter->ticket)) return true;
  // ACL LOG describes the client.
  stand_in.shared.user = stand_in.user->name();
  stand_in.shared.last_command = request.spec;
  if (const std::shared_ptr<Client> client = server_.clients.find(waiter->client)) {
    stand_in.address = client->address;
    stand_in.shared.name = client->shared.copy_name();
  }
  log_denial(server_, stand_in, denial);
  waiter->was_denied = true;
  const std::string error = denial_error(denial.reason, stand_in.user->name(),
                                         full_name(*request.spec), AccessPath::kRequest);
  turn.served.push_back({waiter, waiter->refusal(error), WriteAcks::kOne});
  return true;
}

// The waiter's Client belongs to another thread, so a stand-in runs the request.
bool BlockedClients::serve_one(const WaiterPtr& waiter, const std::string& key, Turn& turn) {
  Tick& tick = turn.tick;
  tick.begin_command(turn.now_ms, ReadTier::kDisk);
  if (!waiter->has_answer(tick, waiter->db, key, waiter->wishes.at(key))) return false;
  // One large entry may answer thousands of waiting readers. Those beyond a turn's share wait for retry().
  const bool has_lost_lead =
      waiter->guest.term != 0 && !turn.routing(*server_.cluster)->leads_set_in(waiter->guest.term);
  if (has_lost_lead || turn.has_enough_replies()) {
    unserved_keys_.insert(key);
    return false;
  }
  Client stand_in;
  stand_in.id = waiter->client;
  stand_in.db = waiter->db;
  stand_in.protocol = waiter->protocol;
  stand_in.authenticated = true;
  stand_in.write_acks = waiter->write_acks;
  stand_in.shared.readonly = waiter->readonly;
  stand_in.has_waited = true;
  const std::vector<std::string_view> args(waiter->args.begin(), waiter->args.end());
  Request request = resolve(server_, stand_in, args, turn);
  if (deny(waiter, stand_in, request, turn)) return true;
  std::string error;
  const Admission admission = admit_again(server_, stand_in, request, turn, &error);
  const bool lacks_quorum =
      admission.action == Admission::Action::kRefuse && admission.refusal == RefusalCode::kNoQuorum;
  if (!lacks_quorum &&
      (admission.action != Admission::Action::kRun || names_locked_key(server_, request))) {
    unserved_keys_.insert(key);
    return false;
  }
  if (!server_.watch->waiters().take(waiter->client, waiter->ticket)) return true;
  if (lacks_quorum) {
    turn.served.push_back({waiter, waiter->refusal(error), WriteAcks::kOne});
    return true;
  }
  std::string reply;
  RequestBudget budget(budget_limits(turn.config));
  add_input(budget, args);
  ReplyWriter writer(&reply, waiter->protocol, &budget);
  const RunTerms terms{.now_ms = turn.now_ms, .lock = RunLock::kExclusive, .budget = &budget};
  tick.release_savepoints();
  const Turn::Clock::time_point began = Turn::Clock::now();
  const RunOutcome outcome = run_command(tick, terms, [&] {
    CommandRunner(server_).call(stand_in, {*request.spec, args}, writer, turn);
  });
  const std::chrono::nanoseconds elapsed = Turn::Clock::now() - began;
  waiter->served_ns = static_cast<uint64_t>(elapsed.count());
  turn.last += elapsed;  // or the time would also count for the next command
  if (outcome != RunOutcome::kDone) reply = waiter->refusal(tick_error(tick.error()));
  turn.stats.add(kChanges, tick.take_changes());
  const Guarantee guarantee = turn.promise(stand_in, request);
  const Copies copies = copies_for(guarantee, server_);
  turn.read_offset = std::max(turn.read_offset, copies.offset);
  turn.reply_bytes += reply.size();
  turn.served.push_back({waiter, std::move(reply), std::max(guarantee.acks, copies.acks)});
  return true;
}

}  // namespace syntropy

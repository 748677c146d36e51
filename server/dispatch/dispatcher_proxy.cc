// The dispatcher for clients that know no cluster: what of their requests goes to other nodes.
#include "server/cluster/cluster.h"
#include "server/commands/connection/pubsub.h"
#include "server/commands/connection/transactions.h"
#include "server/commands/table.h"
#include "server/dispatch/dispatcher.h"
#include "server/execution/access_checks.h"
#include "server/proxy/proxy_pool.h"

namespace syntropy {
namespace {

/// Null: it isn't for anybody, and will be refused here.
const CommandSpec* find_spec(std::span<const std::string_view> args) {
  const CommandSpec* spec = find_command(args[0]);
  if (spec != nullptr && !spec->subcommands.empty() && args.size() > 1) {
    spec = find_subcommand(*spec, args[1]);
  }
  const bool good = spec != nullptr && spec->handler != nullptr && arity_allows(*spec, args.size());
  return good ? spec : nullptr;
}

/// Whether the user may no longer run one of the commands that it has queued.
bool lost_right(const ServerContext& server, const Client& client) {
  return std::ranges::any_of(client.queue, [&](const QueuedCommand& queued) {
    const std::vector<std::string_view> args(queued.args.begin(), queued.args.end());
    return static_cast<bool>(check_access(server, client, *queued.spec, args));
  });
}

}  // namespace

// A connection that a request has changed gets an error, by which its proxy notices that.
bool Dispatcher::answer_checkpoint(Session& session, std::span<const std::string_view> args) const {
  const Client& client = session.client();
  const bool is_unchanged = client.authenticated && !client.proxied && !client.in_multi &&
                            !is_silent(client) && !is_listening(client);
  if (server_.cluster == nullptr || !is_unchanged || args.size() != 2 ||
      args[1].find_first_of("\r\n") != std::string_view::npos)
    return false;
  session.is_link_ = true;
  ReplyWriter(&session.output_, client.protocol).simple_string(args[1]);
  return true;
}

std::optional<Session::Wait> Dispatcher::forward(Session& session,
                                                 std::span<const std::string_view> args,
                                                 bool even_here, Turn& turn) {
  Client& client = session.client();
  const CommandSpec* const spec = find_spec(args);
  ProxyPlan plan;
  plan.local = true;
  const bool may = spec != nullptr && client.authenticated && !only_listens(client) &&
                   (!client.in_multi || is_exec(*spec)) &&
                   !check_access(server_, client, *spec, args);
  if (may) {
    if (turn.routing == nullptr) turn.routing = server_.cluster->gate().routing();
    if (!is_exec(*spec)) {
      plan = plan_proxy(*turn.routing, *spec, args, even_here || !session.forwards_elsewhere_);
    } else if (client.in_multi && !client.exec_aborted) {
      plan = plan_transaction(*turn.routing, client);
      if (!plan.local && lost_right(server_, client)) {
        plan = {};
        plan.error =
            "-EXECABORT Transaction discarded because of: NOPERM the rights of this user have "
            "changed\r\n";
      }
    }
  }
  // What may wait is alone on its way: it holds up no earlier reply, and no later request passes it.
  plan.waits = may && (spec->flags & kBlocking) != 0;
  if (plan.waits && !session.forwards_.empty()) return Session::Wait::kForward;
  if (plan.local) {
    // Requests for different slots don't wait for each other, only their replies do. Any other
    // comes behind those that are on their way.
    const bool now = session.forwards_.empty() || (plan.one_slot && (spec->flags & kWorker) == 0);
    return now ? std::nullopt : std::make_optional(Session::Wait::kForward);
  }
  if (plan.unserved) {
    if (session.unserved_since_ms_ == 0) session.unserved_since_ms_ = turn.now_ms;
    const uint64_t until = session.unserved_since_ms_ + server_.proxy->patience_ms();
    // It is looked at again, as after a pause.
    if (turn.now_ms < until && session.forwards_.empty()) return Session::Wait::kPause;
    if (!session.forwards_.empty()) return Session::Wait::kForward;
  }
  session.unserved_since_ms_ = 0;
  server_.stats.record_command(turn.stats, command_index(*spec), {}, Outcome::kOk);
  client.shared.last_command.store(spec, std::memory_order_relaxed);
  if (const User* const user = restricted_user(server_, client);
      user != nullptr && (is_exec(*spec) || (spec->flags & kRunsScript) != 0)) {
    for (ProxyPart& part : plan.parts) part = with_script_user(part, *user);
  }
  if (is_exec(*spec)) discard_transaction(client);
  const bool silent = is_silent(client);
  if (client.reply_mode == Client::ReplyMode::kSkipThis) {
    client.reply_mode = Client::ReplyMode::kOn;
  }
  if (!plan.error.empty()) {
    server_.stats.record_error(turn.stats, plan.error.substr(1, plan.error.size() - 3));
    if (!silent) session.output_ += plan.error;
    return Session::Wait::kNone;
  }
  if (client.write_acks) {
    for (ProxyPart& part : plan.parts) part = with_write_acks(part, *client.write_acks);
  }
  session.forwards_elsewhere_ = session.forwards_elsewhere_ && plan.one_slot;
  std::vector<std::string> watched = std::move(plan.watched);
  session.forwards_.push_back(
      {session.output_.size(), std::move(plan), silent, std::move(watched), spec});
  return Session::Wait::kNone;
}

}  // namespace syntropy

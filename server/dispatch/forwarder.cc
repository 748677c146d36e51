#include "server/dispatch/forwarder.h"

#include <algorithm>
#include <cassert>

#include "server/dispatch/resolve.h"
#include "server/execution/access_checks.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/clients/key_watch.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

ProxyPlan plan_exec(const ServerContext& server, const Client& client, const Routing& routing) {
  ProxyPlan plan = plan_transaction(routing, client);
  if (plan.local) return plan;
  client.transaction.for_each([&](const CommandSpec& spec, const auto& args) {
    if (!check_access(server, client, spec, args)) return;
    plan = {};
    plan.error =
        "-EXECABORT Transaction discarded because of: NOPERM the rights of this user have "
        "changed\r\n";
  });
  return plan;
}

// What will be refused or queued stays here.
ProxyPlan plan_request(const ServerContext& server, const Client& client, const Request& request,
                       bool even_here, Turn& turn) {
  ProxyPlan plan;
  plan.local = true;
  const Transaction::State state = client.transaction.contents().state;
  if (check_client(request, client) != RefusalCode::kNone || !client.authenticated ||
      only_listens(client) ||
      state != (request.is_exec() ? Transaction::State::kOpen : Transaction::State::kClosed)) {
    return plan;
  }
  const Routing& routing = *turn.routing(*server.cluster);
  if (request.is_exec()) return plan_exec(server, client, routing);
  plan = plan_proxy(routing, *request.spec, request.args,
                    {.always_forward = even_here, .may_split = turn.config.cluster.proxy_splits});
  plan.waits = (request.flags & kBlocking) != 0;
  // A replica's old value could come after the owner's report of the change.
  const bool may_lag = client.shared.readonly && client.shared.tracking == TrackingMode::kOff;
  if (may_lag && (request.flags & kReadOnly) != 0 && request.spec->keys.step != 0)
    prefer_own_zone(routing, &plan);
  return plan;
}

// The other node applies the client's database, rights and write-acks.
void add_client_terms(const ServerContext& server, const Client& client, const Request& request,
                      ProxyPlan* plan) {
  const bool may_run_scripts = (request.flags & (kExec | kRunsScript)) != 0;
  const User* user = may_run_scripts ? restricted_user(server, client) : nullptr;
  // Any user may lose a right during a wait, also one that may do everything now.
  if (plan->waits) user = client.user.get();
  plan->session.db = client.db;
  for (ProxyPart& part : plan->parts) {
    if (user != nullptr) part = with_script_user(part, *user);
    if (client.write_acks) part = with_write_acks(part, *client.write_acks);
  }
}

// A script's keys count as read. In broadcast mode too, a change may overtake the reply.
std::vector<std::string> remember_reads(const ServerContext& server, const Client& client,
                                        const Request& request) {
  std::vector<std::string> keys;
  if (!tracks_reads(client) && client.shared.tracking != TrackingMode::kBroadcast) return keys;
  for_each_command(request, client, [&](const CommandSpec& spec, const auto& args) {
    if ((spec.flags & (kReadOnly | kRunsScript)) == 0) return;
    for_each_key(spec, args, [&](std::string_view key) { keys.emplace_back(key); });
  });
  for (const std::string& key : keys) server.watch->tracking().remember(client.id, key);
  return keys;
}

bool begins_tracking(const Client& client, const Request& request) {
  return client.authenticated && !request.denial && request.args.size() > 2 &&
         request.spec != nullptr && full_name(*request.spec) == "client|tracking" &&
         equals_ignoring_case(request.args[2], "on");
}

}  // namespace

Forwarder::Route Forwarder::route(const ServerContext& server, Client& client,
                                  const Request& request, Terms terms, std::string* output,
                                  Turn& turn) {
  ProxyPlan plan = plan_request(server, client, request, terms.even_here || !is_elsewhere_, turn);
  // A request that may wait travels alone: it holds up no earlier reply, and no later one passes it.
  if (!empty() && (plan.waits || plan.unserved)) return Route::kAfterBatch;
  if (plan.local) {
    if (empty() && begins_tracking(client, request) && !server.proxy->follow_changes() &&
        terms.may_wait)
      return Route::kNoOwner;
    // Requests for different slots don't wait for each other; only their replies do.
    const bool is_independent = plan.one_slot && (request.flags & kWorker) == 0;
    return empty() || is_independent ? Route::kHere : Route::kAfterBatch;
  }
  if (plan.unserved && terms.may_wait) return Route::kNoOwner;

  server.stats.record_command(turn.stats, command_index(*request.spec), {}, Outcome::kOk);
  client.shared.last_command.store(request.spec, std::memory_order_relaxed);
  std::vector<std::string> tracked = remember_reads(server, client, request);
  if (request.is_exec()) client.transaction.take();
  if (!plan.error.empty()) {
    server.stats.record_error(turn.stats, plan.error.substr(1, plan.error.size() - 3));
    *output += plan.error;
    return Route::kTaken;
  }
  add_client_terms(server, client, request, &plan);
  is_elsewhere_ = is_elsewhere_ && plan.one_slot;
  std::vector<std::string> watched = std::move(plan.watched);
  batch_.push_back({output->size(), std::move(plan), is_silent(client), std::move(watched),
                    request.spec, std::move(tracked)});
  return Route::kTaken;
}

bool Forwarder::is_complete() const {
  return !empty() &&
         (batch_.back().plan.waits || batch_.back().plan.probes || batch_.size() >= max_size_);
}

void Forwarder::note_replaced(const std::vector<ReplySpan>& spans, size_t bytes) {
  size_t removed = 0;
  size_t passed = 0;  // spans before the request at hand
  for (Forward& request : batch_) {
    for (; passed < spans.size() && spans[passed].begin < request.at; ++passed) {
      removed += spans[passed].end - spans[passed].begin;
    }
    request.at = request.at - removed + passed * bytes;
  }
}

Forwarder::Batch Forwarder::take(std::string* output) {
  assert(!empty() && batch_.back().at <= output->size());
  const size_t begin = batch_.front().at;
  Batch batch{std::exchange(batch_, {}), output->substr(begin)};
  for (Forward& request : batch.requests) request.at -= begin;
  output->resize(begin);
  is_elsewhere_ = true;
  return batch;
}

void Forwarder::append(const Batch& batch, size_t max_reply_bytes, Client& client,
                       std::string* output) {
  assert(empty());
  size_t done = 0;
  size_t largest = 1;
  for (const Forward& request : batch.requests) {
    largest = std::max(largest, request.reply.size());
    output->append(batch.behind, done, request.at - done);
    done = request.at;
    if (!request.watched.empty()) {
      const std::string reply = take_watched(request.watched, request.reply, &client);
      if (!request.silent) output->append(reply);
    } else if (!request.silent) {
      output->append(request.reply);
    }
  }
  output->append(batch.behind, done);
  if (batch.requests.size() >= max_size_) max_size_ *= kBatchGrowth;
  max_size_ = std::min(max_size_, std::clamp<size_t>(max_reply_bytes / largest, 1, kMaxBatchSize));
}

size_t Forwarder::Batch::bytes() const {
  size_t bytes = behind.size();
  for (const Forward& request : requests) {
    for (const ProxyPart& part : request.plan.parts) bytes += part.requests.size();
  }
  return bytes;
}

}  // namespace syntropy

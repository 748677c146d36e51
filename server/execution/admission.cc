#include "server/execution/admission.h"

#include <algorithm>

#include "storage/base/text.h"

namespace syntropy {
namespace {

using Action = Admission::Action;

constexpr uint32_t kUsesKeyspace = kReadOnly | kWrite | kRunsScript;

bool is_allowed_while_listening(const Request& request) {
  constexpr uint32_t kSubscribes = kPubSub | kNoScript;
  const std::string_view name = full_name(*request.spec);
  return (request.flags & kSubscribes) == kSubscribes || name == "ping" || name == "quit" ||
         name == "reset";
}

// A command that waits for the cluster's loop must not hold the lock that a transaction's rows
// need, so it is queued only with its like. MIGRATE waits for another node, and is never queued.
bool fits_transaction(const Request& request, const Transaction::Contents& transaction) {
  if ((request.flags & (kNoMulti | kAsksPeer)) != 0) return false;
  if ((request.flags & kNotQueued) != 0) return true;
  const bool is_alike = (transaction.flags & kAsksLoop) == (request.flags & kAsksLoop);
  return transaction.queue.empty() || is_alike;
}

// Of the commands that Redis allows beside a script, WATCH reads rows.
bool runs_beside_script(const Request& request) {
  if (full_name(*request.spec) != "shutdown") {
    return (request.flags & kAllowBusy) != 0 && !takes_keys(*request.spec);
  }
  return std::ranges::any_of(
      request.args, [](std::string_view arg) { return equals_ignoring_case(arg, "nosave"); });
}

Admission route(const Request& request, const Client& client, const NodeState& node) {
  const bool forwards = node.routing != nullptr && node.routing->forwards_requests;
  if (request.keys.empty() && !request.may_write && !(forwards && client.shared.takes_redirects))
    return {Action::kRun};
  // Such a client would take one shard's changes for all.
  if (request.keys.names_feed() && request.is_proxied && !forwards)
    return {Action::kRefuse, RefusalCode::kFeedOfOneShard};
  Redirect to{Redirect::Kind::kClusterDown};
  if (node.routing != nullptr) {
    // The keys of a shard channel are no rows, and any node of the shard serves them.
    const bool of_channels = (request.flags & kPubSub) != 0;
    // Where writes wait for a slot to move, so does a script that may write.
    const bool writes = node.routing->held.empty() ? request.writes : request.may_write;
    to = redirect(*node.routing, request.keys,
                  {.writes = writes,
                   .readonly = of_channels || client.shared.readonly,
                   .may_serve = node.may_serve,
                   .reads_when_down = node.reads_when_down});
  }
  if (!to) return {Action::kRun};
  // In a replica set, the request then goes to the new primary (server/dispatch/relay.h).
  const bool awaits_primary =
      forwards && (to.kind == Redirect::Kind::kNoPrimary || !client.shared.takes_redirects);
  if ((to.kind == Redirect::Kind::kSlotInTransit || awaits_primary) && !request.waited_for_slot) {
    return {Action::kWaitForSlot, RefusalCode::kNone, to};
  }
  // A client that knows no cluster would not try again.
  const bool goes_to_proxy = client.proxied && to.is_temporary();
  return {goes_to_proxy ? Action::kForward : Action::kRedirect, RefusalCode::kNone, to,
          client.uses_tls};
}

RefusalCode check_node(const Request& request, const Client& client, const NodeState& node) {
  if (node.upstream != NodeState::Upstream::kNone && request.writes) return RefusalCode::kReadOnly;
  if ((request.flags & kUsesKeyspace) != 0) {
    if (node.upstream == NodeState::Upstream::kCopying || node.is_joining)
      return RefusalCode::kLoading;
    if (client.shared.monitor.load(std::memory_order_relaxed)) return RefusalCode::kMonitor;
  }
  return request.writes ? check_write(node) : RefusalCode::kNone;
}

bool is_paused(const Request& request, NodeState::Pause pause) {
  if (pause != NodeState::Pause::kWrites) return pause == NodeState::Pause::kAll;
  return request.may_write || (request.all_flags & kCountsAsWrite) != 0;
}

Admission check_quorum(const Request& request, const Client& client, const NodeState& node) {
  const WriteAcks acks = client.write_acks.value_or(node.write_acks);
  if (node.routing == nullptr || !needs_quorum(request, *node.routing)) return {Action::kRun};
  switch (node.routing->quorum.state_for(acks, request.may_write, node.has_lease)) {
    case Quorum::State::kMet:
      break;
    case Quorum::State::kAwaited:
      return {Action::kWaitForQuorum, RefusalCode::kNoQuorum};
    case Quorum::State::kMissing:
      return {Action::kRefuse, RefusalCode::kNoQuorum};
  }
  return {Action::kRun};
}

// A replica under load is always a little behind, so a read waits only for what was acknowledged when it came.
Admission check_replay(const Request& request, Readability readability) {
  if (!uses_rows(request)) return {Action::kRun};
  if (!request.waited_for_replay) return {Action::kWaitForReplay};
  // A replica that can't catch up serves its older rows. It never shows what a failover may take back.
  if (readability == Readability::kUncommitted) return {Action::kRefuse, RefusalCode::kLoading};
  return {Action::kRun};
}

}  // namespace

RefusalCode check_client(const Request& request, const Client& client) {
  if (request.malformed != RefusalCode::kNone) return request.malformed;
  if (!client.authenticated && (request.flags & kNoAuth) == 0)
    return RefusalCode::kNotAuthenticated;
  if (request.denial) return RefusalCode::kNoPermission;
  if (only_listens(client) && !is_allowed_while_listening(request))
    return RefusalCode::kOnlyListens;
  const Transaction& transaction = client.transaction;
  if (transaction.is_queueing() && !fits_transaction(request, transaction.contents())) {
    return RefusalCode::kNotInTransaction;
  }
  return RefusalCode::kNone;
}

RefusalCode check_write(const NodeState& node) {
  if (node.upstream != NodeState::Upstream::kNone) return RefusalCode::kReadOnly;
  if (!node.disk.ok()) return RefusalCode::kDiskFailed;
  return node.lacks_replicas ? RefusalCode::kNoReplicas : RefusalCode::kNone;
}

RefusalCode check_room(const Client& client, const NodeState& node) {
  if (node.is_full) return RefusalCode::kStoreFull;
  if (node.is_disk_full) return RefusalCode::kDiskFull;
  // Replicas whose disks overflow would take the quorum from reads and deletions too.
  const bool has_room = node.routing == nullptr || node.routing->quorum.has_room_for(
                                                       client.write_acks.value_or(node.write_acks));
  return has_room ? RefusalCode::kNone : RefusalCode::kReplicaDisksFull;
}

bool is_routed(const Request& request, const Client& client) {
  // What a client of the proxy queues is routed with its EXEC.
  if (client.proxied && client.transaction.is_queueing() && !request.is_exec()) return false;
  return !request.keys.empty() || request.may_write || request.reads();
}

// Every request passes here, so the checks are compiled into it.
[[gnu::flatten]] Admission admit(const Request& request, const Client& client,
                                 const NodeState& node) {
  if (const RefusalCode refusal = check_client(request, client); refusal != RefusalCode::kNone) {
    return {Action::kRefuse, refusal};
  }
  if (client.is_extra && node.has_too_many_clients &&
      (request.flags & (kUsesKeyspace | kPubSub)) != 0) {
    return {Action::kRefuse, RefusalCode::kTooManyClients};
  }
  if (node.runs_long_script && !runs_beside_script(request)) {
    if (node.busy_error.empty()) return {Action::kWaitForScript};
    return {Action::kRefuse, RefusalCode::kBusyScript};
  }
  if (node.in_cluster && is_routed(request, client)) {
    const Admission routed = route(request, client, node);
    if (routed.action != Action::kRun) return routed;
  }
  if (const RefusalCode refusal = check_node(request, client, node);
      refusal != RefusalCode::kNone) {
    return {Action::kRefuse, refusal};
  }
  const bool is_queued = client.transaction.is_queueing() && (request.flags & kNotQueued) == 0;
  const bool needs_room = request.needs_room || is_queued;
  if (node.may_gain_room && !request.waited_for_room &&
      (needs_room || (request.runs_scripts && request.may_write))) {
    return {Action::kWaitForRoom};
  }
  const RefusalCode no_room = needs_room ? check_room(client, node) : RefusalCode::kNone;
  if (no_room != RefusalCode::kNone) return {Action::kRefuse, no_room};
  if (is_queued) return {Action::kQueue};
  if (is_paused(request, node.pause)) return {Action::kWaitForPause};
  if (node.readability != Readability::kCurrent) return check_replay(request, node.readability);
  return check_quorum(request, client, node);
}

const Client& own_client() {
  struct Own : Client {
    Own() { authenticated = true; }
  };
  static const Own kOwn;
  return kOwn;
}

}  // namespace syntropy

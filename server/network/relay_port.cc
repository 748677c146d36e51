#include "server/network/relay_port.h"

#include <algorithm>
#include <chrono>

#include "server/cluster/sets/batch_frames.h"
#include "server/cluster/sets/relay_links.h"
#include "server/commands/scripting/script_loading.h"
#include "server/config/config_store.h"
#include "server/dispatch/ties.h"
#include "server/network/relay_notes.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

// Few requests hold little memory for long.
constexpr size_t kKeptRequestBytes = size_t{16} << 10;
// The primary works on the first clients of a tick while this thread reads the others.
constexpr size_t kClientsPerBatch = 16;

RelayOutcome outcome_of(const Resumption::Plan& plan) {
  if (!plan.replies.empty()) return RelayOutcome::kAnswered;
  return plan.requests.empty() ? RelayOutcome::kMoved : RelayOutcome::kRepeated;
}

// The mark of the lineage that this node writes now. Nullopt: it has none yet. The last mark may be from the
// shard of one in which the node was born, whose terms say nothing about those of the set.
std::optional<LeaderMark> present_mark(const ServerContext& server) {
  const std::optional<LeaderMark> mark = server.cluster->relay_links()->marker().last();
  const History history = server.engine.log()->position().history;
  return mark && !history.empty() && mark->lineage == history.back().id ? mark : std::nullopt;
}

// The outcome, and its words for the log.
std::pair<RelayOutcome, std::string_view> reason_to_close(const LeaderMark& former,
                                                          const std::optional<LeaderMark>& next) {
  if (!next || next->term() <= former.term())
    return {RelayOutcome::kNoSuccessor, "no other primary has taken over"};
  if (!next->succeeds(former))
    return {RelayOutcome::kIndirect, "the new primary is not the direct successor of theirs"};
  if (next->start > former.reported)
    return {RelayOutcome::kReportLost, "the last messages of their primary are lost"};
  return {RelayOutcome::kNotRepeatable,
          "their requests or subscriptions can't go on at the new primary"};
}

}  // namespace

void RelayPort::send() {
  notes_.send_changes();
  outbox_.send();
  batched_clients_ = 0;
}

void RelayPort::begin_stop() {
  is_stopping_ = true;
  guests_.begin_stop();
}

std::optional<LeaderMark> RelayPort::mark_of(uint64_t link) const {
  const auto found = marks_.find(link);
  return found != marks_.end() ? std::optional(found->second) : std::nullopt;
}

// The first mark tells that a new primary is in reach. Its administrators must not wait for the timer.
void RelayPort::on_mark(uint64_t link, const LeaderMark& mark) {
  if (marks_.insert_or_assign(link, mark).second) events_.relist();
}

void RelayPort::update_members() {
  notes_.update_members();
  guests_.share_scripts();
}

void RelayPort::on_batch(uint64_t link, std::string_view batch) {
  ByteReader reader(batch);
  uint16_t lane = 0;
  reader.read_fixed16_le(&lane);
  for (RelayMessage message; read_message(&reader, &message);) {
    if (const auto found = clients_.find({link, message.channel}); found != clients_.end()) {
      on_message(ConnectionPtr(found->second), message);
    } else if (message.kind == Kind::kScript) {
      (void)load_script(server_, message.bytes, /*pinned=*/message.number != 0);
    } else if (message.channel == 0) {
      notes_.receive(message);
    }
  }
}

void RelayPort::watch(uint64_t link, const std::shared_ptr<DirectLink>& direct) {
  buffer_.resize(kRelayFrameBytes);
  watched_[link] = direct;
  if (loop_.add(direct->socket(), direct.get())) return;
  direct->shut_down();
  direct->receive(buffer_, /*has_ended=*/true);
}

bool RelayPort::on_socket(const void* tag, EventLoop::SocketEvent event) {
  for (const auto& [link, direct] : watched_) {
    if (direct.get() != tag) continue;
    if (event.writable) direct->flush();
    if (event.readable) direct->receive(buffer_, event.ended);
    return true;
  }
  return false;
}

void RelayPort::on_link_closed(uint64_t link) {
  if (const auto watched = watched_.extract(link)) loop_.remove(watched.mapped()->socket());
  guests_.on_link_closed(link);
  for (const auto& [channel, client] : of_link(clients_, link)) on_lost(client);
  marks_.erase(link);
}

void RelayPort::forget(Connection& connection) {
  const uint64_t link = connection.session.relay().link();
  const uint64_t id = connection.session.client().id;
  if (clients_.erase({link, id}) != 0) outbox_.add(link, lane_, {Kind::kClose, id});
  guests_.forget(connection, /*is_lost=*/is_stopping_);
}

// --- while the primary stays ---------------------------------------------------------------------

void RelayPort::keep_listed(const ConnectionPtr& connection, const Routing& routing) {
  constexpr uint64_t kMaxUnreportedMs = 500;
  Session& session = connection->session;
  Client& client = session.client();
  Relay& relay = session.relay();
  if (is_stopping_ || connection->closed || session.runs_elsewhere() || relay.is_suspended() ||
      client.close_after_reply) {
    return;
  }
  const uint64_t active_ms = client.shared.last_active_ms;
  if (routing.leads_set()) connection->covered_ms = active_ms;
  relay.follow_primary(client, routing);
  pass_requests(connection);
  const Connection::Reported& known = connection->reported;
  const bool is_outdated =
      known.command != client.shared.last_command || active_ms > known.active_ms + kMaxUnreportedMs;
  if (relay.link() != 0 && relay.has_run_here() && is_outdated) report(*connection);
}

bool RelayPort::release(const ConnectionPtr& connection) {
  Relay& relay = connection->session.relay();
  if (connection->guest || relay.uses_guest() || relay.is_suspended()) return false;
  if (relay.link() == 0) return true;
  relay.leave();
  pass_requests(connection);
  send();  // ahead of the next thread's kOpen for the same channel
  return true;
}

void RelayPort::report(Connection& connection) {
  const Client& client = connection.session.client();
  connection.reported = {report_flags(client), client.shared.last_command,
                         client.shared.last_active_ms};
  const uint64_t covered_ms = std::max(connection.covered_ms, client.connected_ms);
  outbox_.add(connection.session.relay().link(), lane_,
              {Kind::kReport, client.id, 0,
               encode_report(client, covered_ms, server_.clock.monotonic_us() / 1000)});
}

void RelayPort::pass_requests(const ConnectionPtr& connection) {
  // Ahead of the client's reply, after which an administrator may look.
  notes_.send_changes();
  Relay& relay = connection->session.relay();
  if (relay.is_suspended()) return;
  Relay::Output& output = relay.output();
  const Client& client = connection->session.client();
  if (const uint64_t left = std::exchange(output.left_link, 0); left != 0) {
    clients_.erase({left, client.id});
    outbox_.add(left, lane_, {Kind::kClose, client.id});
  }
  if (!output.origin.empty()) {
    clients_.emplace(std::pair(relay.link(), client.id), connection);
    connection->uncredited_bytes = 0;
    report(*connection);
    outbox_.add(relay.link(), lane_, {Kind::kOpen, client.id, relay.hops(), output.origin});
    output.origin.clear();
  } else if (relay.link() != 0 && connection->reported.flags != report_flags(client)) {
    report(*connection);
  }
  if (!output.requests.empty()) {
    const std::optional<LeaderMark> mark = mark_of(relay.link());
    const Term term = relay.resumption().bind(mark ? mark->term() : 0);
    outbox_.add(relay.link(), lane_, {Kind::kRequests, client.id, term, output.requests});
    output.requests.clear();
    if (output.requests.capacity() > kKeptRequestBytes) output.requests.shrink_to_fit();
    if (++batched_clients_ == kClientsPerBatch) send();
  }
  if (relay.is_busy() && (connection->ended || client.close_after_reply)) {
    outbox_.add(relay.link(), lane_, {Kind::kEnd, client.id});
  }
}

void RelayPort::on_message(const ConnectionPtr& connection, const RelayMessage& message) {
  Session& session = connection->session;
  Relay& relay = session.relay();
  Resumption& resumption = relay.resumption();
  switch (message.kind) {
    case Kind::kReplies: {
      const std::optional<std::string_view> replies = relay.take_replies(message.bytes);
      if (!replies) return events_.close(connection, "the new primary has refused its transaction");
      resumption.note_replies();
      connection->uncredited_bytes += message.bytes.size();
      return sender_.push(connection, *replies);
    }
    case Kind::kIdle:
      if (!relay.is_busy()) return;  // a worker may be using the client
      if (!take_state(session, message.bytes))
        return events_.close(connection, "the primary has sent an ill-formed state");
      connection->covered_ms = session.client().shared.last_active_ms;
      resumption.note_answered(message.number);
      return events_.changed(connection);
    case Kind::kReceipt: {
      std::optional<Receipt> receipt = decode_receipt(message);
      return receipt ? resumption.note_receipt(std::move(*receipt))
                     : resumption.note_unknown_write();
    }
    case Kind::kServed:
      return resumption.note_served(message.number, message.bytes);
    case Kind::kRelease:
      return on_release(connection, /*is_replaced=*/message.number != 0);
    case Kind::kLost:
      return on_lost(connection);
    case Kind::kClose:
    case Kind::kOpen:
    case Kind::kRequests:
    case Kind::kCredit:
    case Kind::kEnd:
    case Kind::kScript:
    case Kind::kReport:
    case Kind::kDenials:
    case Kind::kDenialLog:
    case Kind::kPause:
      return lose_guest(connection, /*closes=*/true);
  }
}

bool RelayPort::take_state(Session& session, std::string_view state) {
  Client& client = session.client();
  client.shared.last_active_ms = server_.clock.monotonic_us() / 1000;
  if (state.empty()) return true;
  std::optional<Bond> bond = apply_state(server_, state, /*is_from_primary=*/true, client);
  if (!bond) return false;
  session.pipeline().parser().set_authenticated(client.authenticated);
  session.relay().set_bond(std::move(*bond));
  return true;
}

void RelayPort::on_flush(const ConnectionPtr& connection) {
  if (connection->guest) guests_.on_flush(*connection);
  const uint64_t link = connection->session.relay().link();
  if (link == 0) return;
  pass_requests(connection);
  if (connection->uncredited_bytes >= Relay::kWindowBytes / 4 &&
      connection->unsent() < Relay::kWindowBytes) {
    outbox_.add(link, lane_,
                {Kind::kCredit, connection->session.client().id,
                 std::exchange(connection->uncredited_bytes, 0)});
  }
}

// --- when it changes -----------------------------------------------------------------------------

// A replaced primary would pass the requests on, but it may be about to stop.
void RelayPort::on_release(const ConnectionPtr& connection, bool is_replaced) {
  Relay& relay = connection->session.relay();
  const Client& client = connection->session.client();
  if (is_replaced && relay.resumption().may_repeat_all() && relay.hold() == Hold::kNone &&
      !is_silent(client) && !connection->ended) {
    outbox_.add(relay.link(), lane_, {Kind::kClose, client.id});
    return on_lost(connection);
  }
  relay.resumption().release();
  outbox_.add(relay.link(), lane_, {Kind::kRequests, client.id});
}

// Later receipts lie beyond the mark, so the channel isn't needed any more.
void RelayPort::on_lost(const ConnectionPtr& connection) {
  Session& session = connection->session;
  const uint64_t link = session.relay().link();
  const std::optional<LeaderMark> former = mark_of(link);
  if (!former || session.runs_elsewhere() || !session.relay().suspend())
    return lose_guest(connection, /*closes=*/false);
  clients_.erase({link, session.client().id});
  suspend(connection, *former);
}

void RelayPort::lose_guest(const ConnectionPtr& connection, bool closes) {
  Session& session = connection->session;
  clients_.erase({session.relay().link(), session.client().id});
  if (session.relay().lose_guest() && !closes) return;
  if (session.wait() == Session::Wait::kWorker)
    return events_.close(connection, "its guest is gone");
  session.client().close_after_reply = true;
  sender_.flush(connection);
}

bool RelayPort::move_on(const ConnectionPtr& connection) {
  if (connection->guest) {
    guests_.forget(*connection, /*is_lost=*/connection->unsent() == 0);
    return false;
  }
  Client& client = connection->session.client();
  Relay& relay = connection->session.relay();
  const std::optional<LeaderMark> former = server_.cluster->relay_links()->marker().last();
  if (!former || relay.link() != 0 || client.shared.takes_redirects) return false;
  relay.set_bond({hold_of(client), encode_ties(server_, client)});
  if (!relay.suspend()) return false;
  cut_ties(server_, client);
  suspend(connection, *former);
  return true;
}

void RelayPort::suspend(const ConnectionPtr& connection, const LeaderMark& former) {
  if (suspended_.empty()) watch_suspended();
  const uint64_t timeout_ms = server_.config.current()->cluster.write_acks_timeout_ms;
  suspended_.push_back({connection, former, server_.clock.monotonic_us() / 1000 + timeout_ms});
}

void RelayPort::watch_suspended() {
  constexpr std::chrono::milliseconds kReviewInterval{5};
  loop_.post_after(kReviewInterval, [this] { review_suspended(); });
}

void RelayPort::review_suspended() {
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  const std::optional<LeaderMark> next =
      routing->leads_set() ? present_mark(server_) : mark_of(routing->relay_link);
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  std::map<std::string_view, size_t> closed;  // by reason
  std::erase_if(suspended_, [&](const Suspended& one) {
    if (one.connection->closed) return true;
    Relay& relay = one.connection->session.relay();
    // The same leader on another link has no successor to wait for.
    const bool is_decided =
        next && next->term() >= one.former.term() &&
        (next->term() > one.former.term() || routing->relay_link != relay.link());
    if (!is_decided && !is_stopping_ && now_ms < one.until_ms) return false;
    const bool is_subscriber = has_subscriptions(relay.bond().ties);
    const auto plan =
        is_decided ? relay.resumption().plan(one.former, *next, is_subscriber) : std::nullopt;
    if (plan && resume(one.connection, *plan, *routing)) {
      outcomes_.insert(outcome_of(*plan));
      return true;
    }
    const auto [outcome, why] = reason_to_close(one.former, next);
    outcomes_.insert(outcome);
    ++closed[why];
    lose_guest(one.connection, /*closes=*/true);
    return true;
  });
  for (const auto& [why, count] : closed) logger().warn("closing {} client(s): {}", count, why);
  if (!suspended_.empty()) watch_suspended();
}

bool RelayPort::resume(const ConnectionPtr& connection, const Resumption::Plan& plan,
                       const Routing& routing) {
  Session& session = connection->session;
  Client& client = session.client();
  Relay& relay = session.relay();
  // A write without a reply has no receipt.
  if (!take_state(session, plan.state) || client.reply_mode != Client::ReplyMode::kOn) return false;
  sender_.push(connection, plan.replies);
  const Bond bond = relay.bond();
  const bool has_left = connection->closed || connection->ended || client.close_after_reply;
  if (has_left || (bond.hold != Hold::kNone && bond.ties.empty())) return false;
  (void)relay.lose_guest();
  if (!routing.leads_set()) {
    relay.open(client, routing.relay_link, bond);
    pass_requests(connection);
  } else if (!take_up_ties(server_, bond.ties, session.shared_client())) {
    return false;
  }
  if (!plan.requests.empty()) session.pipeline().put_back(plan.requests);
  events_.changed(connection);
  return true;
}

}  // namespace syntropy

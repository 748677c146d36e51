#include "server/network/guest_port.h"

#include <algorithm>
#include <cassert>
#include <set>

#include "server/config/config_store.h"
#include "server/dispatch/ties.h"
#include "server/execution/execution.h"
#include "server/services/clients/waiters.h"
#include "server/services/scripts/scripting.h"
#include "storage/base/clock.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

// The bytes of a guest's requests to which its output has all replies, and no others. Nullopt: a request is
// under way elsewhere.
std::optional<uint64_t> answered_bytes_of(Connection& connection) {
  Session& session = connection.session;
  // A guest that closes has dropped the rest of its requests.
  if (session.runs_elsewhere() || session.relay().is_busy() || !connection.pushed.empty() ||
      session.client().close_after_reply) {
    return std::nullopt;
  }
  const std::optional<size_t> left = session.pipeline().unconsumed_bytes();
  return left ? std::optional(connection.guest->received_bytes - *left) : std::nullopt;
}

std::string_view unsent_output(Connection& connection) {
  return std::string_view(connection.session.output()).substr(connection.sent, connection.unsent());
}

// The next leader vouches for a majority, and for no more.
bool may_have_receipt(WriteAcks acks) { return acks <= WriteAcks::kMajority; }

// A write sets awaited_acks(), also if its reply is early: that reply can be lost with the primary too.
bool needs_receipt(const ConnectionPtr& connection) {
  Session& session = connection->session;
  return session.guest().term != 0 && session.awaited_acks().has_value();
}

}  // namespace

RelayedConnections of_link(const RelayedConnections& all, uint64_t link) {
  return {all.lower_bound({link, 0}), all.lower_bound({link + 1, 0})};
}

void GuestPort::add(const GuestChannel& to, Kind kind, uint64_t number, std::string_view bytes) {
  outbox_.add(to.link, to.lane, {kind, to.channel, number, bytes});
}

void GuestPort::on_batch(uint64_t link, std::string_view batch) {
  ByteReader reader(batch);
  uint16_t lane = 0;
  reader.read_fixed16_le(&lane);
  std::optional<GuestReport> report;  // for the kOpen that follows it
  for (RelayMessage message; read_message(&reader, &message);) {
    if (const auto found = guests_.find({link, message.channel}); found != guests_.end()) {
      on_message(ConnectionPtr(found->second), message);
    } else if (message.kind == Kind::kOpen) {
      open({link, lane, message.channel}, message, report);
    } else if (message.kind == Kind::kDenials) {
      notes_.receive(message);
    }
    report = message.kind == Kind::kReport ? decode_report(message.bytes) : std::nullopt;
  }
}

void GuestPort::on_link_closed(uint64_t link) {
  for (const auto& [channel, guest] : of_link(guests_, link)) on_message(guest, {Kind::kClose});
}

void GuestPort::open(const GuestChannel& channel, const RelayMessage& message,
                     const std::optional<GuestReport>& report) {
  // Both nodes round their times. A client that connects right after a kill must not be hit by it.
  constexpr uint64_t kRoundingMs = 2;
  const auto client = std::make_shared<Client>();
  const std::optional<Bond> bond = apply_origin(server_, message.bytes, *client);
  if (!bond) return add(channel, Kind::kClose);
  if (is_stopping_) return add(channel, Kind::kLost);
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  client->shared.last_active_ms = client->connected_ms = client->stranger_since_ms = now_ms;
  client->shared.placeless = true;
  if (report) introduce_guest(*report, now_ms, *client);
  const ConnectionPtr connection = events_.adopt(client);
  connection->guest = std::make_unique<Connection::Guest>();
  connection->session.guest() = channel;
  connection->session.relay().set_hops(message.number + 1);
  stats_.add(kConnectionsReceived);
  guests_.emplace(std::pair(channel.link, channel.channel), connection);
  if (!bond->ties.empty() && !give_place(connection)) return;
  if (!take_up_ties(server_, bond->ties, client))
    return events_.close(connection, "its subscriptions can't go on");
  const uint64_t covered_ms = now_ms - std::min(now_ms, report ? report->uncovered_ms : 0);
  if (server_.clients.was_killed(*client, covered_ms + kRoundingMs))
    events_.close(connection, "CLIENT KILL has come while it had no guest");
}

bool GuestPort::give_place(const ConnectionPtr& connection) {
  Session& session = connection->session;
  if (connection->guest->has_place) return true;
  if (server_.clients.size() >= server_.config.current()->clients.max_clients) {
    stats_.add(kConnectionsRejected);
    add(session.guest(), Kind::kReplies, 0, kTooManyClients);
    events_.close(connection, "there are too many clients");
    return false;
  }
  server_.clients.give_place(session.client());
  session.client().stranger_since_ms = server_.clock.monotonic_us() / 1000;
  connection->guest->has_place = true;
  ++placed_[session.guest().link];
  server_.cluster->relay_links()->marker().count_guests(1);
  return true;
}

void GuestPort::on_message(const ConnectionPtr& connection, const RelayMessage& message) {
  Connection::Guest& guest = *connection->guest;
  Session& session = connection->session;
  if (message.kind == Kind::kRequests) {
    if (!give_place(connection)) return;
    guest.received_bytes += message.bytes.size();
    session.guest().term = message.number;
    session.client().shared.total_in += message.bytes.size();
    stats_.add(kInputBytes, message.bytes.size());
    session.pipeline().append(message.bytes);
  } else if (message.kind == Kind::kCredit) {
    guest.unread_bytes -= std::min(guest.unread_bytes, message.number);
  } else if (message.kind == Kind::kEnd) {
    connection->ended = true;
  } else if (message.kind == Kind::kReport) {
    if (const std::optional<GuestReport> report = decode_report(message.bytes))
      update_guest(*report, server_.clock.monotonic_us() / 1000, session.client());
    return;
  } else {
    erase(*connection);
    return events_.close(connection, kClientClosed);
  }
  events_.changed(connection);
}

bool GuestPort::erase(Connection& connection) {
  const GuestChannel& channel = connection.session.guest();
  const auto found = guests_.find({channel.link, channel.channel});
  // The member may have opened the channel again for another guest.
  if (found == guests_.end() || found->second.get() != &connection) return false;
  if (connection.guest->has_place) {
    if (--placed_.at(channel.link) == 0) placed_.erase(channel.link);
    server_.cluster->relay_links()->marker().count_guests(-1);
  }
  guests_.erase(found);
  return true;
}

void GuestPort::forget(Connection& connection, bool is_lost) {
  if (erase(connection)) add(connection.session.guest(), is_lost ? Kind::kLost : Kind::kClose);
}

std::string GuestPort::changed_state(Connection& connection) const {
  Client& client = connection.session.client();
  const Hold hold = std::max(hold_of(client), connection.session.relay().hold());
  std::string state = encode_state(client, {hold, encode_ties(server_, client)});
  if (state == connection.guest->state) state.clear();
  return state;
}

std::string GuestPort::receipt_of(Connection& connection) const {
  const std::optional<uint64_t> answered = answered_bytes_of(connection);
  if (!answered || connection.unsent() > Relay::kWindowBytes ||
      !may_have_receipt(connection.session.awaited_acks().value_or(WriteAcks::kOne))) {
    return {};
  }
  return encode_receipt(*answered, changed_state(connection), unsent_output(connection));
}

// The report leaves before the commit is stored, so it also covers the log that this node has after a restart.
Commit GuestPort::commit(Turn& turn, const std::vector<ConnectionPtr>& connections) {
  if (!turn.tick.has_writes() || (placed_.empty() && turn.served.empty() &&
                                  std::ranges::none_of(connections, needs_receipt))) {
    return commit_tick(turn.tick, server_.durability);
  }
  assert(turn.tick.holds_lock());
  const CommitLog& log = *server_.engine.log();
  Marker& marker = server_.cluster->relay_links()->marker();
  const uint64_t offset = log.state().end;
  std::optional<Marker::Unreported> unreported(std::in_place, marker, offset);
  return commit_tick(turn.tick, server_.durability, [&] {
    // Commits of no tick may lie between `offset` and this one, and a successor may have only those.
    const uint64_t end = turn.tick.log_end();
    add_receipts(turn, connections, end != 0 ? end - 1 : offset);
    if (const auto mark = marker.mark(log.position(), server_.cluster->gate(), &*unreported)) {
      for (const auto& [link, count] : placed_) outbox_.add_mark(link, *mark);
    }
    outbox_.send();
    unreported.reset();
  });
}

void GuestPort::add_receipts(const Turn& turn, const std::vector<ConnectionPtr>& connections,
                             uint64_t offset) {
  for (const ConnectionPtr& connection : connections) {
    if (needs_receipt(connection))
      add(connection->session.guest(), Kind::kReceipt, offset, receipt_of(*connection));
  }
  for (const auto& [waiter, reply, acks] : turn.served) {
    if (waiter->guest.term == 0) continue;
    if (may_have_receipt(acks)) {
      add(waiter->guest, Kind::kServed, offset, reply);
    } else {
      add(waiter->guest, Kind::kReceipt, offset);
    }
  }
}

void GuestPort::on_flush(Connection& connection) {
  send_replies(connection);
  if (connection.session.wait() != Session::Wait::kRelease) return;
  const bool is_replaced = static_cast<bool>(server_.cluster->gate().routing()->primary);
  add(connection.session.guest(), Kind::kRelease, is_replaced ? 1 : 0);
}

void GuestPort::send_replies(Connection& connection) {
  Connection::Guest& guest = *connection.guest;
  Session& session = connection.session;
  if (const size_t bytes = connection.unsent(); bytes != 0) {
    if (guest.unread_bytes >= Relay::kWindowBytes) return;
    add(session.guest(), Kind::kReplies, 0, unsent_output(connection));
    connection.sent += bytes;
    guest.unread_bytes += bytes;
    session.client().shared.total_out += bytes;
    stats_.add(kOutputBytes, bytes);
  }
  const std::optional<uint64_t> answered = answered_bytes_of(connection);
  if (!answered || *answered <= guest.answered_bytes) return;
  guest.answered_bytes = *answered;
  std::string state = changed_state(connection);
  add(session.guest(), Kind::kIdle, *answered, state);
  if (!state.empty()) guest.state = std::move(state);
}

void GuestPort::share_scripts() {
  const std::set<StreamId> links = server_.cluster->relay_links()->guests();
  std::erase_if(shared_scripts_, [&](const auto& entry) { return !links.contains(entry.first); });
  if (!server_.cluster->gate().routing()->leads_set()) return;
  for (const StreamId link : links) {
    uint64_t& serial = shared_scripts_[link];
    for (const ScriptCache::Added& added : server_.scripting->cache.added_after(serial)) {
      outbox_.add(link, 0, {Kind::kScript, 0, added.pinned ? 1U : 0U, added.script->code});
      serial = std::max(serial, added.serial);
    }
  }
}

}  // namespace syntropy

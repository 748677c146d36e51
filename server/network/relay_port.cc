#include "server/network/relay_port.h"

#include <algorithm>
#include <set>

#include "server/cluster/sets/batch_frames.h"
#include "server/cluster/sets/relay_links.h"
#include "server/commands/scripting/script_loading.h"
#include "server/config/config_store.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

using RelayKind = RelayMessage::Kind;

// Few requests hold little memory for long.
constexpr size_t kKeptRequestBytes = size_t{16} << 10;
// The primary works on the first clients of a tick while this thread reads the others.
constexpr size_t kClientsPerBatch = 16;

}  // namespace

void RelayPort::add(uint64_t link, uint16_t lane, const RelayMessage& message) {
  append_message(lane, message, &batches_[{link, lane}]);
}

void RelayPort::send() {
  for (auto& [to, batch] : batches_)
    server_.cluster->relay_links()->send(to.first, std::move(batch));
  batches_.clear();
  batched_clients_ = 0;
}

void RelayPort::on_batch(uint64_t link, bool is_inbound, std::string_view batch) {
  ByteReader reader(batch);
  uint16_t lane = 0;
  reader.read_fixed16_le(&lane);
  const std::map<Channel, ConnectionPtr>& known = is_inbound ? guests_ : clients_;
  for (RelayMessage message; read_message(&reader, &message);) {
    if (const auto found = known.find({link, message.channel}); found != known.end()) {
      const ConnectionPtr connection = found->second;
      is_inbound ? to_guest(connection, message) : to_client(connection, message);
    } else if (is_inbound && message.kind == RelayKind::kOpen) {
      open_guest(link, lane, message);
    } else if (!is_inbound && message.kind == RelayKind::kScript) {
      (void)load_script(server_, message.bytes, /*pinned=*/message.number != 0);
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
  const auto of_link = [link](const std::map<Channel, ConnectionPtr>& all) {
    return std::map(all.lower_bound({link, 0}), all.lower_bound({link + 1, 0}));
  };
  for (const auto& [channel, guest] : of_link(guests_)) to_guest(guest, {RelayKind::kClose});
  for (const auto& [channel, client] : of_link(clients_)) lose_guest(client, /*closes=*/false);
}

void RelayPort::forget(Connection& connection) {
  const uint64_t link = connection.session.relay().link();
  const uint64_t id = connection.session.client().id;
  if (clients_.erase({link, id}) != 0) add(link, lane_, {RelayKind::kClose, id});
  const Connection::Guest* const guest = connection.guest.get();
  if (guest == nullptr || guests_.erase({guest->link, guest->channel}) == 0) return;
  add(guest->link, guest->lane,
      {is_stopping_ ? RelayKind::kLost : RelayKind::kClose, guest->channel});
}

// --- at a member ---------------------------------------------------------------------------------

void RelayPort::pass_requests(const ConnectionPtr& connection) {
  Relay& relay = connection->session.relay();
  Relay::Output& output = relay.output();
  const Client& client = connection->session.client();
  if (const uint64_t left = std::exchange(output.left_link, 0); left != 0) {
    clients_.erase({left, client.id});
    add(left, lane_, {RelayKind::kClose, client.id});
  }
  if (!output.origin.empty()) {
    clients_.emplace(Channel(relay.link(), client.id), connection);
    connection->uncredited_bytes = 0;
    add(relay.link(), lane_, {RelayKind::kOpen, client.id, relay.hops(), output.origin});
    output.origin.clear();
  }
  if (!output.requests.empty()) {
    add(relay.link(), lane_, {RelayKind::kRequests, client.id, 0, output.requests});
    output.requests.clear();
    if (output.requests.capacity() > kKeptRequestBytes) output.requests.shrink_to_fit();
    if (++batched_clients_ == kClientsPerBatch) send();
  }
  if (relay.is_busy() && (connection->ended || client.close_after_reply)) {
    add(relay.link(), lane_, {RelayKind::kEnd, client.id});
  }
}

void RelayPort::to_client(const ConnectionPtr& connection, const RelayMessage& message) {
  Session& session = connection->session;
  Client& client = session.client();
  if (message.kind == RelayKind::kReplies) {
    const std::optional<std::string_view> replies = session.relay().take_replies(message.bytes);
    if (!replies) return events_.close(connection, "the new primary has refused its transaction");
    connection->uncredited_bytes += message.bytes.size();
    return sender_.push(connection, *replies);
  }
  if (message.kind != RelayKind::kIdle)
    return lose_guest(connection, message.kind != RelayKind::kLost);
  if (!session.relay().is_busy()) return;  // a worker may be using the client
  std::optional<Hold> hold;
  if (!message.bytes.empty()) {
    hold = apply_state(server_, message.bytes, /*is_from_primary=*/true, client);
    if (!hold) return events_.close(connection, "the primary has sent an ill-formed state");
    session.pipeline().parser().set_authenticated(client.authenticated);
  }
  client.shared.last_active_ms = server_.clock.monotonic_us() / 1000;
  session.relay().take_idle(message.number, hold);
  events_.changed(connection);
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

void RelayPort::on_flush(const ConnectionPtr& connection) {
  if (connection->guest) answer_member(*connection);
  const uint64_t link = connection->session.relay().link();
  if (link == 0) return;
  pass_requests(connection);
  if (connection->uncredited_bytes >= Relay::kWindowBytes / 4 &&
      connection->unsent() < Relay::kWindowBytes) {
    add(link, lane_,
        {RelayKind::kCredit, connection->session.client().id,
         std::exchange(connection->uncredited_bytes, 0)});
  }
}

// --- at the primary ------------------------------------------------------------------------------

void RelayPort::open_guest(uint64_t link, uint16_t lane, const RelayMessage& message) {
  auto client = std::make_shared<Client>();
  const bool is_full = server_.clients.size() >= server_.config.current()->clients.max_clients;
  if (is_full) add(link, lane, {RelayKind::kReplies, message.channel, 0, kTooManyClients});
  if (is_full || is_stopping_ || !apply_origin(server_, message.bytes, *client)) {
    return add(link, lane, {RelayKind::kClose, message.channel});
  }
  client->connected_ms = client->stranger_since_ms = server_.clock.monotonic_us() / 1000;
  client->shared.last_active_ms = client->connected_ms;
  const ConnectionPtr connection = events_.adopt(std::move(client));
  connection->guest =
      std::make_unique<Connection::Guest>(Connection::Guest{link, lane, message.channel});
  connection->session.relay().set_hops(message.number + 1);
  guests_.emplace(Channel(link, message.channel), connection);
}

void RelayPort::to_guest(const ConnectionPtr& connection, const RelayMessage& message) {
  Connection::Guest& guest = *connection->guest;
  if (message.kind == RelayKind::kRequests) {
    guest.received_bytes += message.bytes.size();
    connection->session.client().shared.total_in += message.bytes.size();
    connection->session.pipeline().append(message.bytes);
  } else if (message.kind == RelayKind::kCredit) {
    guest.unread_bytes -= std::min(guest.unread_bytes, message.number);
  } else if (message.kind == RelayKind::kEnd) {
    connection->ended = true;
  } else {
    guests_.erase({guest.link, guest.channel});
    return events_.close(connection, kClientClosed);
  }
  events_.changed(connection);
}

void RelayPort::answer_member(Connection& connection) {
  Connection::Guest& guest = *connection.guest;
  Session& session = connection.session;
  Client& client = session.client();
  if (const size_t bytes = connection.unsent(); bytes != 0) {
    if (guest.unread_bytes >= Relay::kWindowBytes) return;
    add(guest.link, guest.lane,
        {RelayKind::kReplies, guest.channel, 0,
         std::string_view(session.output()).substr(connection.sent, bytes)});
    connection.sent += bytes;
    guest.unread_bytes += bytes;
    client.shared.total_out += bytes;
  }
  // A guest that closes has dropped the rest of its requests.
  const bool is_idle = session.wait() == Session::Wait::kNone && !session.has_more() &&
                       !session.relay().is_busy() && connection.pushed.empty() &&
                       !client.close_after_reply;
  if (!is_idle || std::exchange(guest.answered_bytes, guest.received_bytes) == guest.received_bytes)
    return;
  std::string state = encode_state(client, std::max(hold_of(client), session.relay().hold()));
  add(guest.link, guest.lane,
      {RelayKind::kIdle, guest.channel, guest.answered_bytes,
       state == guest.state ? std::string_view() : state});
  guest.state = std::move(state);
}

void RelayPort::share_scripts() {
  const std::set<StreamId> links = server_.cluster->relay_links()->guests();
  std::erase_if(shared_scripts_, [&](const auto& entry) { return !links.contains(entry.first); });
  if (!server_.cluster->gate().routing()->leads_set()) return;
  for (const StreamId link : links) {
    uint64_t& serial = shared_scripts_[link];
    for (const ScriptCache::Added& added : server_.scripting->cache.added_after(serial)) {
      add(link, 0, {RelayKind::kScript, 0, added.pinned ? 1U : 0U, added.script->code});
      serial = std::max(serial, added.serial);
    }
  }
}

}  // namespace syntropy

#include "server/protocol/client/node_connection.h"

#include <array>

namespace syntropy {
namespace {

constexpr size_t kReadBytes = size_t{64} << 10;

Result<TlsContext> load_client_tls(const TlsOptions& tls) {
  if (!tls.enabled) return TlsContext();
  TlsSettings settings;
  settings.identity = {tls.cert, tls.key, {}};
  settings.ca_cert_file = tls.ca_cert;
  settings.trusts_system = tls.ca_cert.empty();
  settings.check = tls.insecure ? PeerCheck::kNo : PeerCheck::kYes;
  return TlsContext::load(settings, TlsContext::Side::kClient);
}

}  // namespace

std::string NodeAddress::text() const {
  return socket.empty() ? host + ":" + std::to_string(port) : socket;
}

Result<ClientSocket> connect_to_node(const NodeAddress& address) {
  const auto failed = [&address](const Status& why, StatusCode code = StatusCode::kUnavailable) {
    return Status(code, "no node answers at " + address.text() + ": " + std::string(why.message()));
  };
  const int timeout_ms = static_cast<int>(address.timeout_s * 1000);
  const ClientSocket::WaitLimit limit = wait_limit_ms(timeout_ms);
  Result<ClientSocket> socket = address.socket.empty()
                                    ? ClientSocket::connect(address.host, address.port,
                                                            ClientSocket::Family::kIpv4IfAny, limit)
                                    : ClientSocket::connect(address.socket, limit);
  if (!socket.ok()) return failed(socket.status());
  const Result<TlsContext> tls = load_client_tls(address.tls);
  if (!tls.ok()) return failed(tls.status(), tls.status().code());
  socket->use_tls(*tls, address.host);
  const Status secured = socket->handshake(wait_limit_ms(timeout_ms));
  if (!secured.ok()) return failed(secured);
  return socket;
}

Result<NodeConnection> NodeConnection::open(const NodeAddress& address) {
  Result<ClientSocket> socket = connect_to_node(address);
  if (!socket.ok()) return socket.status();
  NodeConnection connection(std::move(*socket), address.text(),
                            static_cast<int>(address.timeout_s * 1000));
  if (address.password.empty()) return connection;
  RespCommand auth = {"AUTH"};
  if (!address.user.empty()) auth.push_back(address.user);
  auth.push_back(address.password);
  const Result<RespReply> answer = connection.ask(auth);
  if (!answer.ok()) return answer.status();
  return connection;
}

Result<RespReply> NodeConnection::ask(const RespCommand& command) {
  Result<std::vector<RespReply>> replies = pipeline({command});
  if (!replies.ok()) return replies.status();
  RespReply& reply = replies->front();
  if (!reply.is_error()) return std::move(reply);
  return Status::invalid_argument("the node at " + address_ + " answers " + command[0] +
                                  " with: " + reply.text);
}

Result<std::vector<std::string>> NodeConnection::call(const RespCommand& command) {
  const Result<RespReply> reply = ask(command);
  if (!reply.ok()) return reply.status();
  return reply->flattened();
}

Result<std::string> NodeConnection::call_text(const RespCommand& command) {
  Result<std::vector<std::string>> texts = call(command);
  if (!texts.ok()) return texts.status();
  if (texts->size() == 1) return std::move(texts->front());
  return Status::invalid_argument("the node at " + address_ + " answers " + command[0] +
                                  " in an unexpected format");
}

Result<std::vector<RespReply>> NodeConnection::pipeline(const std::vector<RespCommand>& commands) {
  std::vector<RespReply> replies;
  if (commands.empty()) return replies;
  replies.reserve(commands.size());
  for (const RespCommand& command : commands) queue(command);
  Status status = flush();
  while (status.ok() && replies.size() < commands.size()) {
    Result<RespReply> reply = receive();
    status = reply.status();
    if (reply.ok()) replies.push_back(std::move(*reply));
  }
  if (status.ok()) return replies;
  return Status::unavailable("the node at " + address_ + " does not answer " + commands[0][0] +
                             ": " + std::string(status.message()));
}

Status NodeConnection::flush() {
  const std::string output = std::exchange(output_, {});
  bytes_ += output.size();
  ++round_trips_;
  for (std::string_view unsent = output;;) {
    const Result<size_t> written = socket_.stream().write_some(unsent);
    if (!written.ok()) return written.status();
    unsent.remove_prefix(*written);
    if (unsent.empty()) return {};
    if (!socket_.stream().wait(timeout_ms_, /*or_input=*/true))
      return Status::unavailable("timed out");
    if (const Result<bool> came = read_some(); !came.ok()) return came.status();
  }
}

Result<RespReply> NodeConnection::receive() {
  while (true) {
    Result<std::optional<RespReply>> next = reader_.next();
    if (!next.ok()) return next.status();
    if (std::optional<RespReply>& reply = *next; reply) return std::move(*reply);
    const Result<bool> came = read_some();
    if (!came.ok()) return came.status();
    if (!*came && !socket_.stream().wait(timeout_ms_)) return Status::unavailable("timed out");
  }
}

Result<bool> NodeConnection::read_some() {
  std::array<char, kReadBytes> buffer;
  const Result<size_t> got = socket_.stream().read_some(buffer);
  if (!got.ok()) return got.status();
  bytes_ += *got;
  reader_.feed({buffer.data(), *got});
  return *got != 0;
}

}  // namespace syntropy

// NodeConnection: the blocking RESP client. It sends commands to a server and reads their replies.
// While it sends it also reads, so a long pipeline never waits for a server that waits for us.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/protocol/client/client_socket.h"
#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/request_writer.h"
#include "storage/base/status.h"

namespace syntropy {

/// How to speak TLS. Files are PEM.
struct TlsOptions {
  bool enabled = false;
  bool insecure = false;  // don't check whose certificate it is
  std::string ca_cert;    // whom to trust; empty: those whom the system trusts
  std::string cert;       // our own certificate; empty: none is shown
  std::string key;        // of `cert`
};

struct NodeAddress {
  std::string host = "127.0.0.1";
  uint16_t port = 7379;
  std::string socket;  // path of a Unix socket; empty: host and port
  std::string user;    // empty: the default one
  std::string password;
  double timeout_s = 5;  // to connect, and to wait for anything to come
  TlsOptions tls;

  /// "127.0.0.1:7379", or the path of the socket.
  std::string text() const;
};

/// Connects, with TLS if the address says so. Errors as NodeConnection::open().
Result<ClientSocket> connect_to_node(const NodeAddress& address);

class NodeConnection {
 public:
  /// Connects and authenticates. kUnavailable: nobody answers there; kInvalidArgument: the node
  /// refuses the password. The message names the address.
  static Result<NodeConnection> open(const NodeAddress& address);
  /// On a socket that is connected. `address` is for messages.
  NodeConnection(ClientSocket socket, std::string address, int timeout_ms)
      : socket_(std::move(socket)), address_(std::move(address)), timeout_ms_(timeout_ms) {}

  /// Sends a command and returns its reply. kUnavailable when the connection broke or nothing came
  /// in time, kInvalidArgument with the text of an error reply.
  Result<RespReply> ask(const RespCommand& command);
  /// As ask(), with the reply flattened.
  Result<std::vector<std::string>> call(const RespCommand& command);
  /// As call(), for commands that answer one text.
  Result<std::string> call_text(const RespCommand& command);
  /// Sends all commands at once; their replies, in order, error replies among them. kUnavailable
  /// when the connection broke or nothing came in time; then the connection is of no more use.
  Result<std::vector<RespReply>> pipeline(const std::vector<RespCommand>& commands);

  /// The parts of pipeline(), for a caller that needs the replies before a failure. flush() sends
  /// all that was queued, and receive() returns the next reply. Their errors give only the reason.
  void queue(const RespCommand& command) { append_request(&output_, command); }
  Status flush();
  Result<RespReply> receive();

  /// From here on, how long to wait for anything to come.
  void set_timeout_s(double timeout_s) { timeout_ms_ = static_cast<int>(timeout_s * 1000); }

  /// Sent and received since the connection was opened, without what TLS adds.
  uint64_t bytes() const { return bytes_; }
  /// Calls and pipelines since then.
  uint64_t round_trips() const { return round_trips_; }

 private:
  /// Feeds the reader with what has arrived. False: nothing has.
  Result<bool> read_some();

  ClientSocket socket_;
  std::string address_;
  int timeout_ms_;
  std::string output_;  // queued and not sent
  ReplyReader reader_;
  uint64_t bytes_ = 0;
  uint64_t round_trips_ = 0;
};

}  // namespace syntropy

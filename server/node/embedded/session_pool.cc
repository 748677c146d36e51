#include "server/node/embedded/session_pool.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <initializer_list>
#include <stop_token>
#include <tuple>

#include "server/commands/table.h"
#include "server/node/embedded/fork_guard.h"
#include "server/protocol/client/node_connection.h"
#include "server/system/stop_token.h"
#include "storage/base/text.h"
#include "storage/base/threads/child_processes.h"

namespace syntropy {
namespace {

constexpr int kWaitForEver = -1;

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [word](auto name) { return equals_ignoring_case(word, name); });
}

// By the name that the command has without 'rename-command'.
bool is_named(const CommandWords& command, std::initializer_list<std::string_view> names) {
  const CommandSpec* const spec = command.empty() ? nullptr : find_command(command[0]);
  return spec != nullptr && is_one_of(full_name(*spec), names);
}

Status check_has_one_reply(const CommandWords& command) {
  if (command.empty()) return Status::invalid_argument("the command is empty");
  const bool changes_replies = is_named(command, {"client"}) && command.size() > 1 &&
                               is_one_of(command[1], {"reply", "tracking"});
  if (!changes_replies && !is_named(command, {"backup", "hello", "monitor", "psubscribe", "psync",
                                              "punsubscribe", "replconf", "ssubscribe", "subscribe",
                                              "sunsubscribe", "sync", "unsubscribe"})) {
    return {};
  }
  return Status::invalid_argument(command[0] +
                                  " changes how replies come, so it needs a Redis client");
}

Status check_is_stateless(const CommandWords& command) {
  if (!is_named(command, {"asking", "auth", "client", "multi", "quit", "readonly", "readwrite",
                          "reconcile", "reset", "select", "watch"})) {
    return {};
  }
  return Status::invalid_argument(command[0] + " is about a connection: use Node::session()");
}

StatusCode code_of_error(std::string_view text) {
  const std::string_view prefix = text.substr(0, text.find(' '));
  if (prefix == "OOM") return StatusCode::kNoSpace;
  if (is_one_of(prefix, {"misconf", "ioerr"})) return StatusCode::kIoError;
  if (is_one_of(prefix, {"nogroup", "noscript"})) return StatusCode::kNotFound;
  const bool may_pass =
      is_one_of(prefix, {"ask", "busy", "clusterdown", "loading", "masterdown", "moved",
                         "noreplicas", "readonly", "tryagain", "unblocked"});
  return may_pass ? StatusCode::kUnavailable : StatusCode::kInvalidArgument;
}

// NOLINTNEXTLINE(misc-no-recursion): the reader limits the depth
CommandReply public_reply(RespReply reply) {
  using Type = CommandReply::Type;
  switch (reply.type) {
    case RespReply::Type::kNil:
      return {};
    case RespReply::Type::kText:
      return {.type = Type::kText, .text = std::move(reply.text)};
    case RespReply::Type::kError:
      return {.type = Type::kError, .text = std::move(reply.text)};
    case RespReply::Type::kInteger:
      return {Type::kInteger, reply.integer};
    case RespReply::Type::kArray:
      break;
  }
  CommandReply array{Type::kArray};
  array.elements.reserve(reply.elements.size());
  for (RespReply& element : reply.elements)
    array.elements.push_back(public_reply(std::move(element)));
  return array;
}

// Ends the wait for a reply. It first lets the node close its end: until then, a BLPOP could still
// take an element that the program pushes next, and nobody would get that element.
void hang_up(int socket) {
  constexpr int kCloseTimeoutMs = 500;
  ::shutdown(socket, SHUT_WR);
  pollfd closing{socket, POLLRDHUP, 0};
  (void)::poll(&closing, 1, kCloseTimeoutMs);
  ::shutdown(socket, SHUT_RDWR);
}

}  // namespace

NodeSession::NodeSession(int socket)
    : connection_(std::make_unique<NodeConnection>(ClientSocket(socket), "", kWaitForEver)),
      socket_(socket) {}
NodeSession::NodeSession(NodeSession&& other) noexcept = default;

NodeSession& NodeSession::operator=(NodeSession&& other) noexcept {
  NodeSession taken(std::move(other));
  std::swap(connection_, taken.connection_);
  std::swap(socket_, taken.socket_);
  return *this;
}

NodeSession::~NodeSession() {
  // The child may have closed all descriptors, and may use the socket's number for a file of its own.
  if (is_forked_child()) std::ignore = connection_.release();
}

Result<CommandReply> NodeSession::execute(const CommandWords& command) {
  return pipeline({command});
}

Result<CommandReply> NodeSession::transact(const std::vector<CommandWords>& commands) {
  for (const CommandWords& command : commands) {
    Status fits = check_has_one_reply(command);
    if (is_named(command, {"discard", "exec", "multi", "quit", "reset", "watch"}))
      fits = Status::invalid_argument(command[0] + " can't be a part of a transaction");
    if (!fits.ok()) return fits;
  }
  // Alone: after a refused MULTI, the commands would run one by one.
  if (Result<CommandReply> begun = execute({"MULTI"}); !begun.ok()) return begun;
  std::vector<CommandWords> rest = commands;
  rest.push_back({"EXEC"});
  return pipeline(rest);
}

// Returns the first error, or else the last reply.
Result<CommandReply> NodeSession::pipeline(const std::vector<CommandWords>& commands) {
  if (is_forked_child()) return forked_child_error();
  if (!connection_) return Status::unavailable("the session has ended");
  if (Status fits = check_has_one_reply(commands.front()); !fits.ok()) return fits;
  Result<std::vector<RespReply>> replies = [&] {
    const std::stop_callback on_stop(call_stop_token(), [this] { hang_up(socket_); });
    return connection_->pipeline(commands);
  }();
  // The reply may have come all the same, but the socket is of no more use.
  const bool was_interrupted = call_stop_token().stop_requested();
  if (was_interrupted || !replies.ok()) connection_.reset();
  if (!replies.ok()) {
    if (was_interrupted) return interrupted_error();
    return Status::unavailable(
        "the session has ended, because the node was closed or its primary has changed; the "
        "command "
        "may or may not have run");
  }
  for (const RespReply& reply : *replies) {
    if (reply.is_error()) return Status(code_of_error(reply.text), reply.text);
  }
  return public_reply(std::move(replies->back()));
}

Result<NodeSession> SessionPool::open(bool readonly) {
  const Result<int> socket = open_socket(readonly, /*is_listed=*/false);
  if (!socket.ok()) return socket.status();
  return NodeSession(*socket);
}

Result<int> SessionPool::open_socket(bool readonly, bool is_listed) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return Status::unavailable(std::string("cannot open a session: ") + std::strerror(errno));
  for (const int end : ends) keep_from_children(end);
  serve_(Descriptor(ends[1]), readonly, is_listed);
  return ends[0];
}

Result<int> SessionPool::connect() {
  Result<int> socket = open_socket(/*readonly=*/false, /*is_listed=*/true);
  if (socket.ok()) ::fcntl(*socket, F_SETFL, 0);
  return socket;
}

Result<CommandReply> SessionPool::execute(const CommandWords& command) {
  if (Status fits = check_is_stateless(command); !fits.ok()) return fits;
  return borrow([&](NodeSession& session) { return session.execute(command); });
}

Result<CommandReply> SessionPool::transact(const std::vector<CommandWords>& commands) {
  for (const CommandWords& command : commands) {
    if (Status fits = check_is_stateless(command); !fits.ok()) return fits;
  }
  return borrow([&](NodeSession& session) { return session.transact(commands); });
}

Result<CommandReply> SessionPool::borrow(
    const std::function<Result<CommandReply>(NodeSession&)>& use) {
  std::unique_lock lock(mutex_);
  Result<NodeSession> session = idle_.empty() ? open(reads_own_copy_) : std::move(idle_.back());
  if (!session.ok()) return session.status();
  if (!idle_.empty()) idle_.pop_back();
  lock.unlock();
  Result<CommandReply> reply = use(*session);
  lock.lock();
  if (session->connection_) idle_.push_back(std::move(*session));
  return reply;
}

}  // namespace syntropy

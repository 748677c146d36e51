#include "tests/simulation/relay/sim_connection.h"

#include <sys/socket.h>

#include <array>
#include <cassert>
#include <cerrno>
#include <cstdlib>

namespace syntropy::testing {
namespace {

bool says_nothing_was_executed(const RespReply& error) {
  return error.text.find("nothing was executed") != std::string::npos ||
         error.is_error("EXECABORT") || error.is_error("OOM");
}

// Any other error, such as READONLY or REDIRECT, would show the application that this is no single server.
bool is_expected_error(const RespReply& error) {
  return says_nothing_was_executed(error) || error.is_error("NOREPLICAS") ||
         error.is_error("CLUSTERDOWN") || error.is_error("MISCONF") ||
         error.is_error("ERR reading from disk failed");
}

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += " " + word;
  return text;
}

std::string describe(const RespReply& reply) {
  if (reply.is_nil()) return " nil";
  if (reply.is_integer()) return " " + std::to_string(reply.integer);
  if (!reply.is_array()) return " " + reply.text;
  std::string text = " [";
  for (const RespReply& element : reply.elements) text += describe(element);
  return text + " ]";
}

}  // namespace

SimConnection::SimConnection(World& world, SimServer& server, RelayHistory& history, uint64_t id)
    : world_(world), server_(server), history_(history), id_(id), socket_(server.connect()) {}

// Each request would bury the rest of a trace.
void SimConnection::trace(const std::string& what) const {
  if (!world_.options().trace_key.starts_with("relay")) return;
  world_.trace("connection " + std::to_string(id_) + " to " + server_.node().name() + " " + what);
}

void SimConnection::add(RelayRequest::Kind kind, uint64_t round, Random& random) {
  const RelayRequest request = history_.send(kind, round, id_);
  const std::string number = std::to_string(request.number);
  switch (kind) {
    case RelayRequest::Kind::kAppend:
      return add_command({"RPUSH", request.journal_key(), number},
                         {Reply::kLength, request.number});
    case RelayRequest::Kind::kTransaction:
      add_command({"MULTI"}, {Reply::kOk});
      add_command({"RPUSH", request.journal_key(), number}, {Reply::kQueued});
      add_command({"RPUSH", request.copy_key(), number}, {Reply::kQueued});
      return add_command({"EXEC"}, {Reply::kExec, request.number});
    case RelayRequest::Kind::kLength:
      return add_command({"LLEN", request.journal_key()}, {Reply::kLength, request.number});
    case RelayRequest::Kind::kOffer:
      return add_command({"RPUSH", request.jobs_key(), number}, {Reply::kLength, request.number});
    case RelayRequest::Kind::kTake: {
      RespCommand move = {"LMOVE", request.jobs_key(), request.taken_key(), "LEFT", "RIGHT"};
      if (random.one_in(2)) {
        move.front() = "BLMOVE";
        move.push_back(std::to_string(1 + random.below(kMaxBlockMs)) + "e-3");
      }
      return add_command(move, {Reply::kJob, request.number});
    }
  }
}

void SimConnection::watch(uint64_t round) {
  const RelayRequest read = history_.send(RelayRequest::Kind::kLength, round, id_);
  add_command({"WATCH", read.journal_key()}, {Reply::kOk});
  add_command({"LLEN", read.journal_key()}, {Reply::kWatchedLength, read.number});
}

void SimConnection::add_command(const RespCommand& command, Awaited awaited) {
  assert(is_writable());
  trace("asks" + joined(command));
  append_request(&unsent_.emplace_back("", awaited).first, command);
}

void SimConnection::flush(size_t commands) {
  if (awaited_.empty()) progress_at_ = world_.now();
  std::string bytes;
  for (; commands != 0 && !unsent_.empty(); --commands, unsent_.pop_front()) {
    bytes += unsent_.front().first;
    awaited_.push_back(unsent_.front().second);
  }
  if (bytes.empty()) return;
  const ssize_t sent = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  // The socket takes all of so few bytes, unless the member has closed its end.
  assert(sent == static_cast<ssize_t>(bytes.size()) || errno == EPIPE);
  if (sent < 0) return receive();
  server_.wake();
}

void SimConnection::finish() {
  flush();
  if (is_closed()) return;
  trace("sends no more");
  is_finishing_ = true;
  ::shutdown(socket_.get(), SHUT_WR);
  server_.wake();
}

void SimConnection::close() {
  if (is_closed()) return;
  trace("is closed with " + std::to_string(awaited_.size()) + " commands open");
  socket_.close();
  unsent_.clear();
  awaited_.clear();
  server_.wake();
}

void SimConnection::receive() {
  std::array<char, 4096> buffer;  // NOLINT(cppcoreguidelines-pro-type-member-init): recv() fills it
  while (!is_closed()) {
    const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (got < 0 && errno == EAGAIN) return;
    if (got <= 0) return close();
    reader_.feed({buffer.data(), static_cast<size_t>(got)});
    Result<std::optional<RespReply>> reply = reader_.next();
    for (; reply.ok() && *reply; reply = reader_.next()) take(**reply);
    if (!reply.ok()) return world_.fail(server_.node().name() + " has sent an ill-formed reply");
  }
}

void SimConnection::take(const RespReply& reply) {
  using Outcome = RelayRequest::Outcome;
  trace("gets" + describe(reply));
  const auto fail = [&](const std::string& why) {
    world_.fail("connection " + std::to_string(id_) + " to " + server_.node().name() +
                " got a reply that " + why + ":" + describe(reply));
  };
  if (awaited_.empty()) return fail("it hasn't asked for");
  const Awaited awaited = awaited_.front();
  awaited_.pop_front();
  progress_at_ = world_.now();
  const std::optional<uint64_t> result = result_of(awaited.reply, reply);
  const bool watched_key_changed = awaited.reply == Reply::kExec && reply.is_nil();
  if (!result && !watched_key_changed && !(reply.is_error() && is_expected_error(reply)))
    return fail("doesn't fit its command");
  check_watch(awaited.reply, result);
  if (awaited.reply == Reply::kWatchedLength) watch_ = awaited.request;
  const uint64_t watch = awaited.reply == Reply::kExec ? std::exchange(watch_, 0) : 0;
  if (awaited.request == 0) return;
  if (watched_key_changed) {
    if (watch == 0) return fail("reports a conflict without a WATCH");
    history_.end_in_conflict(awaited.request, watch);
  } else if (reply.is_error() && says_nothing_was_executed(reply)) {
    history_.end(awaited.request, Outcome::kRefused);
  } else if (result) {
    history_.end(awaited.request, Outcome::kAnswered, *result);
    if (answered_) answered_();
  }
  if (answered_) close();
}

void SimConnection::check_watch(Reply expected, std::optional<uint64_t> result) {
  const bool follows_ok = std::exchange(was_last_reply_ok_, expected == Reply::kOk && result);
  if (expected == Reply::kWatchedLength && follows_ok) watched_length_ = result;
  if (expected != Reply::kExec) return;
  const std::optional<uint64_t> watched = std::exchange(watched_length_, std::nullopt);
  if (!watched || !result || *result == *watched + 1) return;
  world_.fail("a transaction through " + server_.node().name() +
              " has run though its watched key had changed");
}

std::optional<uint64_t> SimConnection::result_of(Reply expected, const RespReply& reply) {
  switch (expected) {
    case Reply::kOk:
    case Reply::kQueued:
      if (reply.is_text() && reply.text == (expected == Reply::kOk ? "OK" : "QUEUED")) return 0;
      break;
    case Reply::kLength:
    case Reply::kWatchedLength:
      if (reply.is_integer()) return static_cast<uint64_t>(reply.integer);
      break;
    case Reply::kJob:
      if (reply.is_nil()) return 0;
      if (const uint64_t job = std::strtoull(reply.text.c_str(), nullptr, 10); job != 0) return job;
      break;
    case Reply::kExec:
      if (reply.elements.size() == 2) return result_of(Reply::kLength, reply.elements.front());
      break;
  }
  return std::nullopt;
}

}  // namespace syntropy::testing

#include "server/machine/node_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "server/config/rewrite.h"
#include "server/system/descriptor.h"

namespace syntropy {
namespace {

constexpr int kAnswerTimeoutMs = 2000;
// It stays this program when a package has replaced the file.
constexpr char kOwnProgram[] = "/proc/self/exe";

Status spawn_error(const char* what, int error) {
  return Status::io_error(fmt::format("{}: {}", what, std::strerror(error)));
}

Result<std::array<Descriptor, 2>> socket_pair() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return spawn_error("socketpair", errno);
  return std::array<Descriptor, 2>{Descriptor(ends[0]), Descriptor(ends[1])};
}

Result<pid_t> spawn_node(const Descriptor& input, const Descriptor& link) {
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawnattr_init(&attributes);
  ::posix_spawn_file_actions_adddup2(&actions, input.get(), STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, link.get(), kFrontDescriptor);
  // In a group of its own, a terminal's Ctrl-C reaches only the front, which then stops its nodes.
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
  std::string name = "syntropyd";
  std::string from_input = "-";
  const std::array<char*, 3> arguments = {name.data(), from_input.data(), nullptr};
  pid_t pid = 0;
  const int error =
      ::posix_spawn(&pid, kOwnProgram, &actions, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return spawn_error(kOwnProgram, error);
  return pid;
}

}  // namespace

Result<std::shared_ptr<NodeProcess>> NodeProcess::start(const Config& config) {
  const Result<std::string> options = rewritten_config_text("", "the options of a node", config);
  if (!options.ok()) return options.status();
  Result<std::array<Descriptor, 2>> input = socket_pair();
  if (!input.ok()) return input.status();
  Result<std::array<Descriptor, 2>> link = socket_pair();
  if (!link.ok()) return link.status();
  const Result<pid_t> pid = spawn_node((*input)[1], (*link)[1]);
  if (!pid.ok()) return pid.status();
  (*input)[1].close();
  // A write fails only if the node has ended, which reap() tells.
  for (std::string_view rest = *options; !rest.empty();) {
    const ssize_t written = ::send((*input)[0].get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (written < 0 && errno != EINTR) break;
    rest.remove_prefix(written < 0 ? 0 : static_cast<size_t>(written));
  }
  (void)::fcntl((*link)[0].get(), F_SETFL, O_NONBLOCK);
  return std::make_shared<NodeProcess>(
      *pid, NodeConnection(ClientSocket((*link)[0].release()), "the node", kAnswerTimeoutMs));
}

void NodeProcess::signal(int number) const { (void)::kill(pid_, number); }

std::optional<NodeProcess::End> NodeProcess::reap() const {
  int status = 0;
  if (::waitpid(pid_, &status, WNOHANG) == 0) return std::nullopt;
  return WIFSIGNALED(status) ? End{.signal = WTERMSIG(status)} : End{.code = WEXITSTATUS(status)};
}

std::string NodeProcess::End::text() const {
  return signal != 0 ? fmt::format("by signal {}", signal) : fmt::format("with exit code {}", code);
}

Result<std::string> NodeProcess::ask(const RespCommand& request) {
  const std::lock_guard lock(mutex_);
  const Status silent = Status::unavailable("the node does not answer");
  if (owes_answer_ && !link_.receive().ok()) return silent;
  owes_answer_ = true;
  link_.queue(request);
  const Result<RespReply> reply = link_.flush().ok() ? link_.receive() : silent;
  if (!reply.ok()) return silent;
  owes_answer_ = false;
  if (reply->is_nil()) return Status::unavailable("the node is starting or stopping");
  if (reply->is_error()) return Status::invalid_argument(reply->text);
  return reply->text;
}

}  // namespace syntropy

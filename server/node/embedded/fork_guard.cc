#include "server/node/embedded/fork_guard.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cassert>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "storage/base/threads/child_processes.h"
#include "storage/engine/rocks/background_threads.h"

namespace syntropy {
namespace {

constexpr std::chrono::milliseconds kIdleThreadsTimeout{2000};

using FileIdentity = std::pair<dev_t, ino_t>;

struct ForkState {
  std::mutex mutex;  // guards all below, and is held across a fork
  size_t open_nodes = 0;
  /// An entry outlives its descriptor. The identity tells whether the program has reused the number.
  std::map<int, FileIdentity> kept_descriptors;
  BackgroundThreadsPause pause;
  bool is_child_usable = false;  // of the fork that is under way
  bool guards_exit = false;
};

std::atomic<bool> is_forked{false};

// A node may still open a socket while the process ends, so this is never destroyed.
ForkState& fork_state() {
  static ForkState& state = *new ForkState();
  return state;
}

std::optional<FileIdentity> file_identity(int descriptor) {
  struct stat facts {};
  if (::fstat(descriptor, &facts) != 0) return std::nullopt;
  return FileIdentity(facts.st_dev, facts.st_ino);
}

void note_kept_descriptor(int descriptor) {
  const std::optional<FileIdentity> identity = file_identity(descriptor);
  const std::lock_guard lock(fork_state().mutex);
  if (identity) fork_state().kept_descriptors[descriptor] = *identity;
}

// The numbers stay taken, because the child may still use or close a socket of Node::connect(). A
// write to a socket that was never connected fails without SIGPIPE.
void disconnect_kept_descriptors(const ForkState& state) {
  const int unconnected = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  for (const auto& [descriptor, identity] : state.kept_descriptors) {
    if (file_identity(descriptor) != identity) continue;
    if (::dup3(unconnected, descriptor, O_CLOEXEC) < 0) ::close(descriptor);
  }
  if (unconnected >= 0) ::close(unconnected);
}

void end_forked_child(int exit_code, void* /*argument*/) {
  if (!is_forked_child()) return;
  std::cout.flush();
  std::clog.flush();
  (void)std::fflush(nullptr);
  ::_exit(exit_code);
}

void register_exit_guard(ForkState& state) {
  if (!state.guards_exit) state.guards_exit = ::on_exit(&end_forked_child, nullptr) == 0;
}

void before_fork() {
  ForkState& state = fork_state();
  state.mutex.lock();
  state.is_child_usable =
      !is_forked_child() && state.open_nodes == 0 && state.pause.begin(kIdleThreadsTimeout);
}

void after_fork_in_parent() {
  fork_state().pause.end();
  fork_state().mutex.unlock();
}

void after_fork_in_child() {
  ForkState& state = fork_state();
  state.pause = {};
  if (!state.is_child_usable) {
    is_forked = true;
    disconnect_kept_descriptors(state);
    // Another thread of the parent may have been in the midst of the first open().
    register_exit_guard(state);
  }
  state.mutex.unlock();
}

}  // namespace

bool is_forked_child() { return is_forked.load(std::memory_order_relaxed); }

Status forked_child_error() {
  return Status::unavailable(
      "this process was forked while a node was open, so it can't use any node. Fork before you "
      "open the node, or give the node a 'port' or a 'unixsocket' and connect as a Redis client");
}

ForkGuard::ForkGuard() {
  assert(!is_forked_child());
  ForkState& state = fork_state();
  static std::once_flag once;
  std::call_once(once, [] {
    note_descriptor_for_fork = &note_kept_descriptor;
    if (::pthread_atfork(&before_fork, &after_fork_in_parent, &after_fork_in_child) != 0)
      throw std::bad_alloc();
  });
  const std::lock_guard lock(state.mutex);
  ++state.open_nodes;
}

ForkGuard::~ForkGuard() {
  const std::lock_guard lock(fork_state().mutex);
  assert(fork_state().open_nodes > 0);
  --fork_state().open_nodes;
}

void ForkGuard::guard_exit() {
  const std::lock_guard lock(fork_state().mutex);
  register_exit_guard(fork_state());
}

}  // namespace syntropy

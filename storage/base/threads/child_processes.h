// Keeps the node's sockets and lock files out of the child processes of a program that embeds the node.
//
// A child's copy of a descriptor keeps a port taken, a connection open or a flock() held, also after
// the node has closed its own or has died.
//
// Thread safety: any thread.
#pragma once

#include <fcntl.h>

#include <atomic>

namespace syntropy {

/// Takes note of a descriptor for the next fork(). Null unless a program embeds a node
/// (server/node/embedded/fork_guard.h).
inline std::atomic<void (*)(int descriptor)> note_descriptor_for_fork{nullptr};

/// Call it for each new socket, and for each file that gets a flock(). No child process inherits the
/// descriptor then, by exec() or by fork(). Closing the descriptor needs no further call.
inline void keep_from_children(int descriptor) {
  (void)::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  if (const auto note = note_descriptor_for_fork.load(std::memory_order_acquire)) note(descriptor);
}

}  // namespace syntropy

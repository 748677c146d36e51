// The stop token of a thread of a program that embeds the node. With it, another thread ends a wait for
// other nodes or for a reply (server/node/embedded/running_calls.h). The server's own threads have none.
//
// Thread safety: each thread has its own.
#pragma once

#include <chrono>
#include <future>
#include <stop_token>

#include "storage/base/status.h"

namespace syntropy {

/// Of the call that this thread is in. Outside such a call, it never asks for a stop.
inline std::stop_token& call_stop_token() {
  thread_local std::stop_token token;
  return token;
}

/// The error of a call whose wait was ended.
inline Status interrupted_error() {
  return Status::unavailable(
      "the call was interrupted, or the node was closed; a write may or may not have happened");
}

/// Waits for `result`. False: call_stop_token() has asked for a stop first.
template <class T>
bool await_unless_stopped(const std::future<T>& result) {
  constexpr std::chrono::milliseconds kPollInterval{50};
  if (!call_stop_token().stop_possible()) result.wait();
  while (result.wait_for(kPollInterval) != std::future_status::ready) {
    if (call_stop_token().stop_requested()) return false;
  }
  return true;
}

}  // namespace syntropy

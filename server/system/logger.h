// The logger of a node. It is spdlog's default logger, unless a program embeds the node: that program's own
// lines must keep going where they do (server/node/embedded/log_listener.h).
//
// Thread safety: any thread.
#pragma once

#include <spdlog/spdlog.h>

#include <atomic>

namespace syntropy {

/// Null: none. The logger that it returns lives until the process ends.
inline std::atomic<spdlog::logger& (*)()> choose_logger{nullptr};

inline spdlog::logger& logger() {
  const auto choose = choose_logger.load(std::memory_order_acquire);
  return choose != nullptr ? choose() : *spdlog::default_logger_raw();
}

}  // namespace syntropy

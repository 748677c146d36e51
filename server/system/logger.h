// The logger of a node. It is spdlog's default logger, unless a program embeds the node: that program's own
// lines must keep going where they do (server/node/embedded/log_listener.h).
//
// A message may hold users' text: a key, a name, a script's words. So every message passes
// printable_line(), and no caller has to think of that.
//
// Thread safety: any thread.
#pragma once

#include <spdlog/spdlog.h>

#include <atomic>
#include <utility>

#include "server/system/printable.h"

namespace syntropy {

/// Null: none. The logger that it returns lives until the process ends.
inline std::atomic<spdlog::logger& (*)()> choose_logger{nullptr};

/// Its functions take a format and its arguments, as those of spdlog do.
class Logger {
 public:
  explicit Logger(spdlog::logger& target) : target_(target) {}

  template <class... Args>
  void log(spdlog::level::level_enum level, fmt::format_string<Args...> format,
           Args&&... args) const {
    if (!target_.should_log(level)) return;
    target_.log(level, printable_line(fmt::format(format, std::forward<Args>(args)...)));
  }
  template <class... Args>
  void debug(fmt::format_string<Args...> format, Args&&... args) const {
    log(spdlog::level::debug, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void info(fmt::format_string<Args...> format, Args&&... args) const {
    log(spdlog::level::info, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void warn(fmt::format_string<Args...> format, Args&&... args) const {
    log(spdlog::level::warn, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void error(fmt::format_string<Args...> format, Args&&... args) const {
    log(spdlog::level::err, format, std::forward<Args>(args)...);
  }

 private:
  spdlog::logger& target_;
};

inline Logger logger() {
  const auto choose = choose_logger.load(std::memory_order_acquire);
  return Logger(choose != nullptr ? choose() : *spdlog::default_logger_raw());
}

}  // namespace syntropy

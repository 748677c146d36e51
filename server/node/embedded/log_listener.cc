#include "server/node/embedded/log_listener.h"

#include <spdlog/sinks/base_sink.h>

#include <cstdio>
#include <memory>
#include <mutex>
#include <utility>

#include "server/system/logger.h"

namespace syntropy {
namespace {

class ListenerSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  bool has_listener() const { return has_listener_; }
  void set_listener(Node::LogListener listener) {
    const std::lock_guard lock(mutex_);
    listener_ = std::move(listener);
    has_listener_ = listener_ != nullptr;
  }

 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    const std::string_view line(message.payload.data(), message.payload.size());
    const LogSeverity severity = message.level >= spdlog::level::err    ? LogSeverity::kError
                                 : message.level == spdlog::level::warn ? LogSeverity::kWarning
                                                                        : LogSeverity::kInfo;
    if (listener_) {
      listener_(severity, line);
    } else if (severity != LogSeverity::kInfo) {
      const std::string text = fmt::format("syntropy: {}\n", line);
      (void)std::fwrite(text.data(), 1, text.size(), stderr);
    }
  }
  void flush_() override {}

 private:
  Node::LogListener listener_;  // guarded by the sink's mutex
  std::atomic<bool> has_listener_{false};
};

struct EmbeddedLog {
  const std::shared_ptr<ListenerSink> sink = std::make_shared<ListenerSink>();
  const std::shared_ptr<spdlog::logger> own =
      std::make_shared<spdlog::logger>("syntropy-embedded", sink);
  // spdlog's first default logger has no name. Null: the program has replaced it.
  const std::shared_ptr<spdlog::logger> first =
      spdlog::default_logger()->name().empty() ? spdlog::default_logger() : nullptr;

  // So spdlog::set_level() applies to it.
  EmbeddedLog() { spdlog::initialize_logger(own); }
};

// A node may still log while the process ends, so this is never destroyed.
EmbeddedLog& embedded_log() {
  static EmbeddedLog& log = *new EmbeddedLog();
  return log;
}

spdlog::logger& embedded_logger() {
  const EmbeddedLog& log = embedded_log();
  spdlog::logger* const of_program = spdlog::default_logger_raw();
  const bool is_replaced = of_program != nullptr && of_program != log.first.get();
  return is_replaced && !log.sink->has_listener() ? *of_program : *log.own;
}

}  // namespace

void keep_log_off_stdout() {
  (void)embedded_log();
  choose_logger = &embedded_logger;
}

void set_log_listener(Node::LogListener listener) {
  embedded_log().sink->set_listener(std::move(listener));
  keep_log_off_stdout();
}

}  // namespace syntropy

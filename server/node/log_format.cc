#include "server/node/log_format.h"

#include <fmt/chrono.h>
#include <spdlog/formatter.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <chrono>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>

namespace syntropy {
namespace {

class FieldFormatter final : public spdlog::formatter {
 public:
  explicit FieldFormatter(LogFormat format) : format_(format) {}

  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& line) override {
    const auto since_epoch = message.time.time_since_epoch();
    const int64_t ms = std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count();
    const std::string time =
        fmt::format("{:%FT%T}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(ms / 1000)), ms % 1000);
    // A message may hold a key, and so any byte.
    const std::string text =
        nlohmann::json(std::string(message.payload.begin(), message.payload.end()))
            .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    const char* const pattern =
        format_ == LogFormat::kJson
            ? "{{\"pid\":{},\"timestamp\":\"{}\",\"level\":\"{}\",\"message\":{}}}\n"
            : "pid={} timestamp=\"{}\" level={} message={}\n";
    fmt::format_to(std::back_inserter(line), fmt::runtime(pattern), ::getpid(), time,
                   level_name(message.level), text);
  }
  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<FieldFormatter>(format_);
  }

 private:
  static const char* level_name(spdlog::level::level_enum level) {
    if (level >= spdlog::level::warn) return level == spdlog::level::warn ? "warning" : "error";
    return level == spdlog::level::info ? "notice" : "debug";
  }

  const LogFormat format_;
};

}  // namespace

void use_log_format(LogFormat format) {
  if (format != LogFormat::kLegacy) spdlog::set_formatter(std::make_unique<FieldFormatter>(format));
}

}  // namespace syntropy

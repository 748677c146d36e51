#include "server/node/log.h"

#include <fcntl.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/syslog_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "server/system/descriptor.h"

namespace syntropy {
namespace {

/// Writes each line at once to the file that bears the name now: when it was renamed or removed, as
/// logrotate does without telling anybody, a new one is made. That costs a stat() for each line.
class LogFile final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit LogFile(std::string path) : path_(std::move(path)) {}

  Status open() {
    const std::lock_guard lock(mutex_);
    return open_locked();
  }

 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    // What can't be made anew goes on being written: no line is lost.
    if (is_elsewhere()) (void)open_locked().ok();
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    std::string_view rest(line.data(), line.size());
    while (!rest.empty()) {
      const ssize_t written = ::write(file_.get(), rest.data(), rest.size());
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) return;  // a full disk: there is no place to say so
      rest.remove_prefix(static_cast<size_t>(written));
    }
  }
  void flush_() override {}

 private:
  Status open_locked() {
    constexpr mode_t kMode = 0666;  // less the umask
    Descriptor file(::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, kMode));
    struct stat opened {};
    if (file.get() < 0 || ::fstat(file.get(), &opened) != 0) {
      return Status::io_error("cannot open 'logfile' " + path_ + ": " + std::strerror(errno));
    }
    file_ = std::move(file);
    device_ = opened.st_dev;
    inode_ = opened.st_ino;
    return Status();
  }

  bool is_elsewhere() const {
    struct stat now {};
    if (::stat(path_.c_str(), &now) != 0) return errno == ENOENT;
    return now.st_dev != device_ || now.st_ino != inode_;
  }

  const std::string path_;
  Descriptor file_;
  dev_t device_ = 0;
  ino_t inode_ = 0;
};

/// The file of this process; null when it logs to none.
std::shared_ptr<LogFile>& log_file() {
  static std::shared_ptr<LogFile> file;
  return file;
}

int facility_of(const LogConfig& config) {
  constexpr int kLocal[] = {LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                            LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};
  return config.syslog_facility == kSyslogUser ? LOG_USER : kLocal[config.syslog_facility];
}

spdlog::level::level_enum spdlog_level(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
    case LogLevel::kVerbose:
      return spdlog::level::debug;
    case LogLevel::kNotice:
      return spdlog::level::info;
    case LogLevel::kWarning:
      return spdlog::level::warn;
    case LogLevel::kNothing:
      break;
  }
  return spdlog::level::off;
}

}  // namespace

Status open_log(const LogConfig& config) {
  if (!config.file.empty()) {
    log_file() = std::make_shared<LogFile>(config.file);
    const Status opened = log_file()->open();
    if (!opened.ok()) return opened;
    spdlog::set_default_logger(std::make_shared<spdlog::logger>("syntropy", log_file()));
  }
  spdlog::set_pattern("%P %d %b %Y %H:%M:%S.%e%z %^%l%$ %v");
  if (config.syslog) {
    // The system's log has its own time and level.
    spdlog::default_logger()->sinks().push_back(std::make_shared<spdlog::sinks::syslog_sink_mt>(
        config.syslog_ident, LOG_PID | LOG_NDELAY | LOG_NOWAIT, facility_of(config), false));
  }
  spdlog::flush_on(spdlog::level::info);
  set_log_level(config.level);
  return Status();
}

Status reopen_log() { return log_file() ? log_file()->open() : Status(); }

void set_log_level(LogLevel level) { spdlog::set_level(spdlog_level(level)); }

}  // namespace syntropy

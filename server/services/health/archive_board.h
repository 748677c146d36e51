// ArchiveBoard: how the node's own archiver is (`backup-to`, server/backup/node_archiver.h), for INFO and the
// list of problems.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/base/log_point.h"

namespace syntropy {

class ArchiveBoard {
 public:
  enum class Role : uint8_t {
    kOff,
    kWaiting,    // a member that could not go on with the archive if it were promoted now
    kStandby,    // a member that could
    kArchiving,  // the primary
  };
  struct State {
    Role role = Role::kOff;
    uint64_t progress_ms = 0;  // monotonic: when it last had nothing to do, or got work done
    std::string error = {};    // the last one since then; empty: none
    uint64_t journal_bytes = 0;
    std::optional<LogPoint> end = {};  // of the archive; unset: no primary has told it yet
  };

  static std::string_view role_name(Role role) {
    constexpr std::string_view kNames[] = {"off", "waiting", "standby", "archiving"};
    return kNames[static_cast<size_t>(role)];
  }

  State state() const {
    const std::lock_guard lock(mutex_);
    return state_;
  }
  void note_progress(Role role, uint64_t monotonic_ms) {
    const std::lock_guard lock(mutex_);
    state_.role = role;
    state_.progress_ms = monotonic_ms;
    state_.error.clear();
  }
  void note_error(std::string error) {
    const std::lock_guard lock(mutex_);
    state_.error = std::move(error);
  }
  void set_journal_bytes(uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    state_.journal_bytes = bytes;
  }
  void set_end(const LogPoint& end) {
    const std::lock_guard lock(mutex_);
    state_.end = end;
  }

 private:
  mutable std::mutex mutex_;
  State state_;
};

}  // namespace syntropy

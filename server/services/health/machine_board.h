// MachineBoard: what the threads of a machine's process tell each other (server/machine).
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

namespace syntropy {

struct MachineReport;

class MachineBoard {
 public:
  struct Answer {
    unsigned node = 0;                // its number
    std::optional<std::string> text;  // unset: it is down, starts or doesn't answer
  };
  using Asker = std::function<std::vector<Answer>(const std::string& request)>;

  /// Null unless the process is a front that has begun.
  std::shared_ptr<const MachineReport> report() const {
    const std::lock_guard lock(report_mutex_);
    return report_;
  }
  void set_report(std::shared_ptr<const MachineReport> report) {
    const std::lock_guard lock(report_mutex_);
    report_ = std::move(report);
  }

  /// Asks each node of this front (server/machine/node_process.h), and waits. Empty in any other process.
  std::vector<Answer> ask_nodes(const std::string& request) const {
    const std::shared_lock lock(asker_mutex_);
    return asker_ ? asker_(request) : std::vector<Answer>();
  }
  /// Waits for the calls of the former one.
  void set_asker(Asker asker) {
    const std::lock_guard lock(asker_mutex_);
    asker_ = std::move(asker);
  }

  /// An archiver has taken this primary's commits, or has had this replica stand by.
  void note_archiver(bool is_standby, uint64_t monotonic_ms) {
    archived_ms_[is_standby ? 1 : 0] = monotonic_ms;
  }
  /// Whether it has done that lately. An archiver comes ten times a second.
  bool is_archived(bool is_standby, uint64_t monotonic_ms) const {
    constexpr uint64_t kLatelyMs = 5000;
    const uint64_t archived_ms = archived_ms_[is_standby ? 1 : 0];
    return archived_ms != 0 && monotonic_ms < archived_ms + kLatelyMs;
  }

 private:
  mutable std::mutex report_mutex_;
  std::shared_ptr<const MachineReport> report_;
  mutable std::shared_mutex asker_mutex_;
  Asker asker_;
  std::array<std::atomic<uint64_t>, 2> archived_ms_{};  // as a primary and as a standby; 0: never
};

}  // namespace syntropy

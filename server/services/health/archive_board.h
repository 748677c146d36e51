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
  /// Whether the members see one folder. A replica speaks of itself, and the primary of all members. The
  /// numbers are the replies of BACKUP NOTE.
  enum class Sharing : int8_t { kUnknown = -1, kDisproved = 0, kProved = 1 };
  struct State {
    Role role = Role::kOff;
    uint64_t progress_ms = 0;  // monotonic: when it last had nothing to do, or got work done
    std::string error = {};    // the last one since then; empty: none
    uint64_t journal_bytes = 0;
    std::optional<LogPoint> end = {};  // of the archive; unset: no primary has told it yet
    uint64_t end_ms = 0;               // the Unix time of that end
    Sharing sharing = Sharing::kUnknown;
    std::string why_unshared = {};  // what this node does or finds, as the predicate of a sentence
    bool is_newest_lost = false;    // until an archiver announces a moment again
    uint64_t losses = 0;            // how often backups were found lost, since the start
    uint64_t loss_ms = 0;           // monotonic: when the last loss was last reported
    std::string why_lost = {};      // empty: only the node or the tool that archives knows it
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
  /// An archiver has announced that Unix time. `end`: unset if it is the tool.
  void note_saved(uint64_t time_ms, const std::optional<LogPoint>& end) {
    const std::lock_guard lock(mutex_);
    state_.is_newest_lost = false;
    if (!end) return;
    state_.end = end;
    state_.end_ms = time_ms;
  }
  /// `is_newest`: the newest moment can't be restored, and not only older ones. An empty `why` keeps the
  /// reason of a loss that lasts.
  void note_loss(std::string why, bool is_newest, uint64_t monotonic_ms) {
    const std::lock_guard lock(mutex_);
    if (!state_.is_newest_lost) ++state_.losses;
    if (!state_.is_newest_lost || !why.empty()) state_.why_lost = std::move(why);
    state_.is_newest_lost = state_.is_newest_lost || is_newest;
    state_.loss_ms = monotonic_ms;
  }
  void set_sharing(Sharing sharing, std::string why_unshared = {}) {
    const std::lock_guard lock(mutex_);
    state_.sharing = sharing;
    state_.why_unshared = std::move(why_unshared);
  }

 private:
  mutable std::mutex mutex_;
  State state_;
};

}  // namespace syntropy

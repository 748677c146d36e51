// FollowState: the file in which `syntropy follow` keeps its place, so that it can resume.
//
// The file is JSON, and is replaced atomically. Beside it lie FILE.lock, on which the running tool holds
// `flock`, and FILE.handover, by which another run asks that tool to stop.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/migration/redis_upstream.h"
#include "server/system/descriptor.h"
#include "storage/base/slot_ranges.h"
#include "tools/cli/follow/change_tracker.h"

namespace syntropy {

/// Where a shard's stream goes on.
struct StreamPosition {
  SlotRanges slots;
  RedisUpstream::Place place = {};  // without an id, the shard must be copied
  uint32_t db = 0;                  // that is selected there
};

/// The target has all up to these positions, except for the stale keys and the unchecked slots.
struct FollowCheckpoint {
  std::vector<StreamPosition> streams = {};
  std::vector<DatabaseKey> stale = {};
  SlotRanges unchecked = {};  // the target may have other keys there than the source
};

class FollowState {
 public:
  /// Below XDG_STATE_HOME or ~/.local/state, or else in the working folder. `name` says what is moved.
  static std::string default_path(const std::string& name);

  /// Creates the file's folder and takes the lock. kUnavailable: another run holds it. With
  /// `takes_over`, that run is asked to stop first. Otherwise kIoError.
  static Result<FollowState> open(std::string path, std::string name, bool takes_over);

  const std::string& path() const { return path_; }
  /// Nothing if there is no file. kInvalidArgument: it is of another move, or is no such file.
  Result<std::optional<FollowCheckpoint>> load() const;
  Status save(const FollowCheckpoint& checkpoint) const;
  /// After the switch, when the target must never be overwritten again.
  Status remove() const;
  bool is_asked_to_stop() const;

 private:
  std::string path_;
  std::string name_;
  Descriptor lock_;
};

}  // namespace syntropy

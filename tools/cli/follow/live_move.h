// LiveMove: keeps the target of `syntropy follow` level with its source, one round at a time.
//
// A round reads what the source's streams have brought, and copies what that has made stale
// (change_tracker.h). About once a second, when the target has made that durable, the place is saved.
//
// A failure at either end is a *break*. The streams are read on, and the copying resumes when both ends
// answer again. If the target may have keys that the source lacks, as after a flush or a new dump, those
// slots are *unchecked* until they have been compared.
//
// Its functions return only the errors that end the move.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/cli/compare/comparison.h"
#include "tools/cli/follow/follow_state.h"
#include "tools/cli/follow/key_copier.h"
#include "tools/cli/follow/source_stream.h"

namespace syntropy {

struct MoveProgress {
  size_t shards = 0;
  size_t streaming = 0;  // shards whose dump is done
  uint64_t written_keys = 0;
  uint64_t source_keys = 0;  // as of the start
  uint64_t lag_bytes = 0;    // of the streams, about a second ago
  uint64_t lag_ms = 0;
  bool is_checking = false;
};

class LiveMove {
 public:
  struct Host {
    /// Gets a line for each event.
    std::function<void(const std::string&)> tell;
    /// Called after each round. An error ends the move.
    std::function<Status(const MoveProgress&)> pulse;
  };
  /// What a comparison has found, without the keys that are left out.
  struct Findings {
    uint64_t compared = 0;
    uint64_t different = 0;
    std::vector<DatabaseKey> first = {};  // a few of those
  };

  /// Both ends have been refreshed. The references must outlive this.
  LiveMove(MoveEnd& source, MoveEnd& target, const FollowState& state, FollowCheckpoint from,
           bool leaves_out, Host host);

  /// One round, and the comparison of unchecked slots if that is due. Waits a moment if idle.
  Status step();
  /// Compares these keys, or all keys, and makes those stale that differ. The rounds go on meanwhile.
  /// Nothing if there was a break.
  Result<std::optional<Findings>> compare(const std::optional<std::set<DatabaseKey>>& keys);
  /// Saves the place if the target has made it durable, and returns whether it has.
  Result<bool> save();

  /// Whether all shards are streaming, and nothing but the streams' next commands is left to do.
  bool is_following() const;
  /// Whether the target has all that the source's streams had at the last look. Look first.
  Result<bool> look_and_is_level();
  /// Large keys are copied without a pause.
  void set_urgent(bool is_urgent) { is_urgent_ = is_urgent; }
  /// Grow with each break, and with each command that changes data.
  uint64_t breaks() const { return breaks_; }
  uint64_t changes() const { return changes_; }
  ChangeTracker& tracker() { return tracker_; }
  const KeyCopier& copier() const { return copier_; }

 private:
  struct Shard {
    SourceStream stream;
    uint64_t number = 0;          // as in StreamPoint
    bool may_be_empty = false;    // its slots at the target, before its first dump
    uint64_t partial_breaks = 0;  // `breaks_` at the first piece of the key that is being dumped
    uint64_t retry_ms = 0;
    uint64_t source_offset = 0;  // at the last look
  };
  class Pump;

  Status round();
  Status survive(const Status& status);
  Status look_around();
  void match_streams(std::vector<StreamPosition> positions);
  void warn_if_counted(bool wants_replicas);
  Status read_offsets();
  Status take_event(Shard& shard, RedisUpstream::Event event, const RedisUpstream& upstream);
  Status take_dumped(Shard& shard, RedisUpstream::Event event, const RedisUpstream& upstream);
  Status copy();
  Result<std::optional<Findings>> compare(const std::optional<std::set<DatabaseKey>>& keys,
                                          const SlotRanges& slots);
  Status compare_database(uint32_t db, const std::optional<std::set<DatabaseKey>>& keys,
                          const SlotRanges& slots, Pump& pump, Findings* findings);
  MoveProgress progress() const;

  MoveEnd& source_;
  MoveEnd& target_;
  const FollowState& state_;
  const Host host_;
  const SystemClock clock_{};
  ChangeTracker tracker_;
  KeyCopier copier_;
  std::list<Shard> shards_;
  SlotRanges unchecked_;
  SlotRanges being_checked_;
  bool are_libraries_stale_ = true;
  bool is_urgent_ = false;
  bool has_warned_ = false;  // of min-replicas-to-write
  bool is_broken_ = false;   // the ends must be looked at before anything is copied
  std::string told_;         // the reason of the present break
  uint64_t breaks_ = 0;
  uint64_t changes_ = 0;
  uint64_t stream_numbers_ = 0;
  uint64_t source_keys_ = 0;
  uint64_t lag_bytes_ = 0;
  // Steady times.
  uint64_t looked_ms_ = 0;
  uint64_t saved_ms_ = 0;
  uint64_t tried_to_save_ms_ = 0;
  uint64_t level_ms_ = 0;  // the target has all that the source had then
  std::deque<std::pair<uint64_t, uint64_t>>
      looks_;  // the time, and the sum of the source's offsets
};

}  // namespace syntropy

// VersionClock: gives the stamps of a store's writes, and follows those of other nodes.
//
// Invariants
//   1. No stored row, flush or purge has a stamp above highest(), also after a crash: what the clock
//      counts on goes into the same batch as the rows (save()).
//   2. The stamps of a new writer are above all that the former one can have given.
//   3. The clock goes back only if it has a promise(), and never below that.
//
// Thread safety: under the keyspace's lock, held exclusively, except where it says "any thread".
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "storage/base/clock.h"
#include "storage/base/hlc.h"
#include "storage/engine/engine.h"
#include "storage/row/version.h"

namespace syntropy {

class VersionClock {
 public:
  /// What a store keeps of the clock (storage/row/local_records.h).
  struct Stored {
    WriterId writer = 0;
    HlcStamp bound = 0;
    HlcStamp ahead = 0;
    HlcStamp promised = 0;
  };

  /// `clock` must outlive this. `max_drift_ms` as in HlcOptions.
  VersionClock(Clock& clock, const Stored& stored, uint64_t max_drift_ms);

  /// Any thread.
  WriterId writer() const { return writer_; }
  /// Takes the stored records. The clock never goes back by that, so no stamp of a truncated commit comes twice.
  void load(HlcStamp bound, HlcStamp ahead);
  /// A follower has replayed a commit, at the end of which the leader's last() was `stamp`.
  void note_leader(HlcStamp stamp);
  /// No later write has a stamp up to this one.
  void set_committed_last(HlcStamp stamp) {
    committed_last_.store(stamp, std::memory_order_release);
  }
  /// A new stamp, greater than `floor`.
  HlcStamp stamp_above(HlcStamp floor) { return stamp_above(floor, clock_.wall_ms()); }
  /// stamp_above() for a caller that has read the date since it took the lock.
  HlcStamp stamp_above(HlcStamp floor, uint64_t wall_ms);
  /// Another node's clock has come to `remote`. A stamp that is too far ahead is noted and counted,
  /// not followed.
  void follow(HlcStamp remote);
  /// This node becomes the writer. The former one's clock may be ahead of ours, and what it has written
  /// must be older than what is written here.
  /// `known`: a stamp that other clocks have reached at some time; it is followed too.
  void advance_past_last_writer(HlcStamp known = 0);
  /// For a site of one node: no other site was told that it writes above a later stamp than this. So if a
  /// wrong date has left the clock far ahead, it goes back, and new writes no longer win every conflict.
  /// The rows from that time count as stamps that were not followed. It is stored with the next commit.
  void promise(HlcStamp stamp);
  /// The last call before a clean shutdown. The next start goes on from last(), and not from the bound.
  void save_last(EngineBatch& batch);
  /// Moves the clock to the present, as a write does. Nothing happens if its bound can't be stored.
  void refresh(Engine& engine);

  /// The greatest stamp that was given or followed. The lock may be shared.
  HlcStamp last() const { return hlc_.last(); }
  /// Not below any stamp that was too far ahead to be followed; 0: there was none.
  HlcStamp ahead() const { return ahead_stamp_; }
  HlcStamp highest() const { return std::max(hlc_.last(), ahead_stamp_); }
  /// The greatest stamp that follow() has had since the start; 0: none.
  HlcStamp newest_remote() const { return newest_remote_; }
  /// Writes are stamped above it: ahead() when this node became the writer.
  HlcStamp reign_floor() const { return reign_floor_; }
  /// highest() when the last commit ended. Any thread.
  HlcStamp committed() const { return committed_.load(); }
  /// last() when the last commit ended; on a follower the leader's, or 0 if that is not known. Any thread.
  HlcStamp committed_last() const { return committed_last_.load(); }

  /// Adds what must be stored with the rows that were stamped; saved() follows if it was written.
  void save(EngineBatch& batch) const;
  void saved();

  // Stamps that were not followed, and how far ahead the worst one was. Any thread.
  uint64_t refusals() const { return refusals_.load(std::memory_order_relaxed); }
  uint64_t worst_drift_ms() const { return worst_drift_ms_.load(std::memory_order_relaxed); }

 private:
  uint64_t remote_ms_by_now() const;
  void time_remote(HlcStamp remote);
  void note_ahead(HlcStamp stamp);
  void mend_lead(uint64_t wall_ms);

  Clock& clock_;
  const WriterId writer_;
  Hlc hlc_;
  HlcStamp unsaved_bound_ = 0;  // the clock counts on it; the next batch must carry it. 0: none
  HlcStamp ahead_stamp_;
  bool ahead_unsaved_ = false;  // the next batch must carry it
  HlcStamp promised_;           // 0: the clock never goes back
  bool promise_unsaved_ = false;
  HlcStamp newest_remote_ = 0;  // the greatest stamp of another node that came since the start
  uint64_t newest_remote_at_us_ = 0;    // and when: boot time...
  uint64_t newest_remote_wall_ms_ = 0;  // ...and the date
  uint64_t heard_at_us_ = 0;            // boot time at which it really came
  uint64_t backlog_until_us_ = 0;       // a stamp that is late until then was held up on its way
  bool is_late_ = false;                // the last stamp came later than any transit explains
  HlcStamp reign_floor_ = 0;
  std::atomic<HlcStamp> committed_;
  std::atomic<HlcStamp> committed_last_;
  std::atomic<uint64_t> refusals_{0};
  std::atomic<uint64_t> worst_drift_ms_{0};
};

}  // namespace syntropy

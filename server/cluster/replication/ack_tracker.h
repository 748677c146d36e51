// AckTracker: which replicas have how much of the log, and who waits for it: WAIT, and the
// guarantee of each write (cluster-write-acks).
//
// A wait is for an offset of the log: on so many replicas, or at the commit point. Whoever was told that a wait is met was
// told the truth at that moment; a replica that crashes afterwards may come back with less, which
// is why offsets may fall here, and counts with them.
//
// Thread safety: one thread. No clock inside.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "server/cluster/replication/commit_point.h"
#include "server/config/write_acks.h"

namespace syntropy {

class AckTracker {
 public:
  /// The caller's name of a connected replica.
  using ReplicaKey = uint64_t;
  using Token = uint64_t;
  struct Outcome {
    Token token = 0;
    bool met = false;
    size_t replicas = 0;  // that have the offset now
  };

  /// The replica follows and has acknowledged the log up to `offset`. It counts as making progress beyond
  /// that offset until `progress_until`.
  void acknowledged(ReplicaKey replica, uint64_t offset, TimeMs progress_until = 0);
  /// It no longer follows.
  void remove(ReplicaKey replica);

  void set_commit_point(const CommitPoint& point);

  /// Waits until `needed` replicas have the log up to `offset`, `deadline` has come (UINT64_MAX:
  /// never), or fail_all(). The outcome is in take_outcomes(), perhaps at once.
  Token wait(uint64_t offset, size_t needed, TimeMs deadline);
  /// Waits in that way until the commit point for `acks`, which is not kOne, has reached `offset`. The
  /// wait outlasts `deadline` until no replica that lacks the offset has made progress for
  /// `stall_timeout_ms`. 0: progress doesn't count.
  Token wait(uint64_t offset, WriteAcks acks, TimeMs deadline, TimeMs stall_timeout_ms = 0);
  /// Gives up a wait: its client has gone. No outcome follows.
  void cancel(Token token);
  void tick(TimeMs now);
  /// This node is no primary any more: nothing that it waited for can be promised.
  void fail_all();
  /// The log commits under another term from now on: the waits for the commit point fail.
  void fail_commits();
  std::vector<Outcome> take_outcomes() { return std::exchange(outcomes_, {}); }
  TimeMs next_deadline() const;

  /// The most that any wait for the commit point needs. kOne: there is no such wait.
  WriteAcks most_awaited() const {
    return by_offset_.empty() ? WriteAcks::kOne : by_offset_.rbegin()->first.acks;
  }
  size_t replicas_at(uint64_t offset) const;
  const CommitPoint& commit_point() const { return point_; }
  size_t waiting() const { return waits_.size(); }

 private:
  struct Need {
    WriteAcks acks = WriteAcks::kOne;  // kOne: `replicas` says what is needed
    size_t replicas = 0;
    auto operator<=>(const Need&) const = default;
  };
  struct Wait {
    uint64_t offset;
    Need need;
    TimeMs deadline;
    TimeMs stall_timeout_ms = 0;
  };
  struct Replica {
    uint64_t offset = 0;  // that it has acknowledged
    TimeMs progress_until = 0;
  };

  Token add(const Wait& wait);
  /// Up to where the log meets the need. Unset: not at all.
  std::optional<uint64_t> reached(const Need& need) const;
  /// When the wait ends unless a replica makes more progress. 0: progress doesn't keep it.
  TimeMs stall_deadline(const Wait& wait) const;
  void finish(Token token, bool met);
  void meet();

  std::map<ReplicaKey, Replica> replicas_;
  CommitPoint point_;
  std::map<Token, Wait> waits_;
  /// By need: the waits by offset, so that an acknowledgement looks at those alone that it meets.
  std::map<Need, std::set<std::pair<uint64_t, Token>>> by_offset_;
  std::set<std::pair<TimeMs, Token>> by_deadline_;
  std::vector<Outcome> outcomes_;
  Token last_token_ = 0;
};

}  // namespace syntropy

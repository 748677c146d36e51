// LeaderMark: what the leader of a replica set says about its log on each relay link. With the
// last mark of one leader and a mark of the next, a member finds out what has become of the requests
// that it had passed on (server/dispatch/resumption.h).
//
//   marked := FFFF process:u64 lineage:20 start:u64 previous:20 reported:u64 batch?     (little-endian)
//
// The mark counts as sent after the batch that it carries.
//
// Invariants
//   1. A leader has a mark only once a majority has reached its lineage. So `start` is final.
//   2. On a link, a mark follows the receipts of all commits that begin below `reported`.
//
// Thread safety: LeaderMark is a value. Marker may be used from any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "membership/shard/lineage_mark.h"
#include "server/cluster/routing.h"
#include "storage/engine/lineage.h"

namespace syntropy {

struct LeaderMark {
  uint64_t process = 0;  // another one after each start of the node
  LineageId lineage;
  uint64_t start = 0;  // the offset at which `lineage` begins
  LineageId previous;  // the lineage that ends there; none: the log has no earlier one
  uint64_t reported = 0;

  Term term() const { return term_of(lineage); }
  /// Whether this leader has taken the log straight from `former`, which is another process.
  bool succeeds(const LeaderMark& former) const {
    return previous == former.lineage && process != former.process;
  }

  bool operator==(const LeaderMark&) const = default;
};

std::string encode_mark(const LeaderMark& mark);
/// Removes the mark from the front of the bytes. Nullopt, and they stay: they are not marked.
std::optional<LeaderMark> take_mark(std::string* bytes);

/// Makes the marks of this node.
class Marker {
 public:
  /// Holds the marks back while it lives. A thread makes it before a commit that begins at `offset`, and
  /// ends it when the receipts are sent.
  class Unreported {
   public:
    Unreported(Marker& marker, uint64_t offset);
    ~Unreported();
    Unreported(const Unreported&) = delete;
    Unreported& operator=(const Unreported&) = delete;

   private:
    friend class Marker;
    Marker& marker_;
    std::multiset<uint64_t>::iterator entry_;
  };

  /// Blocks until the commits that begin below `offset` are reported, or for `timeout`.
  void await_receipts(uint64_t offset, std::chrono::milliseconds timeout);
  /// The mark of a log that this node writes. Nullopt: its lineage has no term, or is not committed.
  /// `own`, if given, doesn't hold it back: the caller sends those receipts ahead of the mark.
  std::optional<LeaderMark> mark(const LogPosition& position, const ClusterGate& gate,
                                 const Unreported* own = nullptr);
  /// Nullopt: there has been none.
  std::optional<LeaderMark> last() const;

  /// Counts the clients of other members that have sent requests to this node, and are still connected.
  void count_guests(int change) { guests_ += change; }
  bool has_guests() const { return guests_ != 0; }

 private:
  uint64_t first_unreported(const Unreported* except) const;

  std::atomic<int> guests_{0};
  mutable std::mutex mutex_;  // guards all below
  std::condition_variable reported_;
  std::multiset<uint64_t> unreported_;
  std::optional<LeaderMark> last_;
};

}  // namespace syntropy

// RowSessions: how two stores are made equal, as the sessions of replication see it. One side asks
// about the rows of the other and moves those that differ (merkle/reconciler.h); here are both
// sides of that, over rows as of one moment, whatever is written meanwhile.
//
// What is asked and answered are bytes of merkle/reconcile_message.h; nobody here looks into them.
//
// Thread safety: RowSessions on the loop. What it gives reads and writes the store, so it is used
// where that may take time, by one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/replication/compare_rate.h"
#include "server/cluster/replication/message.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/engine/lineage.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

/// The side that is asked.
class RowAnswers {
 public:
  virtual ~RowAnswers() = default;

  /// Makes the rows those of now. kUnavailable: not ready, ask again.
  virtual Status freeze() = 0;

  // --- after freeze()
  /// What the rows are as of: together with the log from its offset on they are all there is.
  virtual const LogPosition& position() const = 0;
  virtual const StoreMarks& marks() const = 0;
  /// The reply to a request; one that can't be answered has a reply that says so.
  virtual std::string answer(std::string_view request) = 0;
  /// For all answers so far.
  virtual uint64_t rows_read() const = 0;
  /// Takes over a log record of what the other side has purged.
  virtual Status purge(std::string_view purges) = 0;
};

/// What a side that asks does with rows that differ.
enum class RowFlow : uint8_t {
  kPull,  // takes in what the other has
  kBoth,
  kList,  // only finds them
  // Of a replica with a tail, or without any of the log.
  kDiscard,           // removes its own row, and takes nothing
  kPullAfterDiscard,  // kPull, but it first removes all rows if the other side lacks one of its flushes
  kPullAfresh,        // kPull, but it first removes all rows, and forgets its log
};

/// When a replica removes the rows of the end of its log, which its primary lacks.
enum class DiscardTime : uint8_t {
  kNow,
  kWithCopy,  // in the commit of a staged copy, unless the replica owes rows by then
};

/// What a replica needs to discard its tail (tail/tail_exchange.h).
struct DiscardPlan {
  History history;                 // the primary's; not empty
  std::optional<uint64_t> common;  // as in FollowPlan
  DiscardTime time = DiscardTime::kNow;
};

/// What a staged copy (copy/staged_copy.h) is to do.
struct StagedCopyPlan {
  History history;      // the primary's
  uint64_t offset = 0;  // of the primary's frozen rows
  /// kReplaced if the replica has rows that the primary's log doesn't account for.
  LogApplier::OwnRow own = LogApplier::OwnRow::kMerged;
  size_t max_bytes = 0;  // of the differences, as log records
};

struct RowStep {
  std::vector<std::string> requests;  // to be answered by the other side, in this order
  /// For RowAnswers::purge(): the rows of a site, in a check; or nothing.
  std::string purges;
  bool done = false;
  /// Rows that have come are not stored yet, so that the requests can leave first. The next step must
  /// follow at once, without replies.
  bool has_unstored_rows = false;
  /// None of the other side's log may be stored before the next step.
  bool holds_log = false;
  /// In the last step of discard_questions(): the rows that differ are still there, for the copy to remove.
  bool puts_off_discard = false;
  /// A staged copy has given up, and has changed no row. No step follows.
  bool needs_copy_in_place = false;
  uint64_t differences = 0;  // rows, so far
  uint64_t pulled = 0;       // rows that came, the same
  uint64_t pushed = 0;       // rows that went, the same
};

/// The side that asks.
class RowQuestions {
 public:
  virtual ~RowQuestions() = default;

  /// Makes the rows those of now. `source`: where in whose log the rows are accounted for that come
  /// from the other side. In a pull the other side's flushes and purges are this one's as well:
  /// what it has purged is dropped here, and in the end this side's watermark is its.
  virtual Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) = 0;
  /// With the replies to the oldest requests without one, in their order.
  virtual Result<RowStep> go_on(const std::vector<std::string>& replies,
                                const LogPoint& source) = 0;
  /// Whole records of the other side's log, which are stored here between two steps. Their rows are
  /// not dropped as purged. kCorruption when they can't be read.
  virtual Status note_log(std::string_view records) = 0;
};

class RowSessions {
 public:
  virtual ~RowSessions() = default;
  /// `sender` describes the other side, whose rows are taken over.
  virtual std::shared_ptr<RowAnswers> answers(RowSender sender) = 0;
  virtual std::shared_ptr<RowQuestions> questions(RowFlow flow, const SlotRanges& slots) = 0;
  /// The questions of RowFlow::kDiscard, which first set aside the writes that may have been acknowledged.
  virtual std::shared_ptr<RowQuestions> discard_questions(const DiscardPlan& /*plan*/,
                                                          const SlotRanges& slots) {
    return questions(RowFlow::kDiscard, slots);
  }
  /// The questions of a staged copy of all slots.
  virtual std::shared_ptr<RowQuestions> staged_questions(const StagedCopyPlan& plan) = 0;
  /// Keyspace::latest_stamp().
  virtual HlcStamp latest_stamp() const = 0;
};

}  // namespace syntropy

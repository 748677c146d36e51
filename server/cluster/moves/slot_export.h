// SlotExport: the side of a move of slots that has them. The conversation is in slot_message.h.
//
// Rows go in rounds (storage/merge/moves/outgoing_rows.h). The first has all rows, and each later one
// has what has changed during the one before. A round ends when the target has stored it. A new
// connection begins with all rows again. When a round had little to move, and all that
// came before is on the target's disk and on its replicas, new long writes wait. When the slots have
// no pending spool, all writes to them are paused, until a round finds that nothing is left to move.
// The target says when that is safe as well; then this node gives the slots away, durably, and the
// target may claim them.
//
//   offer -> copy, copy, ... -> settle -> copy -> pause -> finish -> confirm -> give -> grant
//            \_____ nothing is lost up to here: whatever fails, the slots stay _____/   until claimed
//
// Thread safety: one thread. No I/O, no clock: what takes time is handed out as work.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/entry.h"
#include "server/cluster/moves/slot_message.h"
#include "server/cluster/replication/compare_rate.h"
#include "storage/base/status.h"
#include "storage/merge/moves/outgoing_batch.h"

namespace syntropy {

struct SlotExportOptions {
  BatchLimits batches;
  size_t frame_bytes = size_t{128} << 10;  // a longer batch is cut
  CompareRate rate;  // its `percent` holds for paced batches, and when spare rows are removed
  // Writes are paused after a round that moved few rows, or was short; or when rounds don't become
  // shorter and two of them fit into the pause. If they don't fit, or a pause was too short, the
  // next pause is twice as long. So a move ends however fast clients write.
  uint64_t few_rows = 500;
  TimeMs short_ms = 50;
  TimeMs pause_ms = 1000;       // of writes to the slots, at first; then the move tries again later
  TimeMs retry_ms = 500;        // of what wasn't answered; what has failed is first tried sooner
  TimeMs silence_ms = 10'000;   // ends a connection
  TimeMs patience_ms = 60'000;  // without a target that accepts: the move has failed
};

/// What an export asks of its store without waiting.
class ExportStore {
 public:
  virtual ~ExportStore() = default;
  /// Whether a pending spool has yet to write rows of these slots.
  virtual bool has_pending_spool(const SlotRanges& slots) const = 0;
  /// No further spool becomes pending while the result lives (SpoolTable::Pause).
  virtual std::shared_ptr<void> pause_spools() = 0;
  /// Keyspace::latest_stamp().
  virtual HlcStamp latest_stamp() const = 0;
};

class SlotExport {
 public:
  enum class Stage : uint8_t {
    kConnecting,
    kOffering,
    kRestamping,
    kCopying,
    kSettling,
    kPausing,
    kFinishing,
    kConfirming,
    kGiving,
    kGranting,
    kDone,
    kFailed,
  };

  struct Ready {
    bool disconnect = false;
    bool connect = false;  // connected() or disconnected() follows
    std::vector<SlotMessage> send;
    /// The next batch is wanted, of rows that are read from their beginning if `read_anew`; read() follows.
    bool read = false;
    bool read_anew = false;
    /// What the store has now must be on its disk and committed; committed() follows.
    bool commit = false;
    /// Rows with a version up to this one have to be written anew; restamped() follows.
    std::optional<HlcStamp> restamp;
    bool pause = false;   // writes to the slots; paused() follows
    bool resume = false;  // the same writes
    bool give = false;    // durably; given() follows
  };

  enum class Kind : uint8_t {
    kMove,
    kGrant,    // what was given away before
    kReunion,  // SlotOffer::Purpose::kReunion
  };

  /// `store` outlives it. Connects at once.
  SlotExport(ExportStore& store, SlotRanges slots, Kind kind, SlotSessionId session,
             const SlotExportOptions& options, TimeMs now);

  void connected(TimeMs now);
  void disconnected(TimeMs now);
  void step(const SlotMessage& message, TimeMs now);
  void read(Result<OutgoingBatch> batch, TimeMs now);
  void committed(const Status& done, TimeMs now);
  void restamped(const Status& done, TimeMs now);
  void paused(const Status& done, TimeMs now);
  void given(const Status& done, TimeMs now);
  /// Writes aren't paused for this any more: all of the node are about to be. What is given away
  /// already stays so.
  void interrupted(TimeMs now);
  /// The target has claimed them.
  void taken();
  /// What was given stays here, for no node is left that could take it.
  void taken_back();
  /// False: they are given already.
  bool cancel(std::string reason);

  Ready take_ready(TimeMs now);
  TimeMs next_deadline() const;

  const SlotRanges& slots() const { return slots_; }
  SlotSessionId session() const { return session_; }
  bool is_reunion() const { return is_reunion_; }
  Stage stage() const { return stage_; }
  /// False: what was read so far is of no use any more.
  bool is_sending() const { return stage_ >= Stage::kCopying && stage_ <= Stage::kConfirming; }
  /// SlotAccept::floor.
  HlcStamp floor() const { return floor_; }
  bool is_given() const { return given_; }  // durably
  bool ended() const { return stage_ == Stage::kDone || stage_ == Stage::kFailed; }
  /// Why it failed, or why the last try came to nothing.
  const std::string& trouble() const { return trouble_; }
  uint64_t rows_moved() const { return rows_moved_; }
  uint64_t rounds() const { return round_; }
  TimeMs last_heard() const { return last_heard_; }

 private:
  /// The batches of one connection.
  struct Transfer {
    bool has_begun = false;     // a batch was asked for
    bool has_more = false;      // of this round, to be read
    bool awaits_round = false;  // the round has yet to end
    std::optional<OutgoingBatch> uncommitted;
    std::vector<SlotMessage> unsent;
    uint64_t sent = 0;
    uint64_t stored = 0;
  };
  /// A job of the store. kOutdated: it is under way for a connection that has ended.
  enum class Job : uint8_t { kNone, kUnderWay, kOutdated };

  void on(const SlotRowsAck& message, TimeMs now);
  void on(const SlotAccept& message, TimeMs now);
  void on(const SlotRefusal& message, TimeMs now);
  void on(const SlotReady& message, TimeMs now);
  template <class Other>
  void on(const Other&, TimeMs) {}

  bool holding() const { return stage_ >= Stage::kPausing && stage_ <= Stage::kConfirming; }
  bool wants_read() const;
  bool wants_commit() const { return transfer_.uncommitted && job_ == Job::kNone; }
  void begin_copying(TimeMs now);
  void end_transfer();
  void send_batch(const OutgoingBatch& batch);
  void begin_round(TimeMs at);
  void end_round(TimeMs now);
  bool pause_is_due(TimeMs now);
  void lengthen_pause();
  void break_off(std::string why, TimeMs now);
  TimeMs next_retry(TimeMs now);
  void release_writes();
  void fail(std::string why);
  void send_control(TimeMs now, Ready* ready);
  void send_rows(TimeMs now, Ready* ready);

  ExportStore& store_;
  const SlotRanges slots_;
  const bool is_reunion_;
  const SlotSessionId session_;
  const SlotExportOptions options_;

  Stage stage_;
  bool given_;
  std::string trouble_;
  bool linked_ = false;
  bool connecting_ = false;
  bool disconnect_ = false;
  TimeMs connect_at_;
  TimeMs backoff_ms_ = 0;  // of the last retry
  TimeMs last_heard_;
  TimeMs progress_at_;  // patience counts from here

  TimeMs control_at_ = 0;  // when what the stage says is said (again)
  std::optional<HlcStamp> restamp_;
  std::optional<HlcStamp> restamping_;  // the floor of the work that is under way

  Transfer transfer_;
  Job job_ = Job::kNone;  // a read, or the wait for a commit
  TimeMs job_at_ = 0;     // the next one begins no sooner
  TimeMs job_began_ = 0;
  uint64_t round_ = 0;
  TimeMs round_began_ = 0;
  uint64_t last_rows_ = UINT64_MAX;  // moved in the round before
  uint64_t step_rows_ = 0;           // moved in this round, as counted so far
  uint64_t rows_moved_ = 0;
  HlcStamp floor_ = 0;

  bool settled_ = false;     // most of the rows are safe at the target
  std::shared_ptr<void> spool_pause_;  // ExportStore::pause_spools(), while settled_
  bool pause_due_ = false;
  bool paused_ = false;
  bool resume_due_ = false;
  bool give_due_ = false;
  TimeMs pause_ms_ = options_.pause_ms;  // of the next pause
  TimeMs pause_until_ = UINT64_MAX;
};

}  // namespace syntropy

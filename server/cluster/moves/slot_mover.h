// SlotMover: a primary's part in moves of slots between shards, running: drives SlotExport and
// SlotImport with streams of the bus and the store.
//
//   source                                                 target
//   start() ─> a queue ─> SlotExport ======= stream =====> SlotImport     spare from here on
//              hold, prove, give away durably ─── grant ──> claims, under a new epoch
//   spare from here on
//
// A crash of either node, at any point, leaves one owner that has all rows. Leftovers (leftovers.h) removes
// the spare rows on the other side.
//
// Split slots (membership/shard/shard_slots.h) move by themselves, in a *reunion*. The source writes its live
// keys anew above the target's clock, and sends only those. So its keys win, as they did for clients, and the
// target keeps the keys that only it has.
//
// Invariants
//   1. Nothing is granted before it is given durably, nor given before the target says that all of it is safe
//      there.
//   2. No slot is given while a node of either shard is away. So even an operator who forces a promotion finds
//      the rows at each node of the target's shard, and no node of the source's that takes the slots for its own.
//   3. Rows are committed and on disk here before the target gets them. Should this shard lose them and the move
//      come to nothing, the target would keep rows that were never written.
//   4. A shard confirms and grants only what its committed config says.
//   5. A flush on either side makes the copy begin again. The source's would leave live copies at the target,
//      and the target's would kill the rows that have come. Only once the target has stored the last round,
//      its flush counts as if the slots had arrived.
//   6. Batches erase rows. So none is stored while the target's shard serves one of the slots.
//
// Thread safety: the loop's, but for what SlotMoves says otherwise.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "server/cluster/moves/leftovers.h"
#include "server/cluster/moves/slot_export.h"
#include "server/cluster/moves/slot_import.h"
#include "server/cluster/moves/slot_moves.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/stream_pipe.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/moves/incoming_rows.h"
#include "storage/merge/moves/restamp.h"

namespace syntropy {

class OutgoingRows;

class SlotMover final : public SlotMoves, private ExportStore {
 public:
  struct Options {
    SlotExportOptions exports;
    TimeMs sweep_ms = 1000;        // between queries about spare rows
    TimeMs strays_ms = 10'000;     // between looks for rows of slots that are another node's
    uint64_t rows_per_step = 128;  // stored, removed or written anew in one commit: clients wait
    size_t log_length = 1000;      // moves remembered
  };
  struct Events {
    std::function<Membership&()> membership;
    std::function<Peer(const NodeId&)> locate;
    /// What the log calls that node.
    std::function<std::string(const NodeId&)> name;
    /// This node leads, and its log is its own to write.
    std::function<bool()> leading;
    /// No write to these slots from here on, until release(); tells when it is so.
    std::function<void(const SlotRanges&, std::function<void(const Status&)>)> hold;
    std::function<void()> release;
    /// Tells when all other nodes of this shard have synced all of its log; kUnavailable: one of them can't
    /// say so within `most_ms`. 0: whether they are there at all; told at once.
    std::function<void(TimeMs most_ms, std::function<void(const Status&)>)> complete;
    /// Whether what membership has to remember is durable, and told to those who serve clients: no
    /// request that they judged by what was before is executed any more.
    std::function<bool()> persist;
    /// Whether a request that was admitted while this node owned one of the slots may still be running.
    std::function<bool(const SlotRanges&)> may_be_read;
    /// Tells when all that this node's log has is on disk here and on all replicas.
    std::function<void(std::function<void(const Status&)>)> secure;
    /// Tells when no failover can take back what the log has now.
    std::function<void(std::function<void(const Status&)>)> commit;
    /// Something was done: next_deadline() may be another.
    std::function<void()> pumped;
  };

  /// All references outlive this; no job of `work` may be left when it goes.
  SlotMover(Keyspace& keyspace, RowTrees& trees, Transport& transport, StoreWork& work,
            Clock& clock, Random& random, const Options& options, Events events);

  void set_options(const Options& options);

  // SlotMoves
  void start(const SlotRanges& slots, const NodeId& target) override;
  size_t cancel() override;
  std::vector<SlotMigration> migrations() const override;
  SlotRanges leaving() const override;
  SlotRanges arriving() const override;
  Status order(uint16_t slot, const NodeId& target) override;
  std::optional<Status> take_outcome(uint16_t slot) override;
  void cancel_order(uint16_t slot) override;
  void watch(std::function<bool()> is_done) override;

  /// This node leads no more, or is another one: all moves are over.
  void leave_role();
  /// It is forgotten: the streams with it are at their end.
  void drop(const NodeId& node);
  /// All writes are about to be paused, for a failover.
  void interrupted();
  void stop();

  // --- streams -----------------------------------------------------------------------------------

  /// False: it isn't for this, or not wanted.
  bool on_open(StreamId stream, const Remote& remote, uint8_t purpose);
  /// Whether the stream is one of these.
  bool has(StreamId stream) const;
  Status on_frame(StreamId stream, uint8_t type, std::string_view payload);
  void on_writable() { pump(transport_.now()); }
  void on_closed(StreamId stream);

  void tick(TimeMs now) { pump(now); }
  TimeMs next_deadline() const;

 private:
  struct Export {
    explicit Export(Transport& transport) : pipe(transport) {}

    size_t number = 0;  // of its SlotMigration
    uint64_t serial = 0;
    NodeId shard;  // the target's, whose primary gets them
    std::unique_ptr<SlotExport> session;
    StreamPipe pipe;
    std::optional<WriteFloor> floor;
    std::shared_ptr<OutgoingRows> rows;  // while the session sends; used only by jobs that read
    bool completing = false;  // the others of the shard are asked
    bool storing = false;     // given, and not durably yet
  };
  struct Import {
    Import(uint64_t serial_, const NodeId& from_, SlotImport session_, StreamPipe pipe_)
        : serial(serial_), from(from_), session(std::move(session_)), pipe(std::move(pipe_)) {}

    std::optional<size_t> number;  // of its SlotMigration, once it was accepted
    const uint64_t serial;
    const NodeId from;
    SlotImport session;
    StreamPipe pipe;
    SlotRanges slots;          // from when they are expected
    std::shared_ptr<IncomingRows> rows;  // with `slots`; used only by jobs that change the store
    bool must_secure = false;  // as soon as the committed config expects the slots
  };
  struct Order {
    size_t number = 0;  // of its SlotMigration
    NodeId target;
    Status outcome = Status::incomplete("the move is under way");
  };

  // ExportStore
  bool has_pending_spool(const SlotRanges& slots) const override;
  std::shared_ptr<void> pause_spools() override;
  HlcStamp latest_stamp() const override { return keyspace_.latest_stamp(); }

  Membership& membership() const { return events_.membership(); }
  /// Of any database; 0: there was none. Waits for the keyspace's lock.
  HlcStamp newest_flush() const;
  uint64_t wall_s() const { return clock_.wall_ms() / 1000; }
  void pump(TimeMs now);
  void notify_soon();
  void notify_watchers();
  size_t add_export(const SlotRanges& slots, const NodeId& target);
  void begin_next(TimeMs now);
  void open(size_t number, const NodeId& shard, SlotRanges slots, SlotExport::Kind kind, TimeMs now);
  Export* find_export(uint64_t serial);
  void look_at_claims();
  void pump_export(Export& moving, TimeMs now);
  void act(Export& moving, const SlotExport::Ready& ready);
  void read_batch(Export& moving, bool anew);
  void await_commit(uint64_t serial);
  void drop_rows(Export& moving);
  void give(Export& moving, TimeMs now);
  void await_feed_readers(uint64_t serial, const Status& all);
  void complete(uint64_t serial, const Status& all);
  void end_export();
  bool pump_import(Import& import, TimeMs now);
  void secure(Import& import);
  void judge(Import& import, const SlotOffer& offer, TimeMs now);
  void store_step(const Import& import, std::optional<std::string> batch);
  void report_flushes();
  bool serves(const SlotRanges& slots, TimeMs now) const;
  void restamp(uint64_t serial, HlcStamp floor, SlotRanges rest, std::string from);
  void restamped(uint64_t serial, const Status& done);
  void take_grant(const NodeId& from, const SlotGrant& grant);
  void end_import(StreamId stream);
  SlotMigration* note(size_t number);
  void end_note(size_t number, std::string_view state, std::string_view message);
  void end_order(size_t number, const SlotMigration& ended);
  size_t add(SlotMigration migration);
  void describe_export(const char* end = nullptr);

  Keyspace& keyspace_;
  Transport& transport_;
  StoreWork& work_;
  Clock& clock_;
  Random& random_;
  Options options_;
  const Events events_;
  Leftovers leftovers_;

  bool pumping_ = false;
  uint64_t serial_ = 0;  // says which session a result of the store is for
  std::deque<size_t> queue_;
  std::optional<Export> export_;
  TimeMs reunion_at_ = 0;  // a reunion that has failed is not begun again before this
  std::map<uint16_t, Order> orders_;  // by slot
  std::vector<std::function<bool()>> watchers_;
  TimeMs watched_at_ = 0;
  bool is_notice_posted_ = false;
  std::map<StreamId, Import> imports_;
  SlotRanges reported_slots_;  // the feeds have told all flushes of these
  std::vector<StreamId> closed_;  // while pumping

  mutable std::mutex mutex_;  // guards log_, first_
  std::deque<SlotMigration> log_;
  size_t first_ = 0;  // the number of log_'s first
};

}  // namespace syntropy

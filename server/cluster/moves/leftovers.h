// Leftovers: removes the rows of slots that another shard serves, and settles disputed slots.
//
//   1. Rows are *spare* (membership/slots/ownership.h) at the source after a move, and at the target after a
//      move that has failed. Now and then a primary also looks for *strays*: rows of another shard's slots that
//      aren't known to be spare, for example because its predecessor has moved the slots.
//   2. It asks the owner of the slots whether its shard serves them (SlotOffer::Purpose::kQuery).
//   3. If so, it removes the rows through the log. Rows of orphaned slots (membership/shard/shard_slots.h)
//      may be the only copy, so it sets them aside first.
//
// The same query decides a dispute (membership/shard/slot_custodian.h).
//
// Invariant: rows are removed only of slots that this shard neither serves nor is about to get, and that no
// request still reads.
//
// Thread safety: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "server/cluster/moves/slot_message.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/stream_pipe.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// Purpose of the streams of moves and queries (rpc/transport.h).
inline constexpr uint8_t kSlotStream = 2;

/// RowTrees::occupied_slots(), without the rows of libraries: each shard has its own. May read the disk.
Result<SlotRanges> slots_with_rows(Keyspace& keyspace, RowTrees& trees);

class Leftovers {
 public:
  struct Options {
    TimeMs sweep_ms;         // between queries
    TimeMs strays_ms;        // between looks for strays
    TimeMs timeout_ms;       // of a query
    uint64_t rows_per_step;  // removed in one commit
    uint64_t percent;        // of the time, in which rows are removed
  };
  struct Events {
    std::function<Membership&()> membership;
    std::function<Peer(const NodeId&)> locate;
    /// The slots whose rows are being received.
    std::function<SlotRanges()> arriving;
    /// Whether a request that was admitted while this node owned one of the slots may still be running.
    std::function<bool(const SlotRanges&)> may_be_read;
    /// A job of the store has ended: tick() must follow, and what membership wants must be done.
    std::function<void()> worked;
  };

  /// All references outlive this; no job of `work` may be left when it goes.
  Leftovers(Keyspace& keyspace, RowTrees& trees, Transport& transport, StoreWork& work,
            const Options& options, Events events);

  void set_options(const Options& options) { options_ = options; }

  /// Only while this node leads.
  void tick(TimeMs now);
  TimeMs next_deadline() const;
  /// This node leads no more. What is under way ends, and the next tick() begins anew.
  void reset();
  /// As reset(), when the transport has stopped.
  void stop();

  /// Slots have become spare. The query waits a moment, so that it covers many short moves.
  void sweep_soon(TimeMs now);
  /// The next tick() looks for strays.
  void look_now();
  /// The slots are offered to this shard. False: their rows are being removed, so they can't come yet.
  bool make_way(const SlotRanges& slots);

  /// The stream of the query; 0: there is none.
  StreamId stream() const { return query_ ? query_->pipe.id() : 0; }
  // Of that stream. tick() must follow each.
  void on_open();
  void on_message(const SlotMessage& message, TimeMs now);
  void on_closed(TimeMs now);

 private:
  struct Query {
    SlotRanges slots;
    bool is_dispute = false;
    uint64_t session = 0;
    TimeMs until = 0;
    StreamPipe pipe;
  };
  struct Removal {
    SlotRanges slots;
    std::string from;             // how far it has come in the first range
    TimeMs next_at = UINT64_MAX;  // of the next step; UINT64_MAX: one is under way
  };

  Membership& membership() const { return events_.membership(); }
  void look_for_strays();
  void note_occupied(const SlotRanges& occupied, const SlotRanges& orphaned, TimeMs now);
  void ask_owner(const SlotRanges& slots, bool is_dispute, TimeMs now);
  void end_query(bool is_served, TimeMs now);
  void remove_step(TimeMs now);
  void note_removed(SlotRange range, const Result<std::string>& next, TimeMs began);

  Keyspace& keyspace_;
  RowTrees& trees_;
  Transport& transport_;
  StoreWork& work_;
  Options options_;
  const Events events_;

  std::optional<Query> query_;
  Removal removal_;
  uint64_t sessions_ = 0;
  uint64_t resets_ = 0;  // says whether a result of the store is still wanted
  TimeMs sweep_at_ = 0;
  TimeMs strays_at_ = 0;  // UINT64_MAX: the look is under way
};

}  // namespace syntropy

// Which replies wait for replicas, and for how much of the log.
//
// A reply shows only what is committed. So a read waits too, and so does a write that has changed
// nothing: its answer may rest on a write that a failover will lose.
//
//   request               waits for
//   may write             the client's level, up to the last write to its slot
//   only reads            a majority, up to the last write to its slot
//   script, FLUSHALL      the same, up to the end of the log
//   reads without keys    a majority, up to the end of the log (DBSIZE, SCAN)
//   reads at a replica    nothing
//
// A client whose level is 1 gets *early replies*: it needs the primary's lease like any other, but
// neither its writes nor its reads wait for replicas. Its writes are in the same log, so the other
// clients wait for them by the table above, and stay linearizable. Only a request for a feed waits
// for a majority at every level, because a feed never takes an entry back.
//
// Thread safety: any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "server/cluster/routing.h"
#include "server/execution/admission.h"
#include "storage/log/slot_offsets.h"

namespace syntropy {

/// What an admitted request has been promised. The default waits for nothing.
struct Guarantee {
  WriteAcks acks = WriteAcks::kOne;
  Term term = 0;                      // 0: the request doesn't rest on a primary's log
  std::optional<uint16_t> slot = {};  // of all rows that the request uses; unset: any slot
  /// The slot of the request's keys, and the Routing::serial that admitted it.
  std::optional<uint16_t> owned_slot = {};
  uint64_t routing_serial = 0;
  /// The reply may acknowledge a write that no replica has. Call Tick::note_early_reply() before the
  /// commit, so that this node sets the write aside if a failover loses it.
  bool is_early_write = false;
};

/// `acks` is the client's level, and `routing` has admitted the request.
inline Guarantee guarantee_of(const Request& request, WriteAcks acks, const Routing& routing) {
  if (!needs_quorum(request, routing)) return {};
  const bool is_feed = request.keys.names_feed();
  if (is_feed) acks = std::max(acks, WriteAcks::kMajority);
  if (!request.may_write) acks = std::min(acks, WriteAcks::kMajority);
  return {.acks = acks,
          .term = routing.quorum.term,
          .slot = request.runs_scripts ? std::nullopt : request.keys.only_slot(),
          .owned_slot = is_feed ? std::nullopt : request.keys.only_slot(),
          .routing_serial = routing.serial,
          .is_early_write = request.may_write && acks == WriteAcks::kOne};
}

/// Asked after the request has run. Its own writes count once they are committed to the store.
/// Copies::acks is kOne if the reply needn't wait, or if the log is committed far enough.
inline Copies copies_for(const Guarantee& guarantee, const SlotOffsets& offsets,
                         const ClusterGate& gate) {
  // The slot's rows may have been removed under the request, so even an early reply must fail.
  if (guarantee.owned_slot && gate.has_left(*guarantee.owned_slot, guarantee.routing_serial)) {
    return {std::max(guarantee.acks, WriteAcks::kMajority), guarantee.term, Copies::kSlotHasLeft};
  }
  if (guarantee.acks == WriteAcks::kOne) return {};
  const uint64_t offset = guarantee.slot ? offsets.of(*guarantee.slot) : offsets.end();
  if (gate.has_committed(guarantee.acks, guarantee.term, offset)) return {};
  return {guarantee.acks, guarantee.term, offset};
}

}  // namespace syntropy

// Which replies wait for replicas, and for how much of the log.
//
// With cluster-write-acks above 1, and in a strict shard, a reply shows only what is committed. So a read waits too, and so
// does a write that has changed nothing: its answer may rest on a write that a failover will lose.
//
//   request               waits for
//   may write             the client's level, up to the last write to its slot
//   only reads            a majority, up to the last write to its slot
//   script, FLUSHALL      the same, up to the end of the log
//   reads without keys    in a strict shard, a majority up to the end of the log (DBSIZE, SCAN)
//   reads at a replica    nothing
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "server/cluster/routing.h"
#include "server/execution/admission.h"
#include "storage/log/slot_offsets.h"

namespace syntropy {

/// What an admitted request has been promised. The default waits for nothing.
struct Guarantee {
  WriteAcks acks = WriteAcks::kOne;
  Term term = 0;
  std::optional<uint16_t> slot = {};  // of all rows that the request uses; unset: any slot
  /// In a strict shard: the slot of the request's keys, and the Routing::serial that admitted it.
  std::optional<uint16_t> owned_slot = {};
  uint64_t routing_serial = 0;
};

/// `acks` is the client's level, and `routing` has admitted the request.
inline Guarantee guarantee_of(const Request& request, WriteAcks acks, const Routing& routing) {
  if (!wants_copies(request, acks, routing)) return {};
  const bool slot_may_leave = routing.quorum.is_strict() && !request.keys.names_feed();
  return {request.may_write ? routing.quorum.level_for(acks) : WriteAcks::kMajority,
          routing.quorum.term, request.runs_scripts ? std::nullopt : request.keys.only_slot(),
          slot_may_leave ? request.keys.only_slot() : std::nullopt, routing.serial};
}

/// Asked after the request has run. Its own writes count once they are committed to the store.
/// Copies::acks is kOne if the log is committed far enough.
inline Copies copies_for(const Guarantee& guarantee, const SlotOffsets& offsets,
                         const ClusterGate& gate) {
  if (guarantee.acks == WriteAcks::kOne) return {};
  if (guarantee.owned_slot && gate.has_left(*guarantee.owned_slot, guarantee.routing_serial)) {
    return {guarantee.acks, guarantee.term, Copies::kSlotHasLeft};
  }
  const uint64_t offset = guarantee.slot ? offsets.of(*guarantee.slot) : offsets.end();
  if (gate.has_committed(guarantee.acks, guarantee.term, offset)) return {};
  return {guarantee.acks, guarantee.term, offset};
}

}  // namespace syntropy

// The bytes of the messages between a primary and its replica (server/cluster/replication/message.h), as
// frames of a stream of the bus. A frame's type says which message it is:
//
//   32 Follow        session position lacks_base:u8
//   34 ReplicaAck    session following:u8 log:varint applied:varint acknowledged:varint
//                    term:varint recovering:u8 synced:varint
//   35 Ask           session round:varint piece
//   36 ReplyAck      session round:varint received:varint
//   48 Refused       session reason:rest
//   49 Discard       session optional history
//   51 Begin         session copy:u8 optional log_offset:varint history marks
//   52 LogData       session log_end:varint piece
//   53 PrimaryHeartbeat     session log_end:varint sync_to:varint
//   54 Compare       session round:varint offset:varint marks
//   55 AskAck        session round:varint received:varint
//   56 Reply         session round:varint piece
//
//   ranges   := as in storage/base/slot_ranges.h
//   session  := u64, not 0 (but for Refused)    position := offset:varint point history
//   history  := as in storage/engine/lineage.h         optional := 00 | 01 offset:varint
//   point    := 00 | 01 lineage:20 offset:varint
//   piece    := offset:varint last:u8 bytes:rest
//   marks    := clock:u64 purged:u64 foreign:ranges n:varint spool:u64*n flushes:rest
// Integers little-endian; a u8 that answers a question is 0 or 1. Rows, comparisons and
// the history are in their own formats (storage/log/log_record.h, server/cluster/replication/comparison.h,
// storage/engine/lineage.h), which are checked where they are used.
// Check: PrimaryHeartbeat of session 1 with log_end 300 is type 53, 01 00 00 00 00 00 00 00 AC 02 00.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/cluster/replication/message.h"
#include "server/cluster/replication/stream_pipe.h"
#include "storage/base/status.h"

namespace syntropy {

ReplicationFrame encode_frame(const ReplicaMessage& message);
ReplicationFrame encode_frame(const PrimaryMessage& message);

/// kCorruption when encode_frame() doesn't write these bytes.
Result<ReplicaMessage> decode_replica_message(uint8_t type, std::string_view payload);
Result<PrimaryMessage> decode_primary_message(uint8_t type, std::string_view payload);

}  // namespace syntropy

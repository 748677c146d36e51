// The bytes of the messages between owners of slots (slot_message.h), as frames of a stream of the bus. A
// frame's type says which message it is:
//
//   64 SlotOffer     session purpose:u8 ranges
//   65 SlotAccept    session floor:u64
//   66 SlotRefusal   session later:u8 reason:rest
//   67 SlotConfirm   session round:varint
//   68 SlotReady     session round:varint
//   69 SlotGrant     session ranges epoch:varint
//   70 SlotRows      session is_last:u8 is_paced:u8 ended_round:varint bytes:rest
//   71 SlotRowsAck   session batches:varint
//
//   session := u64, not 0          ranges := as in storage/base/slot_ranges.h
//
// Integers are little-endian, and a u8 that answers a question is 0 or 1.
// Check: SlotReady of session 1 and round 300 is type 68, 01 00 00 00 00 00 00 00 AC 02.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string_view>

#include "server/cluster/moves/slot_message.h"
#include "server/cluster/replication/stream_pipe.h"
#include "storage/base/status.h"

namespace syntropy {

ReplicationFrame encode_frame(const SlotMessage& message);

/// kCorruption when encode_frame() doesn't write these bytes.
Result<SlotMessage> decode_slot_message(uint8_t type, std::string_view payload);

}  // namespace syntropy

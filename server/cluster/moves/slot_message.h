// Messages between the owner of slots and the primary that they are to go to (slot_export.h and
// slot_import.h). Plain values; slot_codec.h gives them bytes.
//
//   owner                                    target
//   SlotOffer  --------------------------->                 may they come?
//           <---------------------------  SlotAccept, SlotRefusal
//   SlotRows ... ------------------------->                 batches, in rounds: first all rows of the slots,
//           <---------------------------  SlotRowsAck ...   and then those that have changed
//   SlotConfirm  ------------------------->                 that was a round: is all of it safe?
//           <---------------------------  SlotReady         it is on disk, and on replicas
//   (once before writes to the slots wait, for what comes then to be little, and once when nothing
//   is written any more)
//   SlotGrant ... ------------------------>                 they are yours: until a claim is heard of
//
// A primary also asks another one whether its shard serves some slots, by a SlotOffer with
// Purpose::kQuery. SlotAccept says yes, and ends that conversation.
//
// All carry the session that the first message named; those of another are ignored, but for a
// grant, which says everything itself. Rows count only within their connection, which keeps their order
// and loses none. Any other message may be lost, doubled or late.
//
// Thread safety: values.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "storage/base/hlc.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

/// Drawn at random by the side that connects. Never 0.
using SlotSessionId = uint64_t;

/// So many batches may be on their way, or wait at the target.
inline constexpr uint64_t kMaxBatchesInFlight = 4;

struct SlotOffer {
  enum class Purpose : uint8_t {
    kMove,
    kQuery,
    kReunion,  // a move of split slots (ShardSlots::split): the target keeps the keys that only it has
  };

  SlotSessionId session = 0;
  Purpose purpose = Purpose::kMove;
  SlotRanges slots;
};

struct SlotAccept {
  SlotSessionId session = 0;
  /// Rows with a version up to this one would lose at the target, for example against a flush.
  HlcStamp floor = 0;
};

struct SlotRefusal {
  SlotSessionId session = 0;
  bool later = false;  // it may be asked again
  std::string reason;
};

/// A piece of a batch (storage/merge/moves/row_batch.h). The last piece says what is known of the batch.
struct SlotRows {
  SlotSessionId session = 0;
  bool is_last = false;
  bool is_paced = false;     // OutgoingBatch::is_paced
  uint64_t ended_round = 0;  // of which this is the last batch; 0: more of its round follow
  std::string bytes;
};

/// Also sent after each step of a long batch, as a sign of life.
struct SlotRowsAck {
  SlotSessionId session = 0;
  uint64_t batches = 0;  // that the target has stored, of this connection
};

struct SlotConfirm {
  SlotSessionId session = 0;
  uint64_t round = 0;  // that has ended
};

struct SlotReady {
  SlotSessionId session = 0;
  uint64_t round = 0;
};

struct SlotGrant {
  SlotSessionId session = 0;
  SlotRanges slots;
  uint64_t epoch = 0;  // of the claim that the new owner's has to be above
};

using SlotMessage = std::variant<SlotOffer, SlotAccept, SlotRefusal, SlotConfirm, SlotReady,
                                 SlotGrant, SlotRows, SlotRowsAck>;

}  // namespace syntropy

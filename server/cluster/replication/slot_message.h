// Messages between the owner of slots and the primary that they are to go to (slot_export.h and
// slot_import.h in server/cluster/moves). Plain values; replication_codec.h gives them bytes.
//
//   owner                                    target
//   SlotOffer  --------------------------->                 may they come?
//           <---------------------------  SlotAccept, SlotRefusal
//   Ask, ReplyAck ... -------------------->                 rounds of a comparison (comparison.h),
//           <---------------------------  Reply, AskAck ... each over all rows of the slots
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
// grant, which says everything itself. Every message may be lost, doubled or late.
//
// Thread safety: values.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "server/cluster/replication/message.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

struct SlotOffer {
  enum class Purpose : uint8_t {
    kMove,
    kQuery,
    kReunion,  // a move of split slots (ShardSlots::split): the target keeps the keys that only it has
  };

  ReplicationSessionId session = 0;
  Purpose purpose = Purpose::kMove;
  SlotRanges slots;
  /// The owner's newest flush. The target removes its rows of the slots up to this version, because they may be
  /// copies of flushed rows.
  HlcStamp flushed = 0;
};

struct SlotAccept {
  ReplicationSessionId session = 0;
  /// Rows with a version up to this one would lose at the target, for example against a flush.
  HlcStamp floor = 0;
};

struct SlotRefusal {
  ReplicationSessionId session = 0;
  bool later = false;  // it may be asked again
  std::string reason;
};

struct SlotConfirm {
  ReplicationSessionId session = 0;
  uint64_t round = 0;  // that has ended
};

struct SlotReady {
  ReplicationSessionId session = 0;
  uint64_t round = 0;
};

struct SlotGrant {
  ReplicationSessionId session = 0;
  SlotRanges slots;
  uint64_t epoch = 0;  // of the claim that the new owner's has to be above
};

using SlotMessage =
    std::variant<SlotOffer, SlotAccept, SlotRefusal, SlotConfirm, SlotReady, SlotGrant>;

}  // namespace syntropy

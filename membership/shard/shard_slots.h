// ShardSlots: the slots of a shard, as a part of its config (shard_config.h).
//
// Gossip may be out of date, so a shard serves only what a majority of its members has stored
// here. A slot changes hands in three steps, and each is committed before the next begins:
//
//   1. the target   expect()   rows may come from that shard
//   2. the source   give()     it serves the slot no more, and grants it until the target claims it
//   3. the target   take()     on a grant that it expects
//
// So no two shards serve a slot, whichever primaries fail in between.
//
//   slots   := served:ranges leaving:ranges leaving_to:20 arriving:shares
//              [orphaned:ranges split:shares]       unless both are empty
//   shares  := count:varint (shard:20 ranges)*
//   ranges  := as in storage/base/slot_ranges.h
//
// Thread safety: a value.
#pragma once

#include <string>
#include <vector>

#include "membership/base/node_id.h"
#include "storage/base/coding.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

struct ShardSlots {
  /// Slots about which this shard deals with another one.
  struct Share {
    NodeId shard;
    SlotRanges slots;  // not empty
    bool operator==(const Share&) const = default;
  };

  SlotRanges served = {};
  SlotRanges leaving = {};           // none of `served`
  NodeId leaving_to = {};            // a shard; no node if nothing is leaving
  std::vector<Share> arriving = {};  // no slot is in two of them; no node: from any shard
  /// Not served here, though this shard may have the only copy of some of their keys. Those rows stay
  /// while the slots have no owner, and are set aside when another shard serves the slots.
  SlotRanges orphaned = {};
  /// Among `served`. Version 1 was stopped while it migrated them key by key, so the other shard has some
  /// of their keys. Requests for them wait until a move has brought the rest there.
  std::vector<Share> split = {};

  /// `slots` are served, and nothing is leaving.
  void give(const SlotRanges& slots, const NodeId& shard);
  /// The slots have arrived elsewhere, or stay here.
  void end_leaving(const SlotRanges& slots);
  void expect(const SlotRanges& slots, const NodeId& from);
  void end_arriving(const SlotRanges& slots);
  /// Whether each of the slots is served here, or expected from that shard.
  bool may_take(const SlotRanges& slots, const NodeId& from) const;
  void take(const SlotRanges& slots);
  /// Those of the slots that are served become orphaned.
  void orphan(const SlotRanges& slots);
  void end_split(const SlotRanges& slots);
  SlotRanges split_slots() const;

  bool operator==(const ShardSlots&) const = default;
};

void encode(const ShardSlots& slots, std::string* out);
/// Reads to the end. False if the bytes are not what encode() writes.
bool decode_shard_slots(ByteReader* reader, ShardSlots* slots);

}  // namespace syntropy

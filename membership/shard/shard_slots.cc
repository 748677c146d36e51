#include "membership/shard/shard_slots.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {
namespace {

bool decode_slot_ranges(ByteReader* reader, SlotRanges* slots) {
  Result<SlotRanges> decoded = SlotRanges::decode(reader);
  if (decoded.ok()) *slots = std::move(*decoded);
  return decoded.ok();
}

bool decode_shard_id(ByteReader* reader, NodeId* shard) {
  std::string_view bytes;
  if (!reader->read_bytes(NodeId::kBytes, &bytes)) return false;
  *shard = *NodeId::from_bytes(bytes);
  return true;
}

void encode_shares(const std::vector<ShardSlots::Share>& shares, std::string* out) {
  put_varint64(out, shares.size());
  for (const ShardSlots::Share& share : shares) {
    out->append(share.shard.bytes());
    share.slots.encode(out);
  }
}

bool decode_shares(ByteReader* reader, std::vector<ShardSlots::Share>* shares) {
  uint64_t count = 0;
  if (!reader->read_varint64(&count) || count > kSlotCount) return false;
  while (shares->size() < count) {
    ShardSlots::Share& share = shares->emplace_back();
    if (!decode_shard_id(reader, &share.shard) || !decode_slot_ranges(reader, &share.slots) ||
        share.slots.empty()) {
      return false;
    }
  }
  return true;
}

void remove_from_shares(const SlotRanges& slots, std::vector<ShardSlots::Share>* shares) {
  for (ShardSlots::Share& share : *shares) share.slots.remove(slots);
  std::erase_if(*shares, [](const ShardSlots::Share& share) { return share.slots.empty(); });
}

}  // namespace

void ShardSlots::give(const SlotRanges& slots, const NodeId& shard) {
  assert(served.contains(slots) && leaving.empty());
  served.remove(slots);
  end_split(slots);
  leaving = slots;
  leaving_to = shard;
}

void ShardSlots::end_leaving(const SlotRanges& slots) {
  leaving.remove(slots);
  if (leaving.empty()) leaving_to = NodeId();
}

void ShardSlots::expect(const SlotRanges& slots, const NodeId& from) {
  end_arriving(slots);
  if (!slots.empty()) arriving.push_back({from, slots});
}

void ShardSlots::end_arriving(const SlotRanges& slots) { remove_from_shares(slots, &arriving); }

bool ShardSlots::may_take(const SlotRanges& slots, const NodeId& from) const {
  SlotRanges rest = slots.difference(served);
  for (const Share& arrival : arriving) {
    if (!arrival.shard || arrival.shard == from) rest.remove(arrival.slots);
  }
  return rest.empty();
}

void ShardSlots::take(const SlotRanges& slots) {
  end_arriving(slots);
  end_leaving(slots);
  orphaned.remove(slots);
  served.add(slots);
}

void ShardSlots::orphan(const SlotRanges& slots) {
  orphaned.add(served.intersection(slots));
  served.remove(slots);
  end_split(slots);
}

void ShardSlots::end_split(const SlotRanges& slots) { remove_from_shares(slots, &split); }

SlotRanges ShardSlots::split_slots() const {
  SlotRanges slots;
  for (const Share& share : split) slots.add(share.slots);
  return slots;
}

void encode(const ShardSlots& slots, std::string* out) {
  slots.served.encode(out);
  slots.leaving.encode(out);
  out->append(slots.leaving_to.bytes());
  encode_shares(slots.arriving, out);
  if (slots.orphaned.empty() && slots.split.empty()) return;
  slots.orphaned.encode(out);
  encode_shares(slots.split, out);
}

bool decode_shard_slots(ByteReader* reader, ShardSlots* slots) {
  *slots = {};
  if (!decode_slot_ranges(reader, &slots->served) || !decode_slot_ranges(reader, &slots->leaving) ||
      !decode_shard_id(reader, &slots->leaving_to) || !decode_shares(reader, &slots->arriving) ||
      slots->served.intersects(slots->leaving) || slots->leaving.empty() != !slots->leaving_to) {
    return false;
  }
  if (reader->at_end()) return true;
  return decode_slot_ranges(reader, &slots->orphaned) && decode_shares(reader, &slots->split) &&
         !(slots->orphaned.empty() && slots->split.empty()) &&
         !slots->served.intersects(slots->orphaned) && slots->served.contains(slots->split_slots());
}

}  // namespace syntropy

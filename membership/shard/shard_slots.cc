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

}  // namespace

void ShardSlots::give(const SlotRanges& slots, const NodeId& shard) {
  assert(served.contains(slots) && leaving.empty());
  served.remove(slots);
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

void ShardSlots::end_arriving(const SlotRanges& slots) {
  for (Arrival& arrival : arriving) arrival.slots.remove(slots);
  std::erase_if(arriving, [](const Arrival& arrival) { return arrival.slots.empty(); });
}

bool ShardSlots::may_take(const SlotRanges& slots, const NodeId& from) const {
  SlotRanges rest = slots.difference(served);
  for (const Arrival& arrival : arriving) {
    if (!arrival.from || arrival.from == from) rest.remove(arrival.slots);
  }
  return rest.empty();
}

void ShardSlots::take(const SlotRanges& slots) {
  end_arriving(slots);
  end_leaving(slots);
  served.add(slots);
}

void encode(const ShardSlots& slots, std::string* out) {
  slots.served.encode(out);
  slots.leaving.encode(out);
  out->append(slots.leaving_to.bytes());
  put_varint64(out, slots.arriving.size());
  for (const ShardSlots::Arrival& arrival : slots.arriving) {
    out->append(arrival.from.bytes());
    arrival.slots.encode(out);
  }
}

bool decode_shard_slots(ByteReader* reader, ShardSlots* slots) {
  uint64_t count = 0;
  if (!decode_slot_ranges(reader, &slots->served) || !decode_slot_ranges(reader, &slots->leaving) ||
      !decode_shard_id(reader, &slots->leaving_to) || !reader->read_varint64(&count) ||
      count > kSlotCount || slots->served.intersects(slots->leaving)) {
    return false;
  }
  slots->arriving.clear();
  while (slots->arriving.size() < count) {
    ShardSlots::Arrival& arrival = slots->arriving.emplace_back();
    if (!decode_shard_id(reader, &arrival.from) || !decode_slot_ranges(reader, &arrival.slots) ||
        arrival.slots.empty()) {
      return false;
    }
  }
  return slots->leaving.empty() == !slots->leaving_to;
}

}  // namespace syntropy

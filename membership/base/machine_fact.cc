#include "membership/base/machine_fact.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr char kFrontTag = 1;
constexpr char kNodeTag = 2;

void put_flag_byte(std::string* out, std::initializer_list<bool> flags) {
  unsigned byte = 0;
  unsigned bit = 0;
  for (const bool flag : flags) byte |= (flag ? 1U : 0U) << bit++;
  out->push_back(static_cast<char>(byte));
}

bool read_flag_byte(ByteReader* reader, std::initializer_list<bool*> flags) {
  uint8_t byte = 0;
  if (!reader->read_u8(&byte)) return false;
  unsigned bit = 0;
  for (bool* const flag : flags) *flag = (byte >> bit++ & 1U) != 0;
  return byte >> bit == 0;
}

bool read_varints(ByteReader* reader, std::initializer_list<uint64_t*> numbers) {
  return std::ranges::all_of(numbers, [reader](uint64_t* to) { return reader->read_varint64(to); });
}

bool read_node_ids(ByteReader* reader, std::initializer_list<NodeId*> ids) {
  for (NodeId* const id : ids) {
    std::string_view bytes;
    if (!reader->read_bytes(NodeId::kBytes, &bytes)) return false;
    *id = *NodeId::from_bytes(bytes);
  }
  return true;
}

bool read_slot_ranges(ByteReader* reader, SlotRanges* slots) {
  Result<SlotRanges> read = SlotRanges::decode(reader);
  if (read.ok()) *slots = std::move(*read);
  return read.ok();
}

void put_front(std::string* out, const FrontFact& front) {
  assert(front.leaving.size() <= kMaxLeavingMachines);
  put_flag_byte(out,
                {front.is_founder, front.is_stopping, front.allows_placement, front.has_free_port});
  for (const uint64_t number : {front.folders, front.shards, front.lost_after_ms, front.started_ms,
                                front.disk_bytes, front.used_bytes, uint64_t{front.leaving.size()}})
    put_varint64(out, number);
  for (const NodeId& machine : front.leaving) out->append(machine.bytes());
  const PlacementStep& order = front.order;
  out->push_back(static_cast<char>(order.kind));
  for (const NodeId& id : {order.shard, order.machine, order.node, order.to_shard})
    out->append(id.bytes());
  order.slots.encode(out);
}

bool read_front(ByteReader* reader, FrontFact* front) {
  uint64_t leaving = 0;
  if (!read_flag_byte(reader, {&front->is_founder, &front->is_stopping, &front->allows_placement,
                               &front->has_free_port}) ||
      !read_varints(reader,
                    {&front->folders, &front->shards, &front->lost_after_ms, &front->started_ms,
                     &front->disk_bytes, &front->used_bytes, &leaving}) ||
      leaving > kMaxLeavingMachines) {
    return false;
  }
  front->leaving.resize(leaving);
  for (NodeId& machine : front->leaving) {
    if (!read_node_ids(reader, {&machine})) return false;
  }
  PlacementStep& order = front->order;
  uint8_t kind = 0;
  if (!reader->read_u8(&kind) || kind > static_cast<uint8_t>(PlacementStep::Kind::kAwait))
    return false;
  order.kind = static_cast<PlacementStep::Kind>(kind);
  return read_node_ids(reader, {&order.shard, &order.machine, &order.node, &order.to_shard}) &&
         read_slot_ranges(reader, &order.slots);
}

void put_node(std::string* out, const NodeFact& node) {
  assert(node.error.size() <= kMaxStepErrorBytes);
  put_flag_byte(out, {node.counts, node.holds_slots, node.is_archived});
  out->push_back(0);
  put_varint64(out, node.store_bytes);
  put_varint64(out, node.rows);
  out->append(node.moving_to.bytes());
  node.moving.encode(out);
  out->push_back(static_cast<char>(node.error.size()));
  out->append(node.error);
}

bool read_node(ByteReader* reader, NodeFact* node) {
  uint8_t unused = 0;
  uint8_t length = 0;
  std::string_view error;
  if (!read_flag_byte(reader, {&node->counts, &node->holds_slots, &node->is_archived}) ||
      !reader->read_u8(&unused) || !read_varints(reader, {&node->store_bytes, &node->rows}) ||
      !read_node_ids(reader, {&node->moving_to}) || !read_slot_ranges(reader, &node->moving) ||
      !reader->read_u8(&length) || !reader->read_bytes(length, &error)) {
    return false;
  }
  node->error = error;
  return std::ranges::all_of(error, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace

std::string encode(const MachineFact& fact) {
  std::string bytes(1, fact.front ? kFrontTag : kNodeTag);
  if (fact.front) {
    put_front(&bytes, *fact.front);
  } else {
    bytes.append(fact.machine.bytes());
    put_node(&bytes, fact.node);
  }
  return bytes;
}

std::optional<MachineFact> machine_fact_of(const MemberRecord& member) {
  const std::string_view bytes = member.value(EntryKey::kMachine);
  if (bytes.empty()) return std::nullopt;
  ByteReader reader(bytes.substr(1));
  MachineFact fact;
  const bool is_read = is_front(member)
                           ? read_front(&reader, &fact.front.emplace())
                           : bytes[0] == kNodeTag && read_node_ids(&reader, {&fact.machine}) &&
                                 read_node(&reader, &fact.node);
  return is_read && reader.at_end() ? std::optional(std::move(fact)) : std::nullopt;
}

bool is_front(const MemberRecord& member) {
  return member.value(EntryKey::kMachine).starts_with(kFrontTag);
}

}  // namespace syntropy

#include "membership/formation/declaration.h"

#include <array>
#include <cassert>
#include <utility>

#include "membership/base/facts.h"
#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr std::array kDeclarationFlags = {&Declaration::is_answer, &Declaration::has_joined,
                                          &Declaration::has_keys, &Declaration::knows_you,
                                          &Declaration::has_forgotten_you};

}  // namespace

std::string encode(const Declaration& declaration) {
  const DeclaredShape& shape = declaration.shape;
  assert(valid_host(shape.set_name));
  unsigned flags = 0;
  for (size_t bit = 0; bit < kDeclarationFlags.size(); ++bit) {
    if (declaration.*kDeclarationFlags[bit]) flags |= 1U << bit;
  }
  std::string out(1, static_cast<char>(flags));
  put_fixed64_le(&out, declaration.token);
  out.append(1, static_cast<char>(shape.set_name.size())).append(shape.set_name);
  for (const uint32_t count : {shape.shards, shape.replicas, shape.databases}) {
    put_fixed32_le(&out, count);
  }
  put_fixed16_le(&out, declaration.bus_port);
  put_fixed32_le(&out, declaration.priority);
  put_fixed64_le(&out, declaration.roster);
  out.append(declaration.shard.bytes()).append(declaration.assignment.primary.bytes());
  declaration.assignment.slots.encode(&out);
  return out;
}

Result<Declaration> decode_declaration(std::string_view bytes) {
  Declaration declaration;
  DeclaredShape& shape = declaration.shape;
  ByteReader reader(bytes);
  uint8_t flags = 0;
  uint8_t length = 0;
  std::string_view text;
  reader.read_u8(&flags);
  reader.read_fixed64_le(&declaration.token);
  if (reader.read_u8(&length) && reader.read_bytes(length, &text)) shape.set_name = text;
  for (uint32_t* const count : {&shape.shards, &shape.replicas, &shape.databases}) {
    reader.read_fixed32_le(count);
  }
  reader.read_fixed16_le(&declaration.bus_port);
  reader.read_fixed32_le(&declaration.priority);
  reader.read_fixed64_le(&declaration.roster);
  for (NodeId* const id : {&declaration.shard, &declaration.assignment.primary}) {
    if (reader.read_bytes(NodeId::kBytes, &text)) *id = *NodeId::from_bytes(text);
  }
  Result<SlotRanges> slots = SlotRanges::decode(&reader);
  if (!slots.ok() || !reader.at_end() || flags >> kDeclarationFlags.size() != 0 ||
      !valid_host(shape.set_name)) {
    return Status::corruption("a declaration is ill-formed");
  }
  declaration.assignment.slots = std::move(*slots);
  for (size_t bit = 0; bit < kDeclarationFlags.size(); ++bit) {
    declaration.*kDeclarationFlags[bit] = (flags >> bit & 1) != 0;
  }
  return declaration;
}

}  // namespace syntropy

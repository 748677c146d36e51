// Declaration: what a node says to a seed, and what the seed answers (formation.h). It is taken from any
// node that knows the secret, and makes no node a member.
//
//   declaration := flags:u8 token:u64 name:text shards:u32 replicas:u32 databases:u32 bus_port:u16
//                  priority:u32 roster:u64 shard:id primary:id slots
//   text        := length:u8 byte*
//   flags: 1 an answer, 2 has joined, 4 has keys, 8 knows you, 16 has forgotten you
//   Integers are little-endian, and slots are as in storage/base/slot_ranges.h.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "membership/base/node_id.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

/// What the options of a node declare.
struct DeclaredShape {
  std::string set_name = {};  // of the characters of a host; empty: a cluster
  uint32_t shards = 0;        // 0: the cluster is made by hand
  uint32_t replicas = 0;      // of each primary
  uint32_t databases = 1;

  bool is_set() const { return !set_name.empty(); }
  bool operator==(const DeclaredShape&) const = default;
};

/// What a new member becomes. With neither a primary nor slots, it waits.
struct Assignment {
  NodeId primary = {};
  SlotRanges slots = {};
};

struct Declaration {
  bool is_answer = false;
  uint64_t token = 0;  // an answer repeats it
  DeclaredShape shape = {};
  uint16_t bus_port = 0;
  uint32_t priority = 0;    // PlaceFact::priority; 0: the node never becomes a primary
  bool has_joined = false;  // it owns slots, or knows other nodes
  bool has_keys = false;
  bool knows_you = false;
  bool has_forgotten_you = false;
  /// A hash of the nodes at all its seeds. 0: one of them hasn't answered, or has joined.
  uint64_t roster = 0;
  NodeId shard = {};           // no node: it has neither slots nor a primary
  Assignment assignment = {};  // for the receiver, from the owner of slot 0
};

std::string encode(const Declaration& declaration);
/// kCorruption if the bytes are not what encode() writes.
Result<Declaration> decode_declaration(std::string_view bytes);

}  // namespace syntropy

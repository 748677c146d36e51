// MachineFact: what the front of a machine, or one of its nodes, gossips as EntryKey::kMachine.
// docs/internals/machines.md explains the parts.
//
//   machine := 1 front | 2 id node                    id: of the node's front
//   front   := flags:u8 folders shards lost_after_ms started_ms disk_bytes used_bytes count id* step
//              flags: 1 founder, 2 stopping, 4 allows placement, 8 has a free port
//   step    := kind:u8 shard:id machine:id node:id to_shard:id slots
//   node    := flags:u8 unused:u8 store_bytes rows moving_to:id slots length:u8 error
//              flags: 1 counts, 2 holds slots, 4 archived
//   Other numbers are varints, and slots are as in storage/base/slot_ranges.h.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/base/entry.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

inline constexpr size_t kMaxLeavingMachines = 64;
inline constexpr size_t kMaxStepErrorBytes = 255;

/// One change of the layout. Carrying it out twice does no more than carrying it out once.
struct PlacementStep {
  enum class Kind : uint8_t {
    kNone,
    kStart,    // the front of `machine` starts an empty node
    kAdd,      // `node`, an empty node of `machine`, becomes a replica in `shard`
    kDrop,     // the primary of `shard` forgets the member `node`
    kDismiss,  // the planner forgets `node`, which has no data: a front, or a node without slots
    kLead,     // `node` takes over from the primary of `shard`
    kMove,     // the primary of `shard` moves `slots` to `to_shard`
    kAwait,    // `node` of `shard` catches up, or removes the rows of slots that have left
  };

  Kind kind = Kind::kNone;
  NodeId shard = {};
  NodeId machine = {};  // that `node` is on
  NodeId node = {};
  NodeId to_shard = {};
  SlotRanges slots = {};

  explicit operator bool() const { return kind != Kind::kNone; }
  bool operator==(const PlacementStep&) const = default;
};

struct FrontFact {
  bool is_founder = false;  // its first node takes all slots; false again once they have an owner
  bool is_stopping = false;
  bool allows_placement = true;  // machine-placement
  bool has_free_port = false;
  /// Of nodes, also retired ones. A front that has yet to look says 1, so that it founds nothing.
  uint64_t folders = 1;
  uint64_t shards = 1;         // machine-shards
  uint64_t lost_after_ms = 0;  // machine-lost-after; 0: never
  uint64_t started_ms = 0;     // Unix time; 0: it has yet to look at its folders
  uint64_t disk_bytes = 0;     // of its volume; 0: not known
  uint64_t used_bytes = 0;
  std::vector<NodeId> leaving = {};  // the machines that this front was told to remove
  PlacementStep order = {};          // only the planner has one

  bool operator==(const FrontFact&) const = default;
};

struct NodeFact {
  bool counts = false;       // it has caught up, and votes in a shard of several members
  bool holds_slots = false;  // it serves slots, or has rows of slots that come or go
  bool is_archived = false;  // an archiver takes its commits, or has it stand by
  uint64_t store_bytes = 0;
  uint64_t rows = 0;      // that its present copy or move has brought
  NodeId moving_to = {};  // the shard to which it moves slots; no node: it moves none
  SlotRanges moving = {};
  std::string error = {};  // why its part of the planner's step has failed; printable ASCII

  bool operator==(const NodeFact&) const = default;
};

struct MachineFact {
  std::optional<FrontFact> front = {};  // unset: the fact is of a node
  NodeId machine = {};                  // of a node: the id of its front
  NodeFact node = {};

  bool operator==(const MachineFact&) const = default;
};

/// The fact must be within the limits above.
std::string encode(const MachineFact& fact);
/// Unset if the member is on no machine, or its entry is not what encode() writes.
std::optional<MachineFact> machine_fact_of(const MemberRecord& member);
/// Whether the member is a front. It reads only one byte.
bool is_front(const MemberRecord& member);

}  // namespace syntropy

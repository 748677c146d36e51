// MachineLayout: which machine has which node of which shard, as one node sees it at one moment.
//
// Invariants
//   1. Machines, shards and spares are in the order of their ids.
//   2. A shard has at least one member, and its primary comes first.
//
// Thread safety: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/machine_fact.h"

namespace syntropy {

/// Of each key, on as many machines.
inline constexpr size_t kMachineCopies = 3;

struct MachineLayout {
  /// From the best to the worst.
  enum class State : uint8_t {
    kUp,
    kSilent,  // it may return. Or it has only just returned, or is about to stop
    kLost,    // it has been silent for longer than machine-lost-after
  };

  struct Machine {
    NodeId id;  // of its front
    std::string address = {};
    std::string zone = {};
    State state = State::kUp;
    std::optional<TimeMs> silent_since = {};  // of the front; unset: it is heard
    bool is_leaving = false;
    bool has_free_port = true;
    bool has_folders = false;
    uint64_t disk_bytes = 0;  // 0: not known
    uint64_t used_bytes = 0;

    bool operator==(const Machine&) const = default;
  };

  struct Node {
    NodeId id;
    size_t machine = 0;  // index
    std::string address = {};
    State state = State::kUp;                 // the worse of its own and its machine's
    std::optional<TimeMs> silent_since = {};  // of the node itself; unset: it is heard
    bool may_lead = true;
    NodeFact fact = {};

    /// Whether it has all rows of its shard, and votes.
    bool is_complete() const { return !silent_since && fact.counts; }
    bool operator==(const Node&) const = default;
  };

  struct Shard {
    NodeId id;
    std::vector<Node> members = {};
    SlotRanges slots = {};
    bool has_primary = true;  // false: its first member is silent, or is a replica

    const Node& primary() const { return members.front(); }
    bool operator==(const Shard&) const = default;
  };

  std::vector<Machine> machines;
  std::vector<Shard> shards;
  /// Empty nodes that are alone in their shards. Such a shard has only its id and its primary.
  std::vector<Shard> spares;
  std::vector<std::string> unmanaged;  // the addresses of the members that are on no machine
  size_t shards_per_machine = 1;
  uint64_t lost_after_ms = 0;            // 0: never, or not while so many machines are silent
  std::optional<size_t> paused_by = {};  // the index of a machine that has `machine-placement no`
  bool has_all_slots = true;

  /// Null if there is none.
  const Machine* find_machine(const NodeId& id) const;
  /// Also a spare's. Null if there is none.
  const Shard* find_shard(const NodeId& id) const;
  /// Also a spare. Null if there is none.
  const Node* find_node(const NodeId& id) const;
  /// By machine: how many members of shards it has, and how many of them are primaries with slots.
  std::vector<size_t> count_members() const;
  std::vector<size_t> count_primaries() const;
  /// On how many machines the shard has a complete member.
  static size_t count_copies(const Shard& shard);

  bool operator==(const MachineLayout&) const = default;
};

}  // namespace syntropy

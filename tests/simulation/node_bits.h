// Sets of the nodes of a simulation, and when each node was last in such a set.
//
// Thread safety: values.
#pragma once

#include <array>
#include <bit>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <string>

#include "membership/base/entry.h"

namespace syntropy::testing {

/// Bit i stands for the node with index i.
using NodeBits = uint32_t;
inline constexpr size_t kMaxWatchedNodes = 32;

constexpr NodeBits bit_of(size_t index) {
  assert(index < kMaxWatchedNodes);
  return NodeBits{1} << index;
}
constexpr bool has_node(NodeBits nodes, size_t index) { return (nodes & bit_of(index)) != 0; }
constexpr size_t count_nodes(NodeBits nodes) { return static_cast<size_t>(std::popcount(nodes)); }

/// Such as " 0 2".
inline std::string node_numbers(NodeBits nodes) {
  std::string text;
  for (size_t i = 0; i < kMaxWatchedNodes; ++i) {
    if (has_node(nodes, i)) text += " " + std::to_string(i);
  }
  return text;
}

class NodeTimes {
 public:
  void note(NodeBits nodes, TimeMs now) {
    for (; nodes != 0; nodes &= nodes - 1) ends_[std::countr_zero(nodes)] = now + 1;
  }
  /// The nodes that were noted at that time or later.
  NodeBits since(TimeMs time) const {
    NodeBits nodes = 0;
    for (size_t i = 0; i < ends_.size(); ++i) {
      if (ends_[i] > time) nodes |= bit_of(i);
    }
    return nodes;
  }

 private:
  std::array<TimeMs, kMaxWatchedNodes> ends_{};  // one more than the last time; 0: never
};

}  // namespace syntropy::testing

#include "server/cluster/replication/commit_point.h"

#include <algorithm>

namespace syntropy {

std::optional<uint64_t> counted_offset(const NodeId& node, const Leadership& leadership,
                                       const LogProgress& progress) {
  const FollowerProgress* const follower = progress.find(node);
  if (follower == nullptr) return std::nullopt;
  // A node that is recovering may have forgotten its promise of a higher term.
  if (follower->promise != Promise{leadership.term, false}) return std::nullopt;
  return follower->offset;
}

CommitPoint commit_point(const NodeId& self, const Leadership& leadership,
                         const LogProgress& progress) {
  // One more than the offset, so that 0 stands for none.
  const auto end_of = [&](const NodeId& node) -> uint64_t {
    if (node == self) return CommitPoint::kWholeLog + 1;
    const std::optional<uint64_t> offset = counted_offset(node, leadership, progress);
    return offset ? *offset + 1 : 0;
  };
  const ShardConfig& config = leadership.config;
  const uint64_t majority = config.majority_value(end_of);
  uint64_t all = majority;
  for (const NodeId& node : config.members) all = std::min(all, end_of(node));
  for (const NodeId& node : config.former) all = std::min(all, end_of(node));
  CommitPoint point{leadership.term};
  if (majority != 0) point.majority = majority - 1;
  if (all != 0) point.all = all - 1;
  return point;
}

}  // namespace syntropy

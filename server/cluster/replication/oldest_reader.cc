#include "server/cluster/replication/oldest_reader.h"

#include <algorithm>

#include "membership/base/announced_formats.h"

namespace syntropy {
namespace {

template <class IsReader>
OldestReader oldest_among(const Membership& membership, const IsReader& is_reader) {
  OldestReader oldest;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id == membership.self()) continue;
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!is_reader(member->id, role.ok() ? *role : RoleFact())) continue;
    const FormatLevel level = formats_read_by(*member);
    if (level < oldest.level) oldest = {level, member->id};
  }
  return oldest;
}

}  // namespace

OldestReader oldest_reader(const Membership& membership, std::span<const NodeId> shards,
                           std::span<const NodeId> followers) {
  return oldest_among(membership, [&](const NodeId& node, const RoleFact& role) {
    return (role.shard && std::ranges::count(shards, role.shard) != 0) ||
           role.primary == membership.self() || std::ranges::count(followers, node) != 0;
  });
}

OldestReader oldest_reader_in(const Membership& membership, const NodeId& shard) {
  return oldest_among(membership,
                      [&](const NodeId&, const RoleFact& role) { return role.shard == shard; });
}

}  // namespace syntropy

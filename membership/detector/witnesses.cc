#include "membership/detector/witnesses.h"

#include <algorithm>

namespace syntropy {
namespace {

constexpr size_t kMostOwnersToHear = 3;

}  // namespace

void Witnesses::await(const NodeId& self, TimeMs until) {
  self_ = self;
  until_ = until;
}

void Witnesses::heard(const NodeId& node) {
  if (waiting()) heard_.insert(node);
}

void Witnesses::tick(TimeMs now) {
  if (now >= until_) *this = {};
}

bool Witnesses::allow_lease(const NodeId& node, const SlotMap& map) const {
  if (!waiting()) return true;
  if (heard_.empty()) return false;  // the map itself may be out of date
  const size_t owners = std::max<size_t>(map.owner_count(), 1);
  const auto witnesses = std::ranges::count_if(
      heard_, [&](const NodeId& other) { return other != node && map.owns_slots(other); });
  return static_cast<size_t>(witnesses) >= std::min((owners - 1) / 2, kMostOwnersToHear);
}

std::vector<NodeId> Witnesses::missing(const SlotMap& map) const {
  if (!waiting()) return {};
  std::vector<NodeId> owners = map.owners();
  std::erase(owners, self_);
  const auto allowed = [&](const NodeId& owner) { return allow_lease(owner, map); };
  if (std::ranges::all_of(owners, allowed)) return {};
  std::erase_if(owners, [this](const NodeId& owner) { return heard_.contains(owner); });
  return owners;
}

}  // namespace syntropy

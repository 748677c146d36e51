#include "membership/detector/roster.h"

#include <utility>

namespace syntropy {

size_t Roster::members_below(const NodeId& id) const {
  size_t low = 0;
  size_t high = size();
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    if (this->id(middle) < id) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

VoterSet Roster::voters() const {
  VoterSet::Words words((size() + 63) / 64);
  for (size_t rank = 0; rank < size(); ++rank) {
    if (votes(rank)) words[rank / 64] |= uint64_t{1} << rank % 64;
  }
  return VoterSet(std::move(words));
}

std::optional<size_t> Roster::rank_of(const NodeId& id) const {
  const size_t rank = members_below(id);
  if (rank == size() || this->id(rank) != id) return std::nullopt;
  return rank;
}

}  // namespace syntropy

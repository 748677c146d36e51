#include "storage/types/algebra/member_lookup.h"

#include <algorithm>

#include "storage/row/score.h"
#include "storage/types/spread_collection.h"

namespace syntropy {

std::optional<double> MemberLookup::score_of(std::string_view name) {
  if (way_ == Way::kParts) choose_way();
  const bool is_scored = has_scores(members_.kind());
  if (way_ == Way::kTable) {
    const std::optional<size_t> number = names_.find(name);
    if (!number) return std::nullopt;
    return is_scored ? scores_[*number] : 1;
  }
  if (!is_scored) return members_.contains(name) ? std::optional(1.0) : std::nullopt;
  const std::optional<RowView> member = members_.find(name);
  return member ? std::optional(decode_score(member->payload)) : std::nullopt;
}

void MemberLookup::choose_way() {
  const SpreadCollection* const spread = members_.spread();
  if (spread == nullptr) {
    way_ = Way::kOnlyParts;
    return;
  }
  const uint64_t size = spread->size();
  if (std::max(++lookups_, certain_) < size / SpreadCollection::kMembersPerRead) return;
  const uint64_t scores = has_scores(members_.kind()) ? size : 0;
  const uint64_t bytes = NameTable::bytes_for(size, spread->name_bytes()) + scores * sizeof(double);
  way_ = bytes <= budget_bytes_ ? Way::kTable : Way::kOnlyParts;
  if (way_ != Way::kTable) return;
  budget_bytes_ -= bytes;
  names_.reserve(size, spread->name_bytes());
  scores_.reserve(scores);
  spread->list_members([&](std::string_view name, const RowView& member) {
    if (names_.add(name).second && scores != 0) scores_.push_back(decode_score(member.payload));
  });
}

}  // namespace syntropy

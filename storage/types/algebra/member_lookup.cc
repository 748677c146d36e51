#include "storage/types/algebra/member_lookup.h"

#include <algorithm>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/row/score.h"
#include "storage/types/spread_collection.h"

namespace syntropy {

std::optional<double> MemberLookup::score_of(std::string_view name) {
  if (!RequestBudget::current().take_pass(name.size())) return std::nullopt;
  if (way_ == Way::kReads) choose_way();
  const bool is_scored = has_scores(members_.kind());
  if (way_ == Way::kTable) {
    const std::optional<size_t> number = names_.find(name);
    if (!number) return std::nullopt;
    return is_scored ? scores_[*number] : 1;
  }
  ++lookups_;
  if (!is_scored) {
    const SpreadCollection* const spread = members_.spread();
    const bool is_member =
        spread != nullptr ? is_in_directory(spread->directory(), name) : members_.contains(name);
    return is_member ? std::optional(1.0) : std::nullopt;
  }
  ++reads_;
  const std::optional<RowView> member = members_.find(name);
  return member ? std::optional(decode_score(member->payload)) : std::nullopt;
}

bool MemberLookup::is_in_directory(const PartDirectory& directory, std::string_view name) {
  const uint64_t number = directory.page_of(name);
  if (std::exchange(page_number_, number) != number) {
    page_ = directory.read(number);
    ++reads_;
  }
  return std::ranges::find(page_.names, name) != page_.names.end();
}

// The first lookups show how many of the certain ones will need a read.
uint64_t MemberLookup::expected_reads() const {
  constexpr uint64_t kSampledLookups = 1024;
  if (has_scores(members_.kind())) return std::max(reads_ + 1, certain_);
  return lookups_ < kSampledLookups ? reads_ : std::max(reads_, certain_ / lookups_ * reads_);
}

void MemberLookup::choose_way() {
  const SpreadCollection* const spread = members_.spread();
  if (spread == nullptr) {
    way_ = Way::kOnlyReads;
    return;
  }
  const uint64_t size = spread->size();
  const uint64_t scores = has_scores(members_.kind()) ? size : 0;
  // An estimate: putting a page's names into a table, and finding them there, costs two more reads.
  const uint64_t reads_for_table =
      scores != 0 ? size / SpreadCollection::kMembersPerRead : 3 * spread->pages();
  if (expected_reads() < reads_for_table) return;
  const uint64_t bytes = NameTable::bytes_for(size, spread->name_bytes()) + scores * sizeof(double);
  way_ = bytes <= budget_bytes_ ? Way::kTable : Way::kOnlyReads;
  if (way_ != Way::kTable) return;
  budget_bytes_ -= bytes;
  names_.reserve(size, spread->name_bytes());
  scores_.reserve(scores);
  spread->list_members([&](std::string_view name, const RowView& member) {
    if (names_.add(name).second && scores != 0) scores_.push_back(decode_score(member.payload));
  });
}

}  // namespace syntropy

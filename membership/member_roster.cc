#include "membership/member_roster.h"

#include "membership/base/facts.h"

namespace syntropy {

void MemberRoster::apply(const MemberChange& change) {
  if (change.before == nullptr || change.after == nullptr) cache_.reset();
  if (change.after == nullptr) {
    members_.erase(change.id());
  } else {
    members_.put(change.after);
  }
}

uint64_t MemberRoster::incarnation(size_t rank) const {
  return fact_or_default<IncarnationFact>(members_.at(rank)->value(EntryKey::kIncarnation))
      .incarnation;
}

VoterSet MemberRoster::voters() const {
  RosterCache& cached = *cache();
  if (!cached.voters || cached.electorate != slots_.owners_hash()) {
    cached.electorate = slots_.owners_hash();
    cached.voters = Roster::voters();
  }
  return *cached.voters;
}

std::shared_ptr<RosterCache> MemberRoster::cache() const {
  if (cache_ == nullptr) cache_ = std::make_shared<RosterCache>();
  return cache_;
}

}  // namespace syntropy

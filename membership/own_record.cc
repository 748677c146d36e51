#include "membership/own_record.h"

#include <algorithm>
#include <cassert>
#include <string>

#include "membership/base/facts.h"

namespace syntropy {
namespace {

// How many versions are reserved at once: with an entry every second, a write to the disk an hour.
constexpr EntryVersion kVersionBlock = 4096;

}  // namespace

void OwnRecord::recall() {
  const MemberRecord& own = *gossip_.own();
  const auto told = decode_fact<IncarnationFact>(own.value(EntryKey::kIncarnation));
  if (told.ok()) incarnation_ = told->incarnation;
  joined_ms_ = std::max(joined_ms_, join_stamp(own));
}

void OwnRecord::recall_machine() {
  const std::optional<MachineFact> stored = machine_fact_of(*gossip_.own());
  if (!machine_ || !machine_->front || !stored || !stored->front) return;
  machine_->front->is_founder = stored->front->is_founder;
  machine_->front->leaving = stored->front->leaving;
}

void OwnRecord::introduce(TimeMs now) {
  assert(!joining_.listening());
  gossip_.speak(version_bound_, now);
  // Other nodes keep an entry until its owner writes it anew, also if the owner has left its machine.
  if (machine_ || !gossip_.own()->value(EntryKey::kMachine).empty())
    tell(EntryKey::kMachine, machine_ ? encode(*machine_) : std::string(), now);
  set_incarnation(incarnation_ + 1, now);
  set_joined(joined_ms_, now);
}

void OwnRecord::tell(EntryKey key, std::string_view value, TimeMs now) {
  if (!joining_.listening()) gossip_.set_own(key, value, now);
}

bool OwnRecord::reserve_versions() {
  const EntryVersion told = gossip_.own()->max_version;
  if (told <= version_bound_) return false;
  version_bound_ = told + kVersionBlock;
  return true;
}

void OwnRecord::set_incarnation(uint64_t incarnation, TimeMs now) {
  incarnation_ = incarnation;
  tell(EntryKey::kIncarnation, encode(IncarnationFact{incarnation_}), now);
}

void OwnRecord::set_joined(uint64_t joined_ms, TimeMs now) {
  joined_ms_ = joined_ms;
  tell(EntryKey::kJoined, encode_join_stamp(joined_ms_), now);
}

bool OwnRecord::set_machine(const MachineFact& fact, TimeMs now) {
  assert(machine_ && fact.front.has_value() == machine_->front.has_value());
  const FrontFact before = std::exchange(machine_, fact).value_or(fact).front.value_or(FrontFact());
  const FrontFact after = fact.front.value_or(FrontFact());
  tell(EntryKey::kMachine, encode(fact), now);
  return after.is_founder != before.is_founder || after.leaving != before.leaving;
}

}  // namespace syntropy

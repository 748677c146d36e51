#include "membership/forgotten_members.h"

#include <algorithm>
#include <cassert>

namespace syntropy {

std::vector<NodeStamp> forgotten_by(const MemberRecord& member) {
  auto fact = decode_fact<ForgottenFact>(member.value(EntryKey::kForgotten));
  return fact.ok() ? std::move(fact->forgotten) : std::vector<NodeStamp>();
}

void ForgottenMembers::start(TimeMs now, TimeMs node_timeout_ms) {
  const MemberList members = gossip_.members();  // a copy, because keep_out() removes members
  for (const MemberRecordPtr& member : members) {
    note_lister(*member);
    for (const NodeStamp& listed : forgotten_by(*member)) keep_out(listed, now, node_timeout_ms);
  }
}

void ForgottenMembers::on_change(const MemberChange& change) {
  if (!change.keys.contains(EntryKey::kForgotten)) return;
  listers_.erase(change.id());
  if (change.after != nullptr) note_lister(*change.after);
  if (change.id() != gossip_.self()) lists_changed_ = true;
}

void ForgottenMembers::note_lister(const MemberRecord& member) {
  // An empty list takes one byte.
  if (member.value(EntryKey::kForgotten).size() > 1) listers_.insert(member.id);
}

void ForgottenMembers::lift_unlisted() {
  if (!std::exchange(lists_changed_, false)) return;
  gossip_.lift_forgotten([this](const NodeId& node) { return stamp_of(node) == 0; });
}

void ForgottenMembers::tick(TimeMs now) {
  std::erase_if(spared_until_, [&](const auto& spared) {
    if (now < spared.second) return false;
    remove_if_listed(spared.first);
    return true;
  });
}

TimeMs ForgottenMembers::next_deadline() const {
  TimeMs next = UINT64_MAX;
  for (const auto& [node, until] : spared_until_) next = std::min(next, until);
  return next;
}

void ForgottenMembers::add_own(const NodeStamp& forgotten) {
  std::vector<NodeStamp>& list = own_.forgotten;
  const auto known = std::ranges::find(list, forgotten.node, &NodeStamp::node);
  if (known != list.end()) {
    known->stamp = std::max(known->stamp, forgotten.stamp);
    return;
  }
  if (list.size() == kMaxForgotten)
    list.erase(std::ranges::min_element(list, {}, &NodeStamp::stamp));
  list.insert(std::ranges::upper_bound(list, forgotten), forgotten);
  assert(list.size() <= kMaxForgotten);
}

uint64_t ForgottenMembers::stamp_of(const NodeId& node) const {
  uint64_t stamp = 0;
  const auto search = [&](const std::vector<NodeStamp>& list) {
    const auto listed = std::ranges::find(list, node, &NodeStamp::node);
    if (listed != list.end()) stamp = std::max(stamp, listed->stamp);
  };
  search(own_.forgotten);  // it may not be published yet
  for (const NodeId& lister : listers_) {
    if (const MemberRecordPtr* member = gossip_.members().find(lister))
      search(forgotten_by(**member));
  }
  return stamp;
}

void ForgottenMembers::keep_out(const NodeStamp& forgotten, TimeMs now, TimeMs node_timeout_ms) {
  if (forgotten.node == gossip_.self()) return;
  if (needed_(forgotten.node)) {
    spared_until_.try_emplace(forgotten.node, now + 2 * node_timeout_ms);
  } else {
    gossip_.forget(forgotten.node, forgotten.stamp);
  }
}

void ForgottenMembers::reconsider(const NodeId& node) {
  if (node != gossip_.self() && !needed_(node)) remove_if_listed(node);
}

void ForgottenMembers::remove_if_listed(const NodeId& node) {
  if (const uint64_t stamp = stamp_of(node); stamp != 0) gossip_.forget(node, stamp);
}

}  // namespace syntropy

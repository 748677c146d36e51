#include "server/cluster/settings/settings_driver.h"

#include <cassert>
#include <utility>

#include "server/cluster/broadcasts.h"

namespace syntropy {

SettingsDriver::SettingsDriver(Transport& transport, SharedSettings* settings)
    : transport_(transport), settings_(settings) {
  if (settings != nullptr) exchange_.emplace(*settings);
}

Status SettingsDriver::on_message(const Membership& membership, const NodeId& from,
                                  std::string_view payload) {
  if (!exchange_ || membership.members().find(from) == nullptr) return {};
  is_due_ = true;
  return exchange_->step(from, payload);
}

void SettingsDriver::await(SettingsGoal goal, SettingsExchange::Done done) {
  assert(exchange_);
  is_due_ = true;
  exchange_->await(goal, std::move(done));
}

bool SettingsDriver::review(const Membership& membership, bool needs_majority,
                            TimeMs node_timeout_ms) {
  if (!exchange_) return false;
  const bool leads = !membership.primary() && !membership.epochs().slots.empty();
  const NodeId& primary = membership.primary();
  const bool reaches_primary = primary && membership.liveness(primary) == Liveness::kAlive;
  const bool has_other_role =
      leads != view_.leads || primary != view_.primary || reaches_primary != view_.reaches_primary;
  const uint64_t revision = settings_->revision();
  const TimeMs now = transport_.now();
  if (!is_due_ && !has_other_role && revision == revision_ && now < exchange_->next_deadline())
    return false;
  is_due_ = false;
  revision_ = revision;
  view_ = {needs_majority, leads, primary, reaches_primary, {}, node_timeout_ms};
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id == membership.self()) continue;
    view_.others.push_back({member->id, membership.liveness(member->id) == Liveness::kAlive});
  }
  const bool was_current = exchange_->is_current();
  exchange_->tick(view_, now);
  for (auto& [to, message] : exchange_->take_sends()) {
    if (!membership.yields_to_twin())
      transport_.send(locate_member(membership, to), kUsersType, std::move(message));
  }
  return exchange_->is_current() != was_current;
}

}  // namespace syntropy

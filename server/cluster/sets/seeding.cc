#include "server/cluster/sets/seeding.h"

#include <algorithm>
#include <utility>

#include "rpc/host_cache.h"
#include "server/cluster/broadcasts.h"
#include "server/cluster/holds_keys.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

bool has_slots_or_primary(const Membership& membership) {
  return membership.primary() || !membership.epochs().slots.empty();
}

}  // namespace

void Seeding::begin(Membership& membership, const FormationOptions& options) {
  membership_ = &membership;
  formation_.emplace(membership, random_, [this] { return holds_keys(keyspace_); });
  formation_->set_options(options);
}

Status Seeding::on_message(const Remote& from, std::string_view payload) {
  const Result<Declaration> declaration = decode_declaration(payload);
  if (!declaration.ok()) return declaration.status();
  // The node must not look ready between taking its place and the next tick.
  const bool had_slots_or_primary = has_slots_or_primary(*membership_);
  formation_->step(from.id, from.address.host, *declaration, transport_.now());
  send();
  if (!had_slots_or_primary && has_slots_or_primary(*membership_)) publish_problems();
  return {};
}

bool Seeding::on_unreachable(const Peer& peer, Unreachable kind, const Status& why) {
  const auto& [host, port] = peer.address;
  if (!peer.id) {
    return formation_->on_dial_failed(host, port, kind == Unreachable::kItself ? Status() : why,
                                      transport_.now());
  }
  if (kind == Unreachable::kOtherNode) formation_->on_other_node(host, port);
  send();
  return false;
}

void Seeding::tick(TimeMs now) {
  if (now < formation_->next_deadline()) return;
  for (const std::string& host : formation_->take_lookups(now)) look_up(host, now);
  formation_->tick(now);
  send();
  publish_problems();
}

void Seeding::publish_problems() {
  std::vector<FormationProblem> found = formation_->problems();
  const std::lock_guard lock(mutex_);
  for (const FormationProblem& problem : found) {
    const bool is_expected = problem.kind == FormationProblem::Kind::kForming;
    if (!is_expected && !std::ranges::contains(problems_, problem))
      logger().warn("seeds: {}", problem.text);
  }
  problems_ = std::move(found);
}

void Seeding::look_up(const std::string& host, TimeMs now) {
  HostCache* const cache = transport_.host_cache();
  if (cache == nullptr) return formation_->on_resolved(host, std::vector{host});
  cache->resolve(host, now,
                 [this, host](const ResolvedHost& ips) { formation_->on_resolved(host, ips); });
}

void Seeding::send() {
  for (const Formation::Send& one : formation_->take_sends()) {
    if (membership_->yields_to_twin()) return;
    const Peer to =
        one.to ? locate_member(*membership_, one.to) : Peer{{}, {one.seed.host, one.seed.bus_port}};
    transport_.send(to, kDeclarationType, encode(one.message));
  }
}

std::vector<FormationProblem> Seeding::problems() const {
  const std::lock_guard lock(mutex_);
  return problems_;
}

}  // namespace syntropy

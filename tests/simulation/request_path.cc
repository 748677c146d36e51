#include "tests/simulation/request_path.h"

#include <utility>
#include <vector>

#include "server/execution/admission.h"
#include "server/execution/reply_gate.h"

namespace syntropy::testing {
namespace {

std::optional<Admitted> admit_request(SimNode& node, std::optional<std::string_view> key,
                                      const Wish& wish) {
  if (!node.running() || (wish.writes && node.is_frozen())) return std::nullopt;
  const std::shared_ptr<const Routing> routing = node.cluster().gate().routing();
  const NodeState state{
      .in_cluster = true,
      .routing = routing.get(),
      .may_serve = node.may_serve(),
      .has_lease = node.has_lease(),
      .write_acks = wish.acks,
      .disk = node.engine().health(),
      .is_disk_full = node.is_at_reserve(),
      .pause = node.clients_wait() ? NodeState::Pause::kWrites : NodeState::Pause::kNone};
  const uint32_t flags = wish.writes ? kWrite : kReadOnly;
  Request request{.flags = flags,
                  .all_flags = flags,
                  .writes = wish.writes,
                  .may_write = wish.writes,
                  .needs_room = wish.writes && !wish.only_deletes};
  if (key) request.keys.add(*key, node.keyspace().feeds(), 0);
  if (admit(request, own_client(), state).action != Admission::Action::kRun) return std::nullopt;
  return Admitted{&node, routing, node.began(), guarantee_of(request, wish.acks, *routing)};
}

}  // namespace

std::optional<Admitted> admit_at(SimNode& node, std::string_view key, const Wish& wish) {
  return admit_request(node, key, wish);
}

std::optional<Admitted> admit_flush_at(SimNode& node) {
  return admit_request(node, std::nullopt, {.only_deletes = true});
}

std::optional<Admitted> admit_anywhere(World& world, std::string_view key, const Wish& wish) {
  std::vector<Admitted> admitted;
  for (const auto& node : world.nodes()) {
    if (const auto request = admit_at(*node, key, wish)) admitted.push_back(*request);
  }
  if (admitted.empty()) return std::nullopt;
  return admitted[world.random().below(admitted.size())];
}

bool may_still_execute(const Admitted& request) {
  const SimNode& node = *request.node;
  return node.running() && node.began() == request.began && node.may_serve() && !node.is_frozen();
}

Status execute_admitted(const Admitted& request, const std::function<void(Tick&)>& command) {
  return request.node->write(request.routing->generation, [&](Tick& tick) {
    tick.note_expired_keys();
    if (request.guarantee.is_early_write) tick.note_early_reply();
    command(tick);
  });
}

void when_released(SimNode& node, bool wrote, const Guarantee& guarantee,
                   std::function<void()> reply, TimeMs timeout_ms) {
  const Commit commit{.status = node.engine().health(),
                      .applied = true,
                      .wrote = wrote,
                      .point = node.work().sync_point()};
  const GateWaits waits{
      .copies =
          [&node, timeout_ms](const Copies& wanted, GateWaits::Done done) {
            node.cluster().await(wanted, timeout_ms, std::move(done));
          },
      .sync = [&node](Durability::Point,
                      GateWaits::Done done) { node.work().when_durable(std::move(done)); }};
  const Copies copies = copies_for(guarantee, node.cluster().slot_offsets(), node.cluster().gate());
  await_gate(ReplyGate(commit, copies), waits,
             [&node, wrote, reply = std::move(reply)](const ReplyGate& gate) {
               if (gate.is_open() && (wrote || node.engine().health().ok())) reply();
             });
}

}  // namespace syntropy::testing

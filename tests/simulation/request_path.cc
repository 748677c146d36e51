#include "tests/simulation/request_path.h"

#include <utility>
#include <vector>

#include "server/execution/admission.h"
#include "server/execution/reply_gate.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kAcksTimeoutMs = 800;

}  // namespace

std::optional<Admitted> admit_at(SimNode& node, std::string_view key) {
  if (!node.running()) return std::nullopt;
  const std::shared_ptr<const Routing> routing = node.cluster().gate().routing();
  const NodeState state{
      .in_cluster = true,
      .routing = routing.get(),
      .may_serve = node.may_serve(),
      .disk = node.engine().health(),
      .pause = node.clients_wait() ? NodeState::Pause::kWrites : NodeState::Pause::kNone};
  Request request{.flags = kWrite, .all_flags = kWrite, .writes = true, .may_write = true};
  request.keys.add(key);
  Admission admission = admit(request, own_client(), state);
  if (admission.action == Admission::Action::kLookUp) {
    Tick tick(node.keyspace());
    tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
    request.keys.note_lookup(tick.get(0, key.substr(0, key.find(kElementBorder))).has_value());
    admission = admit(request, own_client(), state);
  }
  if (admission.action != Admission::Action::kRun) return std::nullopt;
  return Admitted{&node, routing->generation, node.began()};
}

std::optional<Admitted> admit_anywhere(World& world, std::string_view key) {
  std::vector<Admitted> admitted;
  for (const auto& node : world.nodes()) {
    if (const std::optional<Admitted> request = admit_at(*node, key)) admitted.push_back(*request);
  }
  if (admitted.empty()) return std::nullopt;
  return admitted[world.random().below(admitted.size())];
}

bool may_still_execute(const Admitted& request) {
  const SimNode& node = *request.node;
  return node.running() && node.began() == request.began && node.may_serve();
}

Status execute_admitted(const Admitted& request, const std::function<void(Tick&)>& command) {
  return request.node->write(request.generation, command);
}

void when_released(SimNode& node, bool wrote, WriteAcks acks, std::function<void()> reply) {
  const Commit commit{.status = node.engine().health(),
                      .applied = true,
                      .wrote = wrote,
                      .point = node.work().sync_point()};
  const GateWaits waits{
      .copies =
          [&node](WriteAcks wanted, GateWaits::Done done) {
            node.cluster().await(wanted, kAcksTimeoutMs, std::move(done));
          },
      .sync = [&node](Durability::Point,
                      GateWaits::Done done) { node.work().when_durable(std::move(done)); }};
  await_gate(ReplyGate(commit, acks), waits,
             [&node, wrote, reply = std::move(reply)](const ReplyGate& gate) {
               if (gate.is_open() && (wrote || node.engine().health().ok())) reply();
             });
}

}  // namespace syntropy::testing

#include "tests/simulation/request_path.h"

#include <utility>
#include <vector>

namespace syntropy::testing {
namespace {

constexpr TimeMs kAcksTimeoutMs = 800;

}  // namespace

std::optional<Admitted> admit_at(SimNode& node, uint16_t slot) {
  if (!node.serves(slot)) return std::nullopt;
  return Admitted{&node, node.generation(), node.began()};
}

std::optional<Admitted> admit_anywhere(World& world, uint16_t slot) {
  std::vector<Admitted> admitted;
  for (const auto& node : world.nodes()) {
    if (const std::optional<Admitted> request = admit_at(*node, slot)) admitted.push_back(*request);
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

void when_durable(SimNode& node, std::function<void()> reply) {
  node.work().when_durable([reply = std::move(reply)](const Status& durable) {
    if (durable.ok()) reply();
  });
}

void when_copied(SimNode& node, WriteAcks acks, std::function<void()> reply) {
  node.cluster().await(acks, kAcksTimeoutMs, [reply = std::move(reply)](const Status& held) {
    if (held.ok()) reply();
  });
}

}  // namespace syntropy::testing

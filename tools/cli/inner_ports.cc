#include "tools/cli/inner_ports.h"

#include <algorithm>
#include <utility>

#include "server/cluster/cluster_plan.h"
#include "server/services/health/info_fields.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

bool answers_with_id(NodeAddress address, uint16_t port, const std::string& id) {
  constexpr double kProbeTimeoutS = 1;  // a firewall may drop what it doesn't pass on
  address.port = port;
  address.timeout_s = std::min(address.timeout_s, kProbeTimeoutS);
  Result<NodeConnection> node = NodeConnection::open(address);
  const Result<std::string> told = node.ok() ? node->call_text({"CLUSTER", "MYID"}) : node.status();
  return told.ok() && *told == id;
}

}  // namespace

void InnerPorts::learn(NodeConnection& node) {
  const Result<std::string> info = node.call_text({"CLUSTER", "INFO"});
  if (!info.ok()) return;
  const std::string ports = field_text(parse_info(*info), "cluster_listening_ports");
  const Result<std::string> text =
      ports.empty() ? std::string() : node.call_text({"CLUSTER", "NODES"});
  const auto listed = text.ok() ? parse_cluster_nodes(*text) : text.status();
  if (!listed.ok()) return;
  std::vector<Member> members;
  for (const ClusterMember& member : *listed) {
    const size_t at = ports.find(member.id + "=");
    if (at == std::string::npos) continue;
    const auto listening = leading_number<uint16_t>(ports.substr(at + member.id.size() + 1));
    members.push_back({member.id, member.host, member.port, listening, member.failed});
  }
  const std::lock_guard lock(mutex_);
  members_ = std::move(members);
}

std::vector<InnerPorts::Member> InnerPorts::members_at(const NodeAddress& announced) const {
  std::vector<Member> found;
  for (const Member& member : members_) {
    if (member.announced != announced.port || member.is_down) continue;
    if (member.host == announced.host) return {member};
    found.push_back(member);  // the address may have the member's hostname
  }
  return found;
}

NodeAddress InnerPorts::reachable(NodeAddress announced) {
  const std::string name = announced.text();
  std::unique_lock lock(mutex_);
  if (const auto known = reached_.find(name); known != reached_.end()) {
    announced.port = known->second;
    return announced;
  }
  const std::vector<Member> members = members_at(announced);
  const bool was_inside = is_inside_;
  lock.unlock();
  for (const bool is_inside : {was_inside, !was_inside}) {
    for (const Member& member : members) {
      const uint16_t port = is_inside ? member.listening : member.announced;
      if (!answers_with_id(announced, port, member.id)) continue;
      lock.lock();
      is_inside_ = is_inside;
      announced.port = reached_[name] = port;
      return announced;
    }
  }
  return announced;
}

}  // namespace syntropy

#include "tools/cli/cluster_client.h"

#include <algorithm>
#include <atomic>
#include <thread>

namespace syntropy {

Result<RespReply> ClusterClient::ask(const ClusterMember& node, const RespCommand& command) {
  const NodeAddress address = at(node);
  Result<NodeConnection> connection = NodeConnection::open(address);
  if (!connection.ok()) return connection.status();
  Result<RespReply> reply = connection->ask(command);
  if (reply.ok()) return reply;
  return Status::unavailable(address.text() + ": " + std::string(reply.status().message()));
}

ClusterMember ClusterClient::entry() {
  ClusterMember member;
  member.myself = true;
  return member;
}

void ClusterClient::learn_ports() {
  if (Result<NodeConnection> node = NodeConnection::open(entry_); node.ok()) ports_->learn(*node);
}

ClusterClient ClusterClient::through(const ClusterMember& member) const {
  ClusterClient client(at(member));
  client.ports_ = ports_;
  return client;
}

Result<std::vector<ClusterMember>> ClusterClient::members() {
  Result<std::vector<ClusterMember>> members = members_at(entry());
  if (!members.ok()) return members;
  learn_ports();
  for (ClusterMember& member : *members) {
    if (member.host.empty()) member.host = entry_.host;
  }
  return members;
}

NodeAddress ClusterClient::at(const ClusterMember& member) const {
  NodeAddress address = entry_;
  if (member.myself) return address;
  address.socket.clear();
  address.host = member.host;
  address.port = member.port;
  return ports_->reachable(address);
}

NodeReport ClusterClient::report_of(const ClusterMember& member) const {
  if (!can_be_asked(member)) return {member};
  Result<NodeConnection> node = NodeConnection::open(at(member));
  const Result<std::string> info =
      node.ok() ? node->call_text({"INFO", "default", "problems"}) : node.status();
  if (!info.ok()) return {member, {}, std::string(info.status().message())};
  return {member, parse_info(*info)};
}

std::vector<HealthProblem> ClusterClient::problems(
    const std::vector<ClusterMember>& members) const {
  constexpr size_t kMaxThreads = 32;  // nodes that hang take their timeouts side by side
  std::vector<NodeReport> reports(members.size());
  std::atomic<size_t> next = 0;
  const auto ask_members = [&] {
    for (size_t i = next++; i < members.size(); i = next++) reports[i] = report_of(members[i]);
  };
  std::vector<std::thread> threads(std::min(kMaxThreads, members.size()));
  for (std::thread& thread : threads) thread = std::thread(ask_members);
  for (std::thread& thread : threads) thread.join();
  return cluster_problems(reports);
}

}  // namespace syntropy

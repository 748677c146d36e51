#include "tools/cli/cluster_client.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "rpc/crypto.h"

namespace syntropy {

Result<std::vector<ClusterMember>> ClusterClient::members() const {
  const Result<std::string> text = ask(entry_, {"CLUSTER", "NODES"});
  if (!text.ok()) return text.status();
  Result<std::vector<ClusterMember>> members = parse_cluster_nodes(*text);
  if (!members.ok()) return members;
  for (ClusterMember& member : *members) {
    if (member.host.empty()) member.host = entry_.host;
  }
  return members;
}

NodeAddress ClusterClient::at(const std::string& host, uint16_t port) const {
  NodeAddress address = entry_;
  address.socket.clear();
  address.host = host;
  address.port = port;
  return address;
}

Result<NodeAddress> ClusterClient::at(const std::string& text) const {
  const Result<Endpoint> endpoint = parse_endpoint(text);
  if (!endpoint.ok() || endpoint->kind != Endpoint::Kind::kNode) {
    return Status::invalid_argument("'" + text + "' is not a host:port");
  }
  return at(endpoint->address.host, endpoint->address.port);
}

NodeReport ClusterClient::report_of(const ClusterMember& member) const {
  if (!can_be_asked(member)) return {member};
  Result<NodeConnection> node = NodeConnection::open(member.myself ? entry_ : at(member));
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

Result<std::string> ClusterClient::ask(const NodeAddress& address,
                                       const std::vector<std::string>& words) {
  Result<NodeConnection> node = NodeConnection::open(address);
  if (!node.ok()) return node.status();
  const Result<std::string> text = node->call_text(words);
  if (text.ok()) return text;
  return Status::unavailable(address.text() + ": " + std::string(text.status().message()));
}

namespace {

// nullopt: the node stores none.
Result<std::optional<std::string>> secret_at(const NodeAddress& node) {
  const Result<std::string> secret = ClusterClient::ask(node, {"CLUSTER", "SECRET"});
  if (secret.ok()) return std::optional(*secret);
  for (const std::string_view reason : {"'cluster-secret'", "unknown subcommand"}) {
    if (secret.status().message().find(reason) != reason.npos) return std::optional<std::string>();
  }
  return secret.status();
}

}  // namespace

Result<bool> give_new_secret(const std::vector<NodeAddress>& nodes) {
  for (const NodeAddress& node : nodes) {
    const auto present = secret_at(node);
    if (!present.ok()) return present.status();
    if (!*present) return false;
  }
  const std::string secret = secure_random_hex(64);
  for (const NodeAddress& node : nodes) {
    if (const Status set = ClusterClient::tell(node, {"CLUSTER", "SECRET", secret}); !set.ok())
      return set;
  }
  return true;
}

Status copy_secret(const NodeAddress& member, const NodeAddress& added) {
  const auto secret = secret_at(member);
  const auto present = secret.ok() ? secret_at(added) : secret.status();
  if (!present.ok() || !*present || !*secret) return present.status();
  return ClusterClient::tell(added, {"CLUSTER", "SECRET", **secret});
}

}  // namespace syntropy

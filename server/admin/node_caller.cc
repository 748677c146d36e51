#include "server/admin/node_caller.h"

namespace syntropy {

Result<std::string> NodeCaller::ask_text(const ClusterMember& node, const RespCommand& command) {
  Result<RespReply> reply = ask(node, command);
  if (!reply.ok()) return reply.status();
  return std::move(reply->text);
}

Result<std::vector<ClusterMember>> NodeCaller::members_at(const ClusterMember& node) {
  const Result<std::string> text = ask_text(node, {"CLUSTER", "NODES"});
  if (!text.ok()) return text.status();
  return parse_cluster_nodes(*text);
}

MachineView NodeCaller::machines_at(const ClusterMember& node) {
  // Any other node would count an error for each time that it is asked.
  if (!parse_info(reply_text(ask(node, {"INFO", "cluster"}))).contains("machine_role")) return {};
  return MachineView::read(reply_text(ask(node, {"CLUSTER", "MACHINES"})));
}

Result<bool> NodeCaller::is_serving(const ClusterMember& node) {
  const Result<std::string> info = ask_text(node, {"CLUSTER", "INFO"});
  if (!info.ok()) return info.status();
  return info->find("cluster_state:ok") != std::string::npos;
}

Result<std::optional<std::string>> NodeCaller::stored_secret(const ClusterMember& node) {
  const Result<std::string> secret = ask_text(node, {"CLUSTER", "SECRET"});
  if (secret.ok()) return std::optional(*secret);
  if (secret.status().message().contains("'cluster-secret'")) return std::optional<std::string>();
  return secret.status();
}

std::string_view reply_text(const Result<RespReply>& reply) {
  return reply.ok() ? std::string_view(reply->text) : std::string_view();
}

std::vector<InfoFields> reply_maps(const Result<RespReply>& reply) {
  std::vector<InfoFields> maps;
  if (!reply.ok()) return maps;
  for (const RespReply& element : reply->elements) {
    const std::vector<std::string> words = element.flattened();
    InfoFields& fields = maps.emplace_back();
    for (size_t i = 0; i + 1 < words.size(); i += 2) fields.emplace(words[i], words[i + 1]);
  }
  return maps;
}

}  // namespace syntropy

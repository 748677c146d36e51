// ClusterNode (cluster_node.h): messages that it carries for others: Pub/Sub, and changes of users.
#include "server/cluster/cluster_node.h"

namespace syntropy {

bool ClusterNode::publish(std::string channel, std::string message, bool to_shard) {
  std::string payload = encode_publication({std::move(channel), std::move(message), to_shard});
  if (payload.size() > transport_.message_limit()) return false;
  post([this, payload = std::move(payload), to_shard] {
    if (membership_->yields_to_twin()) return;
    for (const MemberRecordPtr& member : membership_->members()) {
      if (member->id == membership_->self()) continue;
      if (to_shard) {
        const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
        if (!role.ok() || role->shard != membership_->shard()) continue;
      }
      transport_.send(locate(member->id), kPublicationType, payload);
    }
  });
  return true;
}

Status ClusterNode::on_publication(const NodeId& from, std::string_view payload) {
  const Result<Publication> publication = decode_publication(payload);
  if (!publication.ok()) return publication.status();
  if (options_.published && membership_->members().find(from) != nullptr) {
    options_.published(*publication);
  }
  return Status();
}

void ClusterNode::tell_users(std::string message, std::optional<uint64_t> turn) {
  post([this, message = std::move(message), turn] {
    if (membership_->yields_to_twin()) return;
    std::vector<NodeId> others;
    for (const MemberRecordPtr& member : membership_->members()) {
      if (member->id != membership_->self()) others.push_back(member->id);
    }
    if (turn && !others.empty()) others = {others[*turn % others.size()]};
    for (const NodeId& other : others) transport_.send(locate(other), kUsersType, message);
  });
}

Status ClusterNode::on_users(const NodeId& from, std::string_view payload) {
  if (!options_.hear_users || membership_->members().find(from) == nullptr) return Status();
  Result<std::vector<std::string>> answers = options_.hear_users(payload);
  if (!answers.ok()) return answers.status();
  for (std::string& answer : *answers) transport_.send(locate(from), kUsersType, std::move(answer));
  return Status();
}

}  // namespace syntropy

#include "server/cluster/broadcasts.h"

#include <utility>

#include "rpc/codec.h"

namespace syntropy {

Peer locate_member(const Membership& membership, const NodeId& node) {
  const MemberRecordPtr* const member = membership.members().find(node);
  if (member == nullptr) return {node, {}};
  auto address = fact_or_default<AddressFact>((*member)->value(EntryKey::kAddress));
  return {node, {std::move(address.host), address.bus_port}};
}

void send_ready(const Membership& membership, Transport& transport, const MembershipReady& ready) {
  for (const MembershipSend& send : ready.sends) {
    transport.send(locate_member(membership, send.to),
                   static_cast<uint8_t>(message_type(send.message)), encode_message(send.message));
  }
  for (const MeetSend& meet : ready.meets) {
    transport.send({NodeId(), {meet.host, meet.bus_port}}, static_cast<uint8_t>(MessageType::kMeet),
                   encode_message(meet.message));
  }
}

void send_publication(const Membership& membership, Transport& transport,
                      const std::string& payload, bool to_shard) {
  if (membership.yields_to_twin()) return;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id == membership.self()) continue;
    if (to_shard && membership.shard_of(member->id) != membership.shard()) continue;
    transport.send(locate_member(membership, member->id), kPublicationType, payload);
  }
}

void send_about_sites(const Membership& membership, Transport& transport,
                      const std::string& message, std::optional<uint64_t> turn) {
  if (membership.yields_to_twin()) return;
  std::vector<NodeId> others;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id != membership.self()) others.push_back(member->id);
  }
  if (turn && !others.empty()) others = {others[*turn % others.size()]};
  for (const NodeId& other : others)
    transport.send(locate_member(membership, other), kSitesType, message);
}

Status BroadcastListeners::receive(const Membership& membership, Transport& transport,
                                   const NodeId& from, uint8_t type,
                                   std::string_view payload) const {
  const bool is_member = membership.members().find(from) != nullptr;
  if (type == kPublicationType) {
    const Result<Publication> publication = decode_publication(payload);
    if (publication.ok() && published && is_member) published(*publication);
    return publication.status();
  }
  if (!is_member || !receive_sites) return {};
  Result<std::vector<std::string>> answers = receive_sites(from, payload);
  if (!answers.ok()) return answers.status();
  for (std::string& answer : *answers)
    transport.send(locate_member(membership, from), type, std::move(answer));
  return {};
}

}  // namespace syntropy

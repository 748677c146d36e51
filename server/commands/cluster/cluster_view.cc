#include "server/commands/cluster/cluster_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "rpc/codec.h"
#include "server/cluster/routing.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

ClusterView::Member view_member(const Membership& membership, const NodeId& id) {
  MemberView told = membership.member(id).value_or(MemberView());
  ClusterView::Member member;
  member.id = id;
  const bool gone = told.displaced && told.liveness != Liveness::kAlive;
  if (!gone) member.address = std::move(told.address);
  member.primary = told.role.primary;
  member.shard = told.role.shard;
  member.no_failover = told.role.no_failover;
  member.epoch = told.claim.epoch;
  member.offset = told.replication.offset;
  member.complete = told.replication.complete;
  member.liveness = told.liveness;
  member.contact = told.contact;
  if (!gone) member.place = std::move(told.place);
  if (id == membership.self()) {  // what it hasn't told anybody yet, it knows
    member.primary = membership.primary();
    member.shard = membership.shard();
    member.epoch = membership.epochs().config_epoch;
    member.contact = false;
  }
  return member;
}

std::vector<ClusterView::Member> awaited_nodes(const Membership& membership) {
  std::vector<ClusterView::Member> awaited;
  for (const PendingMeet& meet : membership.pending_meets()) {
    const bool twice = std::any_of(awaited.begin(), awaited.end(), [&](const auto& other) {
      return other.address.host == meet.host && other.address.bus_port == meet.bus_port;
    });
    if (twice) continue;
    SeededRandom random(meet.token);
    ClusterView::Member node;
    node.id = NodeId::random(random);
    node.address.host = meet.host;
    node.address.port = meet.port;
    node.address.bus_port = meet.bus_port;
    node.contact = true;
    awaited.push_back(std::move(node));
  }
  return awaited;
}

template <class Members>
auto find_member(Members& members, const NodeId& id) {
  const auto at =
      std::lower_bound(members.begin(), members.end(), id,
                       [](const auto& m, const NodeId& wanted) { return m.id < wanted; });
  return at != members.end() && at->id == id ? &*at : nullptr;
}

bool has_address(const ClusterView& view, const ClusterView::Member& member) {
  return member.id == view.self || !member.address.host.empty();
}

/// In Redis' order.
std::string flags_text(const ClusterView& view, const ClusterView::Member& member) {
  std::string flags;
  const auto add = [&flags](bool set, std::string_view name) {
    if (!set) return;
    if (!flags.empty()) flags.push_back(',');
    flags.append(name);
  };
  add(member.id == view.self, "myself");
  if (member.contact) {
    add(true, "handshake");
  } else {
    add(!member.primary, "master");
    add(bool{member.primary}, "slave");
  }
  add(member.liveness == Liveness::kSuspect, "fail?");
  add(member.liveness == Liveness::kFailed, "fail");
  add(!has_address(view, member), "noaddr");
  add(member.no_failover, "nofailover");
  return flags;
}

/// Slots whose owner is in that state.
uint32_t slots_of(const ClusterView& view, Liveness liveness) {
  uint32_t count = 0;
  for (const SlotRun& run : view.runs) {
    const ClusterView::Member* owner = view.find(run.owner);
    if (owner != nullptr && owner->liveness == liveness) count += run.range.count();
  }
  return count;
}

/// Redis' names, where it has such a message.
constexpr std::pair<MessageType, std::string_view> kMessageNames[] = {
    {MessageType::kPing, "ping"},
    {MessageType::kAck, "pong"},
    {MessageType::kMeet, "meet"},
    {MessageType::kVoteRequest, "auth-req"},
    {MessageType::kVote, "auth-ack"},
    {MessageType::kMfStart, "mfstart"},
    {MessageType::kGossipSyn, "gossip-syn"},
    {MessageType::kGossipAck, "gossip-ack"},
    {MessageType::kGossipPush, "gossip-push"},
    {MessageType::kGossipAgree, "gossip-agree"},
    {MessageType::kIndirectProbe, "indirect-probe"},
    {MessageType::kRelayedPing, "relayed-ping"},
    {MessageType::kRelayedAck, "relayed-ack"},
    {MessageType::kIndirectAck, "indirect-ack"},
    {MessageType::kBallotNews, "ballot"},
    {MessageType::kVoteRefusal, "auth-refusal"},
    {MessageType::kVoteWithdrawn, "auth-withdrawn"},
    {MessageType::kStanding, "standing"},
    {MessageType::kMfPaused, "mfpaused"},
    {MessageType::kMfCancel, "mfcancel"},
};

/// One direction: each type that occurred, then the sum.
void append_messages(const TransportStats& traffic, std::string_view direction,
                     uint64_t TransportStats::Traffic::*count, std::string* text) {
  for (const auto& [type, name] : kMessageNames) {
    const uint64_t messages = traffic.frames[static_cast<uint8_t>(type)].*count;
    if (messages == 0) continue;
    *text += fmt::format("cluster_stats_messages_{}_{}:{}\r\n", name, direction, messages);
  }
  uint64_t sum = 0;
  for (const TransportStats::Traffic& type : traffic.frames) sum += type.*count;
  *text += fmt::format("cluster_stats_messages_{}:{}\r\n", direction, sum);
}

// "id=port,...", of the members that announce another port than they listen on. It has no colon, at which
// clients split the lines of CLUSTER INFO.
std::string listening_ports_text(const ClusterView& view) {
  std::string text;
  for (const ClusterView::Member& member : view.members) {
    const PlaceFact& place = member.place;
    const uint16_t told = member.address.port;
    const uint16_t port = told == place.announced.tls ? place.listening.tls : place.listening.plain;
    if (port == 0 || port == told) continue;
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", member.id.hex(), port);
  }
  return text;
}

std::string_view reason_of(const ClusterView& view) {
  if (view.yields_to_twin) return "duplicate-node-id";
  return view.health == ClusterHealth::kUncovered ? "slots-not-covered" : "cut-off";
}

void reply_slots_node(const ClusterView::Member& member, ReplyWriter& reply) {
  const AddressFact& address = member.address;
  reply.array(4);
  reply.bulk(member.endpoint());
  reply.integer(address.port);
  reply.bulk(member.id.hex());
  reply.map(address.hostname.empty() ? 0 : 1);
  if (address.hostname.empty()) return;
  member.is_named ? reply.field("ip", address.host) : reply.field("hostname", address.hostname);
}

std::string_view shard_health(const ClusterView::Member& member) {
  if (member.liveness == Liveness::kFailed) return "fail";
  return member.primary && !member.complete ? "loading" : "online";
}

void reply_shard_node(const ClusterView::Member& member, ReplyWriter& reply) {
  const bool named = !member.address.hostname.empty();
  reply.map((named ? 8 : 7) + (member.place.zone.empty() ? 0 : 1));
  reply.field("id", member.id.hex());
  reply.field("port", member.address.port);
  reply.field("ip", member.address.host);
  reply.field("endpoint", member.endpoint());
  if (named) {
    reply.field("hostname", member.address.hostname);
  }
  reply.field("role", member.primary ? "replica" : "master");
  reply.field("replication-offset", member.offset);
  reply.field("health", shard_health(member));
  if (!member.place.zone.empty()) reply.field("availability-zone", member.place.zone);
}

}  // namespace

const ClusterView::Member* ClusterView::find(const NodeId& id) const {
  return find_member(members, id);
}

std::vector<const ClusterView::Member*> ClusterView::replicas_of(const NodeId& primary) const {
  std::vector<const Member*> replicas;
  for (const Member& member : members) {
    if (member.primary == primary && !member.contact) replicas.push_back(&member);
  }
  return replicas;
}

bool ClusterView::is_placeless(const Member& member) const {
  return member.is_on_machine && member.slots.empty() &&
         std::ranges::count(members, member.shard, &Member::shard) == 1;
}

NodeId ClusterView::leader_of(const Member& member) const {
  const Member* const primary = member.primary ? find(member.primary) : &member;
  if (primary == nullptr) return member.primary;
  const auto leads = [](const Member& one) {
    return !one.primary && !one.contact &&
           (one.liveness != Liveness::kFailed || !one.slots.empty());
  };
  if (leads(*primary) || !primary->shard) return primary->id;
  const auto successor = std::find_if(members.begin(), members.end(), [&](const Member& other) {
    return other.shard == primary->shard && leads(other);
  });
  return successor == members.end() ? primary->id : successor->id;
}

ClusterView view_cluster(const Membership& membership, TimeMs now) {
  ClusterView view;
  view.self = membership.self();
  view.awaited = awaited_nodes(membership);
  view.runs = membership.slots().view();
  view.epochs = membership.epochs();
  view.health = membership.health(now);
  view.yields_to_twin = membership.yields_to_twin();
  view.primaries_with_slots = membership.slots().owner_count();
  view.hash = membership.hash();
  view.members.reserve(membership.members().size() + 1);
  for (const MemberRecordPtr& record : membership.members()) {
    view.members.push_back(view_member(membership, record->id));
    view.members.back().is_on_machine = !record->value(EntryKey::kMachine).empty();
  }
  for (const SlotRun& run : view.runs) {
    ClusterView::Member* const owner = find_member(view.members, run.owner);
    if (owner != nullptr) owner->slots.add(run.range);
  }
  for (ClusterView::Member& member : view.members) {
    if (!member.primary) continue;
    const ClusterView::Member* const primary = view.find(member.primary);
    member.epoch = primary == nullptr ? 0 : primary->epoch;
  }
  return view;
}

void address_for_client(std::optional<bool> uses_tls, bool prefers_hostnames, ClusterView* view) {
  for (ClusterView::Member& member : view->members) {
    member.address.port = port_for(member.place, member.address.port, uses_tls);
    member.is_named = prefers_hostnames && !member.address.hostname.empty();
  }
}

NodesContext nodes_context(uint64_t wall_ms, const std::vector<LinkInfo>& links) {
  NodesContext context;
  context.wall_ms = wall_ms;
  for (const LinkInfo& link : links) {
    if (link.ready) context.linked.insert(link.peer);
  }
  return context;
}

std::string node_line(const ClusterView& view, const ClusterView::Member& member,
                      const NodesContext& context) {
  const AddressFact& address = member.address;
  const bool alive = member.liveness == Liveness::kAlive && !member.contact;
  const bool connected = member.id == view.self || alive || context.linked.contains(member.id);
  std::string line = fmt::format(
      "{} {}:{}@{}{}{} {} {} 0 {} {} {}", member.id.hex(), address.host, address.port,
      address.bus_port, address.hostname.empty() ? "" : ",", address.hostname,
      flags_text(view, member), member.primary ? member.primary.hex() : "-",
      alive ? context.wall_ms : 0, member.epoch, connected ? "connected" : "disconnected");
  if (!member.slots.empty()) line.append(" ").append(member.slots.text());
  return line;
}

std::string nodes_text(const ClusterView& view, const NodesContext& context) {
  std::string text;
  for (const ClusterView::Member& member : view.members) {
    text.append(node_line(view, member, context)).append("\n");
  }
  for (const ClusterView::Member& node : view.awaited) {
    text.append(node_line(view, node, context)).append("\n");
  }
  return text;
}

std::string info_text(const ClusterView& view, const TransportStats& traffic) {
  std::string text;
  const auto field = [&text](std::string_view name, const auto& value) {
    text += fmt::format("{}:{}\r\n", name, value);
  };
  uint32_t assigned = 0;
  for (const SlotRun& run : view.runs) assigned += run.range.count();
  const uint32_t suspected = slots_of(view, Liveness::kSuspect);
  const uint32_t failed = slots_of(view, Liveness::kFailed);
  const ClusterView::Member* const self = view.find(view.self);
  const bool ok = view.health == ClusterHealth::kOk;
  field("cluster_state", ok ? "ok" : "fail");
  field("cluster_slots_assigned", assigned);
  field("cluster_slots_ok", assigned - suspected - failed);
  field("cluster_slots_pfail", suspected);
  field("cluster_slots_fail", failed);
  field("cluster_known_nodes", view.members.size());
  field("cluster_size", view.primaries_with_slots);
  field("cluster_current_epoch", view.epochs.current_epoch);
  field("cluster_my_epoch", self == nullptr ? 0 : self->epoch);
  append_messages(traffic, "sent", &TransportStats::Traffic::sent, &text);
  append_messages(traffic, "received", &TransportStats::Traffic::received, &text);
  field("total_cluster_links_buffer_limit_exceeded", traffic.dropped_full);
  field("cluster_stats_bytes_sent", traffic.bytes.sent);
  field("cluster_stats_bytes_received", traffic.bytes.received);
  field("cluster_view_hash", fmt::format("{:016x}", view.hash));
  if (const std::string ports = listening_ports_text(view); !ports.empty())
    field("cluster_listening_ports", ports);
  if (!ok) field("cluster_fail_reason", reason_of(view));
  return text;
}

void reply_slots(const ClusterView& view, ReplyWriter& reply) {
  const size_t mark = reply.size();
  size_t count = 0;
  for (const SlotRun& run : view.runs) {
    const ClusterView::Member* const owner = view.find(run.owner);
    if (owner == nullptr) continue;
    ++count;
    std::vector<const ClusterView::Member*> replicas = view.replicas_of(run.owner);
    std::erase_if(replicas, [](const ClusterView::Member* replica) {
      return replica->liveness == Liveness::kFailed || !replica->complete;
    });
    reply.array(3 + replicas.size());
    reply.integer(run.range.first);
    reply.integer(run.range.last);
    reply_slots_node(*owner, reply);
    for (const ClusterView::Member* replica : replicas) reply_slots_node(*replica, reply);
  }
  reply.insert_array_header(mark, count);
}

void reply_shards(const ClusterView& view, ReplyWriter& reply) {
  const size_t mark = reply.size();
  size_t count = 0;
  std::map<NodeId, std::vector<const ClusterView::Member*>> followers;
  for (const ClusterView::Member& member : view.members) {
    const NodeId leader = view.leader_of(member);
    if (leader != member.id && !member.contact) followers[leader].push_back(&member);
  }
  for (const ClusterView::Member& primary : view.members) {
    if (primary.contact || view.leader_of(primary) != primary.id || view.is_placeless(primary))
      continue;
    ++count;
    reply.map(2);
    reply.bulk("slots");
    reply.array(2 * primary.slots.ranges().size());
    for (const SlotRange& range : primary.slots.ranges()) {
      reply.integer(range.first);
      reply.integer(range.last);
    }
    const std::vector<const ClusterView::Member*>& replicas = followers[primary.id];
    reply.bulk("nodes");
    reply.array(1 + replicas.size());
    reply_shard_node(primary, reply);
    for (const ClusterView::Member* replica : replicas) reply_shard_node(*replica, reply);
  }
  reply.insert_array_header(mark, count);
}

void reply_links(const std::vector<LinkInfo>& links, ReplyWriter& reply) {
  const auto ready = [](const LinkInfo& link) { return link.ready; };
  reply.array(static_cast<size_t>(std::count_if(links.begin(), links.end(), ready)));
  for (const LinkInfo& link : links) {
    if (!ready(link)) continue;
    reply.map(6);
    reply.field("direction", link.outbound ? "to" : "from");
    reply.field("node", link.peer.hex());
    reply.field("create-time", link.created_ms);
    reply.field("events", link.writing ? "rw" : "r");
    reply.field("send-buffer-allocated", link.send_buffer_allocated);
    reply.field("send-buffer-used", link.send_buffer_used);
  }
}

}  // namespace syntropy

#include "membership/shard/hosted_witnesses.h"

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"

namespace syntropy {

std::string encode_witnesses(const std::vector<ShardState>& witnesses) {
  std::string out;
  for (const ShardState& witness : witnesses) {
    const std::string bytes = encode(witness);
    put_varint64(&out, bytes.size());
    out.append(bytes);
  }
  return out;
}

Result<std::vector<ShardState>> decode_witnesses(std::string_view bytes) {
  std::vector<ShardState> witnesses;
  for (ByteReader reader(bytes); !reader.at_end();) {
    uint64_t size = 0;
    std::string_view one;
    if (!reader.read_varint64(&size) || !reader.read_bytes(size, &one))
      return Status::corruption("the stored witnesses for other shards are ill-formed");
    Result<ShardState> witness = decode_shard_state(one);
    if (!witness.ok()) return witness.status();
    witnesses.push_back(*std::move(witness));
  }
  return witnesses;
}

HostedWitnesses::HostedWitnesses(const NodeId& host, const std::vector<ShardState>& stored,
                                 Know know, TimeMs now)
    : host_(host), know_(std::move(know)) {
  for (const ShardState& state : stored) add(state, now);
}

HostedWitnesses::Hosted& HostedWitnesses::add(ShardState state, TimeMs now) {
  const NodeId shard = state.shard;
  Hosted hosted{ShardGroup(witness_id(host_, shard), std::move(state), now), now};
  hosted.group.set_mark(LogMark{.is_whole = true});
  return witnesses_.try_emplace(shard, std::move(hosted)).first->second;
}

// Returns false if the shard has no nodes. While gossip shows no primary, the witness keeps the former one.
bool HostedWitnesses::update(Hosted& hosted) {
  const ShardState& state = hosted.group.state();
  KnownShard known = know_(witness_id(host_, state.shard), state);
  const auto with_data = std::ranges::find(known.nodes, NodeId(), &KnownShard::Node::host);
  if (with_data == known.nodes.end()) return false;
  if (!known.primary) known.primary = hosted.group.known().primary;
  if (!known.primary) known.primary = with_data->primary;
  hosted.group.set_known(std::move(known));
  return true;
}

void HostedWitnesses::step(const NodeId& from, const ShardCall& call, TimeMs now) {
  const auto found = witnesses_.find(call.shard);
  const bool is_new = found == witnesses_.end();
  Hosted& hosted = is_new ? add({call.shard}, now) : found->second;
  if ((is_new || is_stale_) && !update(hosted)) {
    if (is_new) witnesses_.erase(call.shard);
    return;
  }
  hosted.called_at = now;
  hosted.group.step(from, call, now);
}

void HostedWitnesses::set_mark(const NodeId& shard, const LogMark& mark) {
  if (const auto found = witnesses_.find(shard); found != witnesses_.end())
    found->second.group.set_mark(mark);
}

void HostedWitnesses::lose_data() {
  for (auto& [shard, hosted] : witnesses_) hosted.group.lose_data();
}

ShardReady HostedWitnesses::tick(TimeMs now) {
  ShardReady ready;
  const bool is_stale = std::exchange(is_stale_, false);
  for (auto at = witnesses_.begin(); at != witnesses_.end();) {
    auto& [shard, hosted] = *at;
    const bool is_idle = now >= hosted.called_at + kIdleMs &&
                         !hosted.group.state().config.contains(witness_id(host_, shard));
    if (is_idle || (is_stale && !update(hosted))) {
      ready.store = true;
      at = witnesses_.erase(at);
      continue;
    }
    assert(hosted.group.known().primary);
    hosted.group.tick(now);
    ShardReady one = hosted.group.take_ready();
    ready.store = ready.store || one.store;
    for (auto& [to, message] : one.send) {
      std::get<ShardAnswer>(message).from_witness = true;
      ready.send.emplace_back(to, std::move(message));
    }
    ++at;
  }
  return ready;
}

TimeMs HostedWitnesses::next_deadline() const {
  TimeMs next = UINT64_MAX;
  for (const auto& [shard, hosted] : witnesses_)
    next = std::min(next, hosted.group.next_deadline());
  return next;
}

std::vector<ShardState> HostedWitnesses::states() const {
  std::vector<ShardState> states;
  states.reserve(witnesses_.size());
  for (const auto& [shard, hosted] : witnesses_) states.push_back(hosted.group.state());
  return states;
}

std::vector<WitnessVoter> HostedWitnesses::voters() const {
  std::vector<WitnessVoter> voters;
  voters.reserve(witnesses_.size());
  for (const auto& [shard, hosted] : witnesses_)
    voters.push_back(
        {witness_id(host_, shard), hosted.group.state().recovering, hosted.group.mark()});
  return voters;
}

std::optional<Promise> HostedWitnesses::promise(const NodeId& shard) const {
  const auto found = witnesses_.find(shard);
  return found == witnesses_.end() ? std::nullopt : std::optional(found->second.group.promise());
}

}  // namespace syntropy

#include "tests/simulation/observer.h"

#include <xxhash.h>

#include <algorithm>

#include "rpc/codec.h"
#include "server/cluster/state_store.h"
#include "storage/engine/wal/commit_cursor.h"

namespace syntropy::testing {
namespace {

// Of all but the seal, which is each member's own.
uint64_t digest_of(const LogCommit& commit) {
  const CommitHeader& header = commit.header;
  const uint64_t fields[] = {static_cast<uint64_t>(header.kind), header.committed, header.time_ms};
  uint64_t digest = XXH3_64bits(fields, sizeof(fields));
  for (const std::string_view part : {commit.changes, commit.attachments})
    digest = XXH3_64bits_withSeed(part.data(), part.size(), digest);
  return digest;
}

}  // namespace

void Observer::sent(SimNode& from, const NodeId& to, uint8_t type, std::string_view payload) {
  if (type == static_cast<uint8_t>(MessageType::kShardCall) ||
      type == static_cast<uint8_t>(MessageType::kShardAnswer)) {
    const Result<Message> message = decode_message(type, payload);
    if (!message.ok()) return violation_(from.name() + " sends its shard what can't be read");
    return sent_to_shard(from, std::get<ShardMessage>(*message));
  }
  if (type != static_cast<uint8_t>(MessageType::kVote)) return;
  const Result<Message> message = decode_message(type, payload);
  if (!message.ok()) return violation_(from.name() + " sends a vote that can't be read");
  const auto* election = std::get_if<ElectionMessage>(&*message);
  const auto* vote = election == nullptr ? nullptr : std::get_if<Vote>(election);
  if (vote == nullptr) return violation_(from.name() + " sends a vote that is none");
  const auto [at, first] = votes_.try_emplace({from.id(), vote->epoch}, to);
  if (!first && at->second != to) {
    violation_(from.name() + " votes twice in epoch " + std::to_string(vote->epoch));
  }
}

void Observer::sent_to_shard(SimNode& from, const ShardMessage& message) {
  if (const auto* call = std::get_if<ShardCall>(&message)) {
    if (call->epoch != 0) own_epochs_.emplace(from.id(), call->epoch);
    return;
  }
  const auto& answer = std::get<ShardAnswer>(message);
  // A host may drop its witness, which then begins anew as a recovering member.
  const NodeId member = answer.from_witness ? witness_id(from.id(), answer.shard) : from.id();
  // A node that goes to another shard forgets its promises.
  std::erase_if(promises_, [&](const auto& promise) {
    return promise.first.first == member && promise.first.second != answer.shard;
  });
  if (std::exchange(promises_[{member, answer.shard}], answer.promised) > answer.promised &&
      !answer.recovering) {
    violation_(from.name() + " takes a promise back");
  }
}

void Observer::disk_changed(const NodeId& node,
                            const std::function<uint64_t(const NodeId&)>& known_epoch) {
  std::erase_if(votes_, [&](const auto& vote) { return vote.first.first == node; });
  std::erase_if(promises_, [&](const auto& promise) {
    const auto& [member, shard] = promise.first;
    return member == node || member == witness_id(node, shard);
  });
  std::erase_if(service_, [&](const auto& service) {
    return service.second.epoch > known_epoch(service.second.node);
  });
}

void Observer::look(SimNode& node) {
  if (!node.up()) return;
  look_at_claims(node);
  if (!node.is_witness()) look_at_log(node);
  if (node.is_witness() && !node.membership().epochs().slots.empty())
    violation_("the witness claims slots");
  look_at_routing(node);
}

void Observer::restarted(SimNode& node) {
  checked_.erase(node.index());
  complete_.erase(node.index());
  // What it had claimed since, and not stored, it told nobody.
  const auto stored = StateStore(node.engine()).load();
  if (!stored.ok() || !*stored) return;
  const uint64_t epoch = (*stored)->membership.ownership.config_epoch;
  for (auto claims = claims_.upper_bound(epoch); claims != claims_.end(); ++claims) {
    claims->second.erase(node.id());
  }
}

void Observer::look_at_routing(SimNode& node) {
  const std::shared_ptr<const Routing> routing = node.cluster().gate().routing();
  std::shared_ptr<const Routing>& complete = complete_[node.index()];
  if (routing == complete || routing == nullptr) return;
  // A front that takes a new id starts from nothing. It may show its former routing for another moment.
  if (complete != nullptr && complete->self != routing->self) complete = nullptr;
  if (complete != nullptr && routing->owner == complete->owner) {  // faster than the search
    complete = routing;
    return;
  }
  const auto nobody = std::find(routing->owner.begin(), routing->owner.end(), Routing::kNobody);
  if (nobody == routing->owner.end()) {
    complete = routing;
  } else if (out_of_reach_(static_cast<uint16_t>(nobody - routing->owner.begin()))) {
    complete = nullptr;  // until it has heard whose it is by then
  } else if (complete != nullptr && !left_.contains(node.index()) && node.with_majority()) {
    violation_(node.name() + " sees slot " + std::to_string(nobody - routing->owner.begin()) +
               " without an owner, which had one");
  }
}

void Observer::look_at_claims(SimNode& node) {
  const OwnershipState& own = node.membership().epochs();
  const SlotRanges claimed = own.slots.difference(own.given);
  if (claimed.empty() || own_epochs_.contains({node.id(), own.config_epoch})) return;
  std::map<NodeId, SlotRanges>& claims = claims_[own.config_epoch];
  SlotRanges& mine = claims[node.id()];
  if (mine.contains(claimed)) return;
  mine.add(claimed);
  for (const auto& [other, slots] : claims) {
    if (other != node.id() && slots.intersects(claimed)) {
      const SlotRanges both = slots.intersection(claimed);
      slot_violation_(both.ranges().front().first, 0, node.name() + " claims slots " + both.text() +
                 " in epoch " + std::to_string(own.config_epoch) + ", as another did");
    }
  }
}

void Observer::look_at_log(SimNode& node) {
  const LogPosition position = node.log().position();
  const LogPoint checked =
      std::exchange(checked_[node.index()], LogPoint{position.lineage(), position.offset});
  // A truncation or a snapshot may have put another log in the place of the one that was checked.
  const uint64_t from =
      std::max(position.contains(checked) ? checked.offset : 0, node.log().state().begin);
  // The log may have a damaged place. Whoever needs those commits finds that out, as this reader does.
  (void)for_each_commit(node.log(), from, position.offset, [&](const LogCommit& commit) {
    const CommitHeader& header = commit.header;
    const auto lineage = std::ranges::find_last_if(
        position.history, [&](const Lineage& known) { return known.start <= header.offset; });
    if (lineage.empty()) return Status();  // it is older than the history
    const auto [id, start] = lineage.front();
    CanonicalLog& log = logs_.try_emplace(id, CanonicalLog{.start = start}).first->second;
    if (log.start != start) violation_("a lineage begins at two offsets on " + node.name());
    const uint64_t digest = digest_of(commit);
    if (log.digests.try_emplace(header.offset, digest).first->second != digest) {
      violation_(node.name() + " has other bytes at offset " + std::to_string(header.offset) +
                 " of lineage " + id.hex().substr(0, 8));
    }
    return Status();
  });
}

void Observer::served(SimNode& node, uint16_t slot) {
  // A request that has waited for its turn may run at a replaced primary, which can't commit it.
  if (!node.has_lease()) return;
  const TimeMs now = node.process().network().now();
  const OwnershipState& own = node.membership().epochs();
  if (own.given.contains(slot) || !own.slots.contains(slot)) {
    slot_violation_(slot, now,
                    node.name() + " executes a write of slot " + std::to_string(slot) +
                        ", which has gone to another node");
  }
  const uint64_t epoch = own.config_epoch;
  Service& last = service_[slot];
  if (epoch < last.epoch && last.node != node.id()) {
    slot_violation_(slot, last.at,
                    node.name() + " serves slot " + std::to_string(slot) + " in epoch " +
                        std::to_string(epoch) + " after another did so in epoch " +
                        std::to_string(last.epoch));
  }
  if (epoch >= last.epoch) last = {epoch, node.id(), now};
}

}  // namespace syntropy::testing

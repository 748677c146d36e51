#include "tools/cli/backup/remote_changes.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/system/steady_time.h"

namespace syntropy {
namespace {

constexpr uint64_t kSlowAnswerMs = 100;
constexpr uint64_t kLookAroundMs = 1000;
constexpr uint64_t kStandbyRetryMs = 10'000;  // for a replica that doesn't answer
constexpr uint64_t kFailoverWaitMs = 1000;    // before a new backup is tried beside the archive
constexpr uint64_t kMaxUnownedMs = 5000;

Result<ArchiveChunk> read_chunk(RespReply& reply) {
  std::vector<RespReply>& parts = reply.elements;
  ArchiveChunk chunk{.items = std::move(parts[0].text),
                     .complete_ms = static_cast<uint64_t>(parts[1].integer),
                     .has_more = parts[2].integer != 0};
  ByteReader point(parts[3].text);
  ByteReader encoded_slots(parts[4].text);
  const Result<SlotRanges> present = SlotRanges::decode(&encoded_slots);
  if (!present.ok() || !read_log_point(&point, &chunk.point))
    return Status::corruption("its reply is malformed");
  chunk.slots = *present;
  return chunk;
}

uint64_t first_commit_ms(std::string_view items) {
  ByteReader in(items);
  uint8_t kind = 0;
  uint64_t time_ms = 0;
  return in.read_u8(&kind) && in.read_varint64(&time_ms) ? time_ms : 0;
}

}  // namespace

RemoteChanges::RemoteChanges(const OpenedShards& frozen, uint64_t number, BackupReport report)
    : number_(number),
      begun_ms_(frozen.time_ms),
      timeout_ms_(static_cast<uint64_t>(frozen.topology.shards[0].primary.timeout_s * 1000)),
      report_(std::move(report)),
      finder_(impatient(frozen.topology.shards[0].primary), {.lists_slotless = true}),
      all_owned_ms_(steady_ms()) {
  for (size_t i = 0; i < frozen.links.size(); ++i) {
    shards_.push_back({.primary = frozen.links[i],
                       .address = frozen.links[i]->address(),
                       .sure_ms = steady_ms()});
    order_.add_shard(frozen.shards[i].slots, frozen.points[i]);
  }
  for (const NodeAddress& node : frozen.topology.all_nodes()) known_.insert(node.text());
}

void RemoteChanges::fail(size_t index, std::string why) {
  Shard& shard = shards_[index];
  shard.primary = nullptr;
  shard.failure = std::move(why);
  shard.failed_ms = steady_ms();
  order_.fail(index);
}

void RemoteChanges::fetch(size_t index, ArchiveEvents& events) {
  Shard& shard = shards_[index];
  Result<RespReply> reply = shard.primary->ask({"BACKUP", "CHANGES"}, 7);
  Result<ArchiveChunk> chunk = reply.ok() ? read_chunk(*reply) : reply.status();
  if (!chunk.ok()) return fail(index, std::string(chunk.status().message()));
  const auto before_ms = static_cast<uint64_t>(reply->elements[5].integer);
  if (!shard.old_deletion_ms) shard.old_deletion_ms = before_ms < begun_ms_ ? before_ms : 0;
  if (before_ms != *shard.old_deletion_ms)
    events.note_mass_deletion(index, before_ms, static_cast<uint64_t>(reply->elements[6].integer));
  chunk->first_ms = first_commit_ms(chunk->items);
  is_behind_ |= chunk->has_more;
  if (chunk->complete_ms != 0) shard.sure_ms = steady_ms();
  order_.add(index, *std::move(chunk), steady_ms());
  if (shard.sure_ms + timeout_ms_ < steady_ms())
    fail(index, shard.address + " is cut off from its cluster");
}

void RemoteChanges::ask_standbys(size_t index) {
  Shard& shard = shards_[index];
  std::optional<uint64_t> lowest;
  for (std::shared_ptr<BackupLink>& standby : std::exchange(shard.standbys, {})) {
    const RespCommand keep = {"BACKUP", "KEEP", std::to_string(order_.point(index).offset)};
    const Result<RespReply> standing = standby->ask(keep, 2);
    if (!standing.ok()) continue;
    if (standing->elements[1].integer == 0) {
      lowest = std::min(lowest.value_or(UINT64_MAX),
                        static_cast<uint64_t>(standing->elements[0].integer));
      shard.standbys.push_back(std::move(standby));
      continue;
    }
    RespCommand resume = {"BACKUP", "RESUME", "", ""};
    put_log_point(order_.point(index), &resume[2]);
    order_.last_slots(index).encode(&resume[3]);
    if (const Status resumed = standby->ask(resume).status(); !resumed.ok()) {
      fail(index, std::string(resumed.message()));
      continue;
    }
    report_(fmt::format("{} has taken the place of {}; the archive of backup {} goes on",
                        standby->address(), shard.address, number_));
    standby->set_timeout_s(static_cast<double>(timeout_ms_) / 1000);
    shard.address = standby->address();
    shard.primary = std::move(standby);
    shard.sure_ms = steady_ms();
    shard.old_deletion_ms.reset();
    order_.fail_over(index);
  }
  order_.set_replicated(index, lowest);
}

void RemoteChanges::add_standbys(Shard& shard, const std::vector<NodeAddress>& replicas) {
  for (const NodeAddress& replica : replicas) {
    const std::string address = replica.text();
    known_.insert(address);
    const auto is_there = [&](const auto& link) { return link->address() == address; };
    if (std::ranges::any_of(shard.standbys, is_there) || steady_ms() < retry_ms_[address]) continue;
    const uint64_t asked_ms = steady_ms();
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(replica);
    if (link.ok() && (*link)->open_session("STANDBY").ok()) {
      shard.standbys.push_back(*link);
    } else if (steady_ms() - asked_ms > kSlowAnswerMs) {
      retry_ms_[address] = steady_ms() + kStandbyRetryMs;
    }
  }
}

void RemoteChanges::look_around() {
  const Result<Topology> topology = finder_.find();
  looked_ms_ = steady_ms();
  if (!topology.ok()) return;
  for (const NodeAddress& node : topology->slotless) {
    // A machine gives a new node the port of one that has gone.
    const auto is_it = [&node](const Shard& shard) {
      return shard.primary && shard.address == node.text();
    };
    const bool is_known = topology->is_of_machines ? std::ranges::any_of(shards_, is_it)
                                                   : known_.contains(node.text());
    if (!is_known) new_primary_ = node.text();
  }
  for (const ShardNodes& nodes : topology->shards) {
    const auto shard = std::ranges::find(shards_, nodes.primary.text(), &Shard::address);
    if (shard != shards_.end() && shard->primary) add_standbys(*shard, nodes.replicas);
    if (!known_.contains(nodes.primary.text())) new_primary_ = nodes.primary.text();
  }
}

std::vector<ChangeSource::Commits> RemoteChanges::poll(Round round, ArchiveEvents& events) {
  is_behind_ = false;
  // Even a standalone node may get replicas.
  if (round == Round::kUsual && steady_ms() - looked_ms_ >= kLookAroundMs) look_around();
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (shards_[i].primary) fetch(i, events);
    ask_standbys(i);
  }
  std::vector<Commits> released;
  while (auto next = order_.next(steady_ms(), round == Round::kFinal))
    released.push_back({next->shard, std::move(next->items)});
  polled_ms_ = steady_ms();
  if (order_.has_all_slots()) all_owned_ms_ = polled_ms_;
  return released;
}

std::string RemoteChanges::trouble() const {
  for (size_t i = 0; i < shards_.size(); ++i) {
    const Shard& shard = shards_[i];
    const bool may_fail_over =
        !shard.standbys.empty() && steady_ms() < shard.failed_ms + kFailoverWaitMs;
    if (!shard.primary && !order_.is_idle(i) && !may_fail_over) return shard.failure;
  }
  if (polled_ms_ > all_owned_ms_ + kMaxUnownedMs) return "slots have moved to another node";
  return new_primary_.empty() ? "" : new_primary_ + " is a new primary";
}

}  // namespace syntropy

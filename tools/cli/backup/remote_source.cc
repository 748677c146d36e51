#include "tools/cli/backup/remote_source.h"

#include <algorithm>

#include "storage/base/clock.h"
#include "tools/cli/backup/remote_changes.h"

namespace syntropy {
namespace {

// `modes`: for BackupLink::open_session() of each link.
Status open_sessions(const std::vector<std::string_view>& modes, OpenedShards* frozen) {
  for (size_t i = 0; i < modes.size(); ++i) {
    BackupLink& link = *frozen->links[i];
    const Result<RespReply> reply = link.open_session(modes[i]);
    if (!reply.ok()) return reply.status();
    ByteReader bytes(reply->elements[1].text);
    const Result<SlotRanges> slots = SlotRanges::decode(&bytes);
    if (!slots.ok()) return link.unexpected_reply();
    frozen->time_ms = std::max(frozen->time_ms, static_cast<uint64_t>(reply->elements[0].integer));
    frozen->shards.push_back({link.address(), *slots, reply->elements[2].text});
    ByteReader point(reply->elements[3].text);
    if (!read_log_point(&point, &frozen->points.emplace_back())) return link.unexpected_reply();
  }
  if (covers_each_slot_once(frozen->shards)) return {};
  return Status::unavailable("some slots have no primary, or two; see 'syntropy cluster status'");
}

Status open_sessions_while_held(const std::vector<std::string_view>& modes, OpenedShards* frozen) {
  const uint64_t begun_us = SystemClock().monotonic_us();
  std::vector<int64_t> tokens;
  Status done;
  while (done.ok() && tokens.size() < frozen->topology.shards.size()) {
    const Result<RespReply> token = frozen->links[tokens.size()]->ask({"BACKUP", "HOLD"});
    done = token.status();
    if (done.ok()) tokens.push_back(token->integer);
  }
  if (done.ok()) done = open_sessions(modes, frozen);
  for (size_t i = 0; i < tokens.size(); ++i) {
    const Result<RespReply> held =
        frozen->links[i]->ask({"BACKUP", "RELEASE", std::to_string(tokens[i])});
    if (done.ok()) done = held.status();
    if (done.ok() && held->integer != 1)
      done = Status::incomplete("the primaries did not all answer within one second");
  }
  frozen->held_us = SystemClock().monotonic_us() - begun_us;
  return done;
}

}  // namespace

Result<FrozenShards> RemoteSource::freeze(uint64_t number) {
  Result<Topology> topology = finder_.find();
  if (!topology.ok()) return topology.status();
  OpenedShards frozen;
  frozen.topology = *std::move(topology);
  std::vector<std::string_view> modes;
  for (const ShardNodes& shard : frozen.topology.shards) {
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(shard.primary);
    // No write is held for a node that hangs, or refuses this user.
    const Status answered = link.ok() ? (*link)->ask({"BACKUP", "HELP"}).status() : link.status();
    if (!answered.ok()) return answered;
    frozen.links.push_back(*link);
    modes.emplace_back(records_ ? "FOLLOW" : "");
  }
  for (size_t i = 0; records_ && i < frozen.topology.slotless.size(); ++i) {
    const NodeAddress& node = frozen.topology.slotless[i];
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(impatient(node));
    // A node that can't record must not keep the others from being saved.
    if (!link.ok() || !(*link)->open_session("FOLLOW").ok()) continue;
    (*link)->set_timeout_s(node.timeout_s);
    frozen.links.push_back(*link);
    modes.emplace_back("FOLLOW");
  }
  const bool is_one_shard = frozen.topology.shards.size() == 1;
  const Status opened = (is_one_shard ? open_sessions : open_sessions_while_held)(modes, &frozen);
  if (!opened.ok()) return opened;
  for (size_t i = 0; i < frozen.links.size(); ++i) {
    if (frozen.shards[i].slots.empty()) (void)frozen.links[i]->close_rows();
  }
  return FrozenShards{
      frozen.time_ms,
      frozen.held_us,
      frozen.shards,
      {frozen.links.begin(), frozen.links.end()},
      records_ ? std::make_unique<RemoteChanges>(frozen, number, report_) : nullptr};
}

void RemoteSource::announce(const Backup& newest) { send_note(newest.last_ms()); }

void RemoteSource::announce_loss(const Status& why, BackupLoss loss) {
  if (loss == BackupLoss::kNewest) return send_note(0);
  report_(std::string(why.message()));
}

void RemoteSource::send_note(uint64_t time_ms) {
  announced_ms_ = time_ms;
  const Result<Topology> topology = finder_.find();
  if (!topology.ok()) return;
  for (const NodeAddress& node : topology->all_nodes()) {
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(impatient(node));
    if (link.ok()) (void)(*link)->ask({"BACKUP", "NOTE", std::to_string(time_ms)});
  }
}

}  // namespace syntropy

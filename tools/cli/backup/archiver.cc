#include "tools/cli/backup/archiver.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/backup/archive_reach.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr uint64_t kArchiveSaveMs = 1000;
constexpr uint64_t kLookAroundMs = 1000;
constexpr uint64_t kStandbyRetryMs = 10'000;  // for a replica that doesn't answer
constexpr uint64_t kFailoverWaitMs = 1000;    // before a new backup is tried beside the archive
constexpr uint64_t kMaxUnownedMs = 5000;

// `slots` stands for what the reply of an older node lacks.
Result<ArchiveChunk> read_chunk(RespReply& reply, const SlotRanges& slots) {
  std::vector<RespReply>& parts = reply.elements;
  ArchiveChunk chunk{.items = std::move(parts[0].text),
                     .complete_ms = static_cast<uint64_t>(parts[1].integer),
                     .has_more = parts[2].integer != 0,
                     .slots = slots};
  if (parts.size() < 5) return chunk;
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

Archiver::Archiver(BackupFolder& folder, uint64_t number, BlockWriter changes,
                   const FrozenShards& frozen, const Tell& tell)
    : folder_(folder),
      number_(number),
      begun_ms_(frozen.time_ms),
      timeout_ms_(static_cast<uint64_t>(frozen.topology.shards[0].primary.timeout_s * 1000)),
      tell_(tell),
      changes_(std::move(changes)),
      finder_(impatient(frozen.topology.shards[0].primary), {.lists_slotless = true}),
      all_owned_ms_(steady_ms()) {
  for (size_t i = 0; i < frozen.links.size(); ++i) {
    shards_.push_back({.primary = frozen.links[i],
                       .address = frozen.links[i]->address(),
                       .sure_ms = steady_ms()});
    order_.add_shard(frozen.shards[i].slots, frozen.points[i]);
    if (const auto items = parse_backup_items(frozen.shards[i].items); items.ok())
      events_.note_items(i, *items);
  }
  for (const NodeAddress& node : frozen.topology.all_nodes()) known_.insert(node.text());
}

void Archiver::fail(size_t index, std::string why) {
  Shard& shard = shards_[index];
  shard.primary = nullptr;
  shard.failure = std::move(why);
  shard.failed_ms = steady_ms();
  order_.fail(index);
}

void Archiver::fetch(size_t index) {
  Shard& shard = shards_[index];
  Result<RespReply> reply = shard.primary->ask({"BACKUP", "CHANGES"}, 3);
  Result<ArchiveChunk> chunk =
      reply.ok() ? read_chunk(*reply, order_.last_slots(index)) : reply.status();
  if (!chunk.ok()) return fail(index, std::string(chunk.status().message()));
  if (const std::vector<RespReply>& parts = reply->elements; parts.size() >= 7) {
    const auto before_ms = static_cast<uint64_t>(parts[5].integer);
    if (!shard.old_deletion_ms) shard.old_deletion_ms = before_ms < begun_ms_ ? before_ms : 0;
    if (before_ms != *shard.old_deletion_ms)
      events_.note_mass_deletion(index, before_ms, static_cast<uint64_t>(parts[6].integer));
  }
  chunk->first_ms = first_commit_ms(chunk->items);
  is_behind_ |= chunk->has_more;
  if (chunk->complete_ms != 0) shard.sure_ms = steady_ms();
  order_.add(index, *std::move(chunk), steady_ms());
  if (shard.sure_ms + timeout_ms_ < steady_ms())
    fail(index, shard.address + " is cut off from its cluster");
}

void Archiver::ask_standbys(size_t index) {
  Shard& shard = shards_[index];
  std::optional<uint64_t> lowest;
  for (std::shared_ptr<BackupLink>& standby : std::exchange(shard.standbys, {})) {
    RespCommand keep = {"BACKUP", "KEEP", std::to_string(order_.point(index).offset)};
    if (standby->knows_elements()) order_.slots(index).encode(&keep.emplace_back());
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
    tell_(fmt::format("{} has taken the place of {}; the archive of backup {} goes on",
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

void Archiver::add_standbys(Shard& shard, const std::vector<NodeAddress>& replicas) {
  for (const NodeAddress& replica : replicas) {
    const std::string address = replica.text();
    known_.insert(address);
    const auto is_there = [&](const auto& link) { return link->address() == address; };
    if (std::ranges::any_of(shard.standbys, is_there) || steady_ms() < retry_ms_[address]) continue;
    const uint64_t asked_ms = steady_ms();
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(replica);
    if (link.ok() && (*link)->open_session("STANDBY").ok()) {
      shard.standbys.push_back(*link);
    } else if (steady_ms() - asked_ms > kPollMs) {
      retry_ms_[address] = steady_ms() + kStandbyRetryMs;
    }
  }
}

void Archiver::look_around() {
  const Result<Topology> topology = finder_.find();
  looked_ms_ = steady_ms();
  if (!topology.ok()) return;
  for (const NodeAddress& node : topology->slotless) {
    if (!known_.contains(node.text())) new_primary_ = node.text();
  }
  for (const ShardNodes& nodes : topology->shards) {
    const auto shard = std::ranges::find(shards_, nodes.primary.text(), &Shard::address);
    if (shard != shards_.end() && shard->primary) add_standbys(*shard, nodes.replicas);
    if (!known_.contains(nodes.primary.text())) new_primary_ = nodes.primary.text();
  }
}

Status Archiver::poll(bool is_final) {
  is_behind_ = false;
  if (looks_around_ && steady_ms() - looked_ms_ >= kLookAroundMs) look_around();
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (shards_[i].primary) fetch(i);
    ask_standbys(i);
  }
  while (const std::optional<ArchiveOrder::Released> next = order_.next(steady_ms(), is_final)) {
    if (next->items.empty()) continue;
    const Result<std::vector<BackupItem>> items = parse_backup_items(next->items);
    if (!items.ok()) return items.status();
    events_.note_items(next->shard, *items);
    for (const BackupItem& item : *items) {
      if (item.kind == BackupItem::Kind::kTime)
        newest_change_ms_ = std::max(newest_change_ms_, item.number);
    }
    std::string block;
    put_backup_item(&block, {BackupItem::Kind::kShard, next->shard});
    if (Status written = changes_.append(block + next->items); !written.ok()) return written;
  }
  polled_ms_ = steady_ms();
  if (order_.has_all_slots()) all_owned_ms_ = polled_ms_;
  return {};
}

Status Archiver::save() {
  if (!folder_.catalog().contains(number_)) return {};
  const uint64_t archived_ms = order_.reach_ms();
  Status done;
  // The marks of idle shards matter only once another shard has changed.
  if (marked_ms_ < newest_change_ms_ && marked_ms_ < archived_ms) {
    for (size_t shard = 0; shard < shards_.size() && done.ok(); ++shard)
      done = changes_.append(archive_mark(shard, archived_ms));
    marked_ms_ = archived_ms;
  }
  if (done.ok()) done = changes_.sync();
  if (done.ok())
    done = folder_.set_coverage(number_, archived_ms, changes_.bytes(), events_.events());
  saved_ms_ = steady_ms();
  return done;
}

Status Archiver::tend() {
  if (!is_behind_ && steady_ms() - polled_ms_ < kPollMs) return {};
  const Status polled = poll(/*is_final=*/false);
  return polled.ok() && steady_ms() - saved_ms_ >= kArchiveSaveMs ? save() : polled;
}

// The first round may find a promoted standby, and a gain of slots needs a round behind it.
Status Archiver::finish() {
  constexpr int kMostRounds = 35;  // for all that a node can hold
  looks_around_ = false;
  Status polled = poll(/*is_final=*/false);
  for (int i = 0; i < kMostRounds && polled.ok() && (i < 2 || is_behind_); ++i)
    polled = poll(/*is_final=*/true);
  return polled.ok() ? save() : polled;
}

std::string Archiver::trouble() const {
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

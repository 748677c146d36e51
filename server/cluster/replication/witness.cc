#include "server/cluster/replication/witness.h"

#include <algorithm>

namespace syntropy {
namespace {

constexpr TimeMs kMarkRepeatMs = 100;
constexpr TimeMs kLazyMarkMs = 20;  // while no majority waits for the witness

}  // namespace

Result<WitnessMark> decode_witness_mark(std::string_view payload) {
  ByteReader reader(payload);
  WitnessMark mark;
  const bool has_head =
      reader.read_fixed64_le(&mark.serial) && reader.read_fixed64_le(&mark.position.offset);
  Result<History> history = decode_history(reader.rest());
  if (!has_head || !history.ok() || history->empty())
    return Status::corruption("a mark for a witness is ill-formed");
  mark.position.history = std::move(*history);
  return mark;
}

std::string encode_witness_ack(const WitnessMark& mark, uint64_t life, const Promise& promise) {
  std::string ack;
  ack.reserve(4 * sizeof(uint64_t) + LineageId::kBytes + 1);
  put_fixed64_le(&ack, mark.serial);
  put_fixed64_le(&ack, mark.position.offset);
  ack.append(mark.position.history.back().id.bytes());
  put_fixed64_le(&ack, life);
  put_fixed64_le(&ack, promise.term);
  ack.push_back(promise.recovering ? 1 : 0);
  return ack;
}

// --- the primary's side --------------------------------------------------------------------------

void WitnessFeed::set_witnesses(const std::vector<NodeId>& nodes) {
  std::erase_if(witnesses_,
                [&](const auto& entry) { return std::ranges::count(nodes, entry.first) == 0; });
  for (const NodeId& node : nodes) {
    if (witnesses_.try_emplace(node).second) next_deadline_ = 0;
  }
  if (!empty()) return;
  next_deadline_ = UINT64_MAX;
  lags_.clear();
}

void WitnessFeed::forget_acks() {
  for (auto& [node, witness] : witnesses_) witness = {};
  lineage_ = {};
  in_sync_since_.reset();
  lags_.clear();
}

bool WitnessFeed::is_lagging(const NodeId& replica) const {
  const auto lag = lags_.find(replica);
  return lag != lags_.end() && lag->second.is_lagging;
}

// The time counts from the primary's own sync, so disks that are all slow make no replica lag.
void WitnessFeed::watch_lags(uint64_t synced, const LogProgress& progress, TimeMs lease_ms,
                             TimeMs now) {
  std::erase_if(lags_, [&](const auto& entry) {
    const FollowerProgress* const follower = progress.find(entry.first);
    return follower == nullptr || follower->offset >= synced;
  });
  for (const FollowerProgress& follower : progress.followers) {
    if (witnesses_.contains(follower.id) || follower.offset >= synced) continue;
    Lag& lag = lags_.try_emplace(follower.id, Lag{synced, now}).first->second;
    if (follower.offset >= lag.offset) {
      lag = {synced, now, lag.is_lagging && now >= lag.since + lease_ms};
    } else if (now >= lag.since + 2 * lease_ms && !std::exchange(lag.is_lagging, true)) {
      grace_until_ = 0;  // the replica has had its time
    }
  }
}

std::optional<uint64_t> WitnessFeed::offset_of_replicas(const LogProgress& progress,
                                                        const Leadership& leadership) const {
  std::optional<uint64_t> offset;
  for (const FollowerProgress& follower : progress.followers) {
    if (witnesses_.contains(follower.id) || !follower.caught_up || is_lagging(follower.id) ||
        std::ranges::count(leadership.missing, follower.id) != 0) {
      continue;
    }
    offset = std::min(offset.value_or(UINT64_MAX), follower.offset);
  }
  return offset;
}

std::vector<std::pair<NodeId, std::string>> WitnessFeed::take_marks(const LogPosition& position,
                                                                    uint64_t synced,
                                                                    const LogProgress& progress,
                                                                    const Leadership& leadership,
                                                                    TimeMs now) {
  next_deadline_ = now + kMarkRepeatMs;
  if (const TimeMs lease_ms = leadership.config.lease_ms; lease_ms != 0)
    watch_lags(synced, progress, lease_ms, now);
  const std::optional<uint64_t> replicated = offset_of_replicas(progress, leadership);
  in_sync_since_ = replicated ? std::optional(in_sync_since_.value_or(now)) : std::nullopt;
  if (in_sync_since_) grace_until_ = now + std::min(kGraceMs, now - *in_sync_since_);
  if (!replicated && now < grace_until_) return {};
  const uint64_t offset = std::min(replicated.value_or(UINT64_MAX), synced);
  lineage_ = position.history.back().id;
  std::vector<std::pair<NodeId, std::string>> marks;
  for (auto& [node, witness] : witnesses_) {
    if (now >= witness.heard_at + kSilenceMs) witness.progress.reset();
    const bool has_news =
        witness.acked_serial == witness.sent_serial && offset > witness.sent_offset;
    const TimeMs pause_ms = replicated ? kLazyMarkMs : 0;
    if (const TimeMs due = witness.sent_at + (has_news ? pause_ms : kMarkRepeatMs); now < due) {
      next_deadline_ = std::min(next_deadline_, due);
      continue;
    }
    witness.sent_at = now;
    witness.sent_serial = ++serial_;
    witness.sent_offset = std::max(witness.sent_offset, offset);
    std::string& mark = marks.emplace_back(node, "").second;
    put_fixed64_le(&mark, witness.sent_serial);
    put_fixed64_le(&mark, witness.sent_offset);
    encode_history(position.history, &mark);
  }
  return marks;
}

Status WitnessFeed::on_ack(const NodeId& from, std::string_view payload, TimeMs now) {
  ByteReader reader(payload);
  FollowerProgress progress{.id = from, .caught_up = true};
  uint64_t serial = 0;
  std::string_view lineage;
  uint8_t recovering = 0;
  reader.read_fixed64_le(&serial);
  reader.read_fixed64_le(&progress.offset);
  reader.read_bytes(LineageId::kBytes, &lineage);
  reader.read_fixed64_le(&progress.session);
  reader.read_fixed64_le(&progress.promise.term);
  reader.read_u8(&recovering);
  if (!reader.at_end() || progress.promise.term > kMaxTerm) {
    return Status::corruption("the acknowledgement of a witness is ill-formed");
  }
  progress.promise.recovering = recovering != 0;
  const auto found = witnesses_.find(from);
  if (found == witnesses_.end() || lineage != lineage_.bytes() ||
      serial <= found->second.acked_serial)
    return {};
  Witness& witness = found->second;
  progress.offset = std::min(progress.offset, witness.sent_offset);
  witness.progress = progress;
  witness.acked_serial = serial;
  witness.heard_at = now;
  return {};
}

void WitnessFeed::add_followers(std::vector<FollowerProgress>* followers) const {
  for (const auto& [node, witness] : witnesses_) {
    if (witness.progress) followers->push_back(*witness.progress);
  }
}

}  // namespace syntropy

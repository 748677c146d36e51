#include "server/cluster/state_store.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "membership/base/facts.h"
#include "server/cluster/replication/hand_over/known_commit.h"
#include "storage/base/last_stamp.h"
#include "storage/engine/logged/log_format.h"
#include "storage/keyspace/stored_records.h"
#include "storage/log/replication_log.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

std::string state_record_key() { return meta_key("cluster/state"); }
std::string joining_record_key() { return meta_key("cluster/joining"); }
std::string lost_clock_record_key() { return meta_key("cluster/lost-clock"); }
std::string known_damage_record_key() { return meta_key("cluster/damaged-logs"); }
std::string shard_record_key() { return meta_key("cluster/shard"); }

Result<ShardState> read_shard_state(Engine& engine) {
  std::string bytes;
  const Status read = engine.get(shard_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return ShardState();
  if (!read.ok()) return read;
  return decode_shard_state(bytes);
}

// Whether a start has dropped synced commits since the state was saved.
Result<bool> has_new_damage(Engine& engine) {
  const auto counted = read_record(engine, damaged_logs_record_key());
  if (!counted.ok()) return counted.status();
  const auto known = read_record(engine, known_damage_record_key());
  if (!known.ok()) return known.status();
  return *counted != *known;
}

// 0 if there is no such record.
Result<HlcStamp> read_lost_clock(Engine& engine) {
  std::string bytes;
  const Status read = engine.get(lost_clock_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return HlcStamp{0};
  if (!read.ok()) return read;
  const Result<uint64_t> stamp = decode_u64(bytes);
  if (stamp.ok() && *stamp <= kLastStamp) return stamp;
  return Status::corruption("the record cluster/lost-clock is ill-formed");
}

// The lineage that the rows come from, as the log says, or else what the node has told.
LineageId lineage_of(const LogPosition& position, const MembershipState* membership) {
  if (position.lineage() || membership == nullptr || membership->own == nullptr) {
    return position.lineage();
  }
  const auto told = decode_fact<ReplicationFact>(membership->own->value(EntryKey::kReplication));
  return told.ok() ? told->lineage : LineageId();
}

}  // namespace

Result<std::optional<StateStore::Stored>> StateStore::load() const {
  std::string bytes;
  Status read = engine_.get(state_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return std::optional<Stored>();
  if (!read.ok()) return read;
  Result<MembershipState> membership = decode_membership_state(bytes);
  if (!membership.ok()) return membership.status();
  const Result<HlcStamp> lost_clock = read_lost_clock(engine_);
  if (!lost_clock.ok()) return lost_clock.status();
  membership->lost_clock = *lost_clock;
  Result<ShardState> shard = read_shard_state(engine_);
  if (!shard.ok()) return shard.status();
  membership->shard = std::move(*shard);
  // The dropped commits may have held writes that this node has acknowledged, or its promises.
  const Result<bool> is_damaged = has_new_damage(engine_);
  if (!is_damaged.ok()) return is_damaged.status();
  if (*is_damaged) membership->shard.recovering = true;
  Stored stored{std::move(*membership)};
  read = engine_.get(joining_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return std::optional<Stored>(std::move(stored));
  if (!read.ok()) return read;
  const bool known =
      bytes.size() == 1 && static_cast<uint8_t>(bytes[0]) <= uint8_t(Keep::kForeignRows);
  if (!known) return Status::corruption("the record cluster/joining is ill-formed");
  stored.joining = static_cast<Keep>(bytes[0]);
  return std::optional<Stored>(std::move(stored));
}

Result<std::optional<NodeId>> StateStore::lose_rows(Random& random) {
  Result<std::optional<Stored>> stored = load();
  if (!stored.ok()) return stored.status();
  const Result<LogPosition> position = ReplicationLog::position_in(engine_, nullptr);
  if (!position.ok()) return position.status();
  const Result<bool> logged = ReplicationLog::exists(engine_);
  if (!logged.ok()) return logged.status();
  // The rows that are left may be the only copy of committed writes. The node's position in the log tells
  // whether its next primary has those (replication/hand_over/rollback_exchange.h).
  const bool keeps_position = *stored && (*stored)->joining == Keep::kLog &&
                              (*stored)->membership.shard.config.mode == Consistency::kStrict &&
                              !position->history.empty();
  if (*logged || *stored) {
    LogPosition lost;
    if (keeps_position) {
      lost = {position->history, position->offset, LogPoint{position->lineage(), kAnyRow}};
    } else if (position->history.empty() && position->owed) {
      // It had yet to hand over rows, or to get all: of which shard they are, the lineage tells.
      lost.owed =
          LogPoint{position->owed->lineage, std::max(position->owed->offset, kAnyForeignRow)};
    } else {
      lost.owed =
          LogPoint{lineage_of(*position, *stored ? &(*stored)->membership : nullptr), kAnyRow};
    }
    if (!keeps_position && lost.owed->lineage) lost.history.push_back({lost.owed->lineage, 0});
    std::string history;
    encode_history(lost.history, &history);
    const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
    batch->put(log_history_record_key(), history);
    batch->put(log_offset_record_key(), encode_position(lost));
    if (keeps_position) batch->put(salvaged_record_key(), "1");
    const Status written = engine_.write(*batch);
    if (!written.ok()) return written;
  }
  if (!*stored) return std::optional<NodeId>();
  MembershipState& membership = (*stored)->membership;
  membership.shard.recovering = true;
  const uint64_t former = membership.store;
  do {
    membership.store = random.next();
  } while (membership.store == 0 || membership.store == former);
  // Rows that were to go before it follows are still nobody's, and another shard's still that one's.
  const Keep joining = (*stored)->joining;
  const bool stays = keeps_position || joining == Keep::kNothing || joining == Keep::kForeignRows;
  const Status saved = save(membership, stays ? joining : Keep::kRows);
  if (!saved.ok()) return saved;
  return std::optional<NodeId>(membership.id);
}

Status StateStore::save(const MembershipState& membership, Keep joining) {
  // Only a start raises the count, so only the first save reads it.
  const Result<std::optional<std::string>> damage =
      has_saved_ ? std::optional<std::string>() : read_record(engine_, damaged_logs_record_key());
  if (!damage.ok()) return damage.status();
  const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
  if (*damage) batch->put(known_damage_record_key(), **damage);
  batch->put(state_record_key(), encode(membership));
  batch->put(lost_clock_record_key(), encode_u64(membership.lost_clock));
  batch->put(shard_record_key(), encode(membership.shard));
  if (joining == Keep::kLog) {
    batch->erase(joining_record_key());
  } else {
    batch->put(joining_record_key(), std::string(1, static_cast<char>(joining)));
  }
  const Status written = engine_.write(*batch);
  has_saved_ = has_saved_ || written.ok();
  return written.ok() ? engine_.sync() : written;
}

Status StateStore::erase() {
  const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
  for (const std::string& key :
       {state_record_key(), joining_record_key(), lost_clock_record_key(), shard_record_key()})
    batch->erase(key);
  const Status written = engine_.write(*batch);
  return written.ok() ? engine_.sync() : written;
}

}  // namespace syntropy

#include "server/cluster/state_store.h"

#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/shard/hosted_witnesses.h"
#include "storage/base/last_stamp.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/wal/log_format.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

constexpr std::string_view kJoiningRecord = "cluster/joining";
constexpr std::string_view kLostClockRecord = "cluster/lost-clock";
constexpr std::string_view kKnownDamageRecord = "cluster/damaged-logs";
constexpr std::string_view kShardRecord = "cluster/shard";
constexpr std::string_view kShipsLogRecord = "cluster/ships-log";
constexpr std::string_view kWitnessesRecord = "cluster/witnesses";

Result<ShardState> read_shard_state(Engine& engine) {
  const Result<std::optional<std::string>> record = engine.get_own(kShardRecord);
  if (!record.ok()) return record.status();
  return *record ? decode_shard_state(**record) : ShardState();
}

// The node may have forgotten what it has promised, as a member and as each witness that it hosts.
void start_recovering(MembershipState* membership) {
  membership->shard.recovering = true;
  for (ShardState& witness : membership->witnesses) witness.recovering = true;
}

// Whether a start has dropped synced commits since the state was saved.
Result<bool> has_new_damage(Engine& engine) {
  const auto counted = read_record(engine, damaged_logs_record_key());
  if (!counted.ok()) return counted.status();
  const auto known = engine.get_own(kKnownDamageRecord);
  if (!known.ok()) return known.status();
  return *counted != *known;
}

// 0 if there is no such record.
Result<HlcStamp> read_lost_clock(Engine& engine) {
  const Result<std::optional<std::string>> record = engine.get_own(kLostClockRecord);
  if (!record.ok()) return record.status();
  if (!*record) return HlcStamp{0};
  const Result<uint64_t> stamp = decode_u64(**record);
  if (stamp.ok() && *stamp <= kLastStamp) return stamp;
  return Status::corruption("the record cluster/lost-clock is ill-formed");
}

// Nullopt if no release has written these bytes.
std::optional<StateStore::Keep> decode_joining(std::string_view bytes) {
  using Keep = StateStore::Keep;
  // Versions 1.x wrote 3 for rows that another shard was proved to have, and 4 for rows that it may lack.
  constexpr std::array kByByte{Keep::kLog, Keep::kRows, Keep::kNothing, Keep::kNothing, Keep::kRows};
  if (bytes.size() != 1 || static_cast<uint8_t>(bytes[0]) >= kByByte.size()) return std::nullopt;
  return kByByte.at(static_cast<uint8_t>(bytes[0]));
}

}  // namespace

Result<std::optional<StateStore::Stored>> StateStore::load() const {
  const Result<std::optional<std::string>> state = engine_.get_own(kStateRecord);
  if (!state.ok()) return state.status();
  if (!*state) return std::optional<Stored>();
  Result<MembershipState> membership = decode_membership_state(**state);
  if (!membership.ok()) return membership.status();
  const Result<HlcStamp> lost_clock = read_lost_clock(engine_);
  if (!lost_clock.ok()) return lost_clock.status();
  membership->lost_clock = *lost_clock;
  Result<ShardState> shard = read_shard_state(engine_);
  if (!shard.ok()) return shard.status();
  membership->shard = std::move(*shard);
  const Result<std::optional<std::string>> hosted = engine_.get_own(kWitnessesRecord);
  if (!hosted.ok()) return hosted.status();
  if (const std::optional<std::string>& record = *hosted) {
    Result<std::vector<ShardState>> witnesses = decode_witnesses(*record);
    if (!witnesses.ok()) return witnesses.status();
    membership->witnesses = std::move(*witnesses);
  }
  // The dropped commits may have held writes that this node has acknowledged, or its promises.
  const Result<bool> is_damaged = has_new_damage(engine_);
  if (!is_damaged.ok()) return is_damaged.status();
  if (*is_damaged) start_recovering(&*membership);
  Stored stored{std::move(*membership)};
  const Result<std::optional<std::string>> kept = engine_.get_own(kJoiningRecord);
  if (!kept.ok()) return kept.status();
  if (!*kept) return std::optional<Stored>(std::move(stored));
  const std::optional<Keep> joining = decode_joining(**kept);
  if (!joining) return Status::corruption("the record cluster/joining is ill-formed");
  stored.joining = *joining;
  return std::optional<Stored>(std::move(stored));
}

Result<std::optional<NodeId>> StateStore::lose_rows(Random& random) {
  Result<std::optional<Stored>> stored = load();
  if (!stored.ok()) return stored.status();
  if (!*stored) return std::optional<NodeId>();
  if (Status disowned = disown_log(engine_, random); !disowned.ok()) return disowned;
  MembershipState& membership = (*stored)->membership;
  start_recovering(&membership);
  const uint64_t former = membership.store;
  do {
    membership.store = random.next();
  } while (membership.store == 0 || membership.store == former);
  const Status saved = save(membership, (*stored)->joining);
  if (!saved.ok()) return saved;
  return std::optional<NodeId>(membership.id);
}

Status StateStore::save(const MembershipState& membership, Keep joining) {
  // Only a start raises the count, so only the first save reads it.
  const Result<std::optional<std::string>> damage =
      has_saved_ ? std::optional<std::string>() : read_record(engine_, damaged_logs_record_key());
  if (!damage.ok()) return damage.status();
  std::vector<OwnChange> changes{{kStateRecord, encode(membership)},
                                 {kLostClockRecord, encode_u64(membership.lost_clock)},
                                 {kShardRecord, encode(membership.shard)},
                                 {kWitnessesRecord, encode_witnesses(membership.witnesses)},
                                 {kShipsLogRecord, ""},
 {kJoiningRecord}};
  if (joining != Keep::kLog) changes.back().value = std::string(1, static_cast<char>(joining));
  if (*damage) changes.push_back({kKnownDamageRecord, **damage});
  // The state speaks of the rows: it claims the slots that have come, and says that a store is ready to follow.
  Status done = engine_.sync();
  if (done.ok()) done = engine_.write_own(changes);
  has_saved_ = has_saved_ || done.ok();
  return done;
}

Status StateStore::erase() {
  return engine_.write_own(std::array{OwnChange{kStateRecord}, OwnChange{kJoiningRecord},
                                      OwnChange{kLostClockRecord}, OwnChange{kShardRecord},
                                      OwnChange{kWitnessesRecord}, OwnChange{kShipsLogRecord}});
}

Result<bool> StateStore::is_of_old_member() const {
  const Result<std::optional<std::string>> state = engine_.get_own(kStateRecord);
  if (!state.ok()) return state.status();
  const Result<std::optional<std::string>> ships_log = engine_.get_own(kShipsLogRecord);
  if (!ships_log.ok()) return ships_log.status();
  return state->has_value() && !ships_log->has_value();
}

Status StateStore::note_migrated() { return engine_.put_own(kShipsLogRecord, ""); }

Status StateStore::disown_log(Engine& engine, Random& random) {
  CommitLog& log = *engine.log();
  Status done = log.follow();
  if (done.ok()) done = log.begin_install();
  return done.ok() ? log.finish_install({{LineageId::random(random), 0}}, 0) : done;
}

}  // namespace syntropy

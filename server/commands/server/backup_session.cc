#include "server/commands/server/backup_session.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "server/cluster/cluster.h"
#include "server/execution/context.h"
#include "server/execution/execution.h"
#include "server/services/replica_feed.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/log/backup_item.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"

namespace syntropy {
namespace {

constexpr size_t kBackupPageBytes = size_t{1} << 20;
constexpr size_t kBackupReadBytes = size_t{4} << 20;  // for one page, with what isn't sent
constexpr uint64_t kMostClockStepBackMs = 1000;

SlotRanges slots_of_own_shard(const Routing& routing) {
  const NodeId primary = routing.primary ? routing.primary : routing.self;
  SlotRanges slots;
  for (uint16_t first = 0, end = 0; first < kSlotCount; first = end) {
    while (end < kSlotCount && routing.owner[end] == routing.owner[first]) ++end;
    const Routing::Node* const owner = routing.owner_of(first);
    if (owner != nullptr && owner->id == primary)
      slots.add(SlotRange{first, static_cast<uint16_t>(end - 1)});
  }
  slots.remove(routing.given);
  return slots;
}

bool may_be_replaced(const ServerContext& server) {
  return server.cluster != nullptr &&
         !server.cluster->gate().may_serve(server.clock.lease_ms(), server.clock.wall_ms());
}

bool is_log_writer(const Keyspace& keyspace) {
  const ReplicationLog* const log = keyspace.replication_log();
  return log == nullptr || log->writer();
}

bool is_copying_redis(const ServerContext& server) {
  return upstream_of(server) == NodeState::Upstream::kCopying;
}

}  // namespace

Result<SlotRanges> BackupSession::served_slots(const ServerContext& server, Mode mode) {
  if (server.feed == nullptr || is_copying_redis(server))
    return Status::unavailable("this node is loading its data");
  if (may_be_replaced(server)) return Status::unavailable("this node is cut off from its cluster");
  const auto routing = server.cluster == nullptr ? nullptr : server.cluster->gate().routing();
  const bool is_replica = routing != nullptr && routing->primary;
  if (mode == Mode::kStandby) {
    const ReplicationLog* const log = server.keyspace.replication_log();
    if (!is_replica || !routing->has_copy || log == nullptr || log->position().owed)
      return Status::unavailable("this node is no replica with a whole copy");
    return slots_of_own_shard(*routing);
  }
  if (routing == nullptr) return SlotRanges::all();
  SlotRanges slots = slots_of_own_shard(*routing);
  if (is_replica || (slots.empty() && mode != Mode::kFollow))
    return Status::unavailable("this node owns no slots");
  return slots;
}

BackupSession::~BackupSession() {
  if (needs_lone_patches_) --keyspace_.interest().in_lone_patches;
}

// At the moment of the frozen rows, before any other thread knows the session.
Status BackupSession::begin(Mode mode, Start* start) {
  const Result<SlotRanges> slots = served_slots(server_, mode);
  if (!slots.ok()) return slots.status();
  mode_ = mode;
  start->slots = slots_ = *slots;
  if (const ReplicationLog* const log = keyspace_.replication_log()) position_ = log->position();
  start->point = {position_.lineage(), position_.offset};
  whole_from_ = start->point.offset;
  record_.reset(*slots, start->point.offset);
  start->time_ms = started_ms_ = taken_ms_ = now_ms_ = server_.clock.wall_ms();
  put_database_numbers(keyspace_.database_mapping(), &start->items);
  if (mode == Mode::kRows) {
    ended_ = Status::invalid_argument("send BACKUP OPEN FOLLOW first");
  } else {
    keyspace_.spools().spoil_open();
    recorder_ = RowRecorder(mode == Mode::kStandby ? SlotRanges() : *slots);
    needs_lone_patches_ = mode == Mode::kStandby;
    if (needs_lone_patches_) ++keyspace_.interest().in_lone_patches;
  }
  return {};
}

Status BackupSession::freeze(const std::function<Status()>& begin, Start* start) {
  Status begun;
  Result<FrozenRows> rows = freeze_whole_values(keyspace_, [&] { begun = begin(); });
  if (!rows.ok()) return rows.status();
  if (!begun.ok()) return begun;
  rows_ = *std::move(rows);
  {
    const RowCoverage& coverage = rows_.coverage;
    const std::lock_guard lock(mutex_);
    recorder_.set_drained_ms(std::max(coverage.watermark.expires_at_ms, coverage.overrun.until_ms));
  }
  Tick tick(keyspace_);
  tick.read_from(*rows_.snapshot, 0);
  walk_saved_library_rows(tick, [&](std::string_view key, std::string_view value) {
    put_backup_row(&start->items, key, unless_tombstone(value));
    return true;
  });
  return tick.error();
}

Result<BackupSession::Start> BackupSession::open(ServerContext& server, uint64_t client,
                                                 Mode mode) {
  const auto session = std::make_shared<BackupSession>(server, server.clients.find(client));
  if (!session->client_) return Status::unavailable("the connection is closed");
  Start start;
  const auto begin = [&] {
    Status begun = session->begin(mode, &start);
    if (begun.ok()) server.feed->set_tap(session->client_, session);
    return begun;
  };
  Status opened;
  // The archive has the earlier records of a pending spool from the primary.
  if (mode == Mode::kStandby) {
    server.keyspace.between_commits([&] { opened = begin(); });
  } else {
    opened = session->freeze(begin, &start);
  }
  return opened.ok() ? Result<Start>(std::move(start)) : opened;
}

Result<BackupSession::Start> BackupSession::open_rows(const std::function<void(Start&)>& frozen) {
  Start start;
  const auto begin_rows = [&] {
    Status begun = begin(Mode::kRows, &start);
    if (begun.ok()) frozen(start);
    return begun;
  };
  const Status opened = freeze(begin_rows, &start);
  return opened.ok() ? Result<Start>(std::move(start)) : opened;
}

std::shared_ptr<BackupSession> BackupSession::of(const ServerContext& server, uint64_t client) {
  if (server.feed == nullptr) return nullptr;
  return std::dynamic_pointer_cast<BackupSession>(server.feed->tap_of(client));
}

// Whether a part is alive depends on its head, so the restore decides that.
bool BackupSession::belongs_in_backup(const RowKeyView& key, const RowView& row,
                                      std::string_view row_key) const {
  const RowCoverage& coverage = rows_.coverage;
  const bool is_key = key.db < server_.keyspace.databases() && !is_library_row(row_key);
  if (!is_key && !RowRecorder::saves_feed_row(row_key, slots_)) return false;
  if (row.kind == RowKind::kTombstone || row.version.stamp <= coverage.flush_stamp(key.db))
    return false;
  return !key.subkey.empty() || row.expires_at_ms == 0 || coverage.overrun.returns ||
         !coverage.was_drained(row, row_key);
}

Result<BackupPage> BackupSession::read_rows(std::string_view from, std::string_view to,
                                            std::string_view hashes) {
  if (!rows_.snapshot)
    return Status::invalid_argument("the rows are closed: send BACKUP OPEN again");
  if (from >= to || to > kRowKeysEnd) return Status::invalid_argument("invalid range of row keys");
  BackupPage page;
  page.next = to;
  page.found.assign(hashes.size() / sizeof(uint64_t), '0');
  std::unordered_map<uint64_t, size_t> known(page.found.size());
  for (size_t i = 0; i < page.found.size(); ++i)
    known[load_le<uint64_t>(&hashes[i * sizeof(uint64_t)])] = i;
  const auto at = server_.engine.iterate(std::string(from), std::string(to), rows_.snapshot.get());
  const auto add_row = [&](std::string_view row_key, std::string_view value) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    const Result<RowView> row = decode_row(value);
    if (!key.ok() || !row.ok() || !check_row(*key, *row).ok())
      return Status::corruption("a row is damaged: run 'syntropy verify' on this node");
    if (!belongs_in_backup(*key, *row, row_key)) return Status();
    const std::optional<std::string> plain = RowRecorder::plain_row(value);
    const std::string_view sent = plain ? std::string_view(*plain) : value;
    const uint64_t hash = backup_row_hash(row_key, sent);
    page.digest += hash;
    page.keys += rows_.coverage.is_live(*key, *row, row_key, started_ms_);
    if (const auto found = known.find(hash); found != known.end()) {
      page.found[found->second] = '1';
    } else {
      put_backup_row(&page.items, row_key, sent);
    }
    return Status();
  };
  size_t read_bytes = 0;
  for (at->seek(from); at->valid(); at->next()) {
    if (page.items.size() >= kBackupPageBytes || read_bytes >= kBackupReadBytes) {
      page.next = at->key();
      break;
    }
    read_bytes += at->key().size() + at->value().size();
    if (Status added = add_row(at->key(), at->value()); !added.ok()) return added;
  }
  if (!at->status().ok()) return at->status();
  return page;
}

void BackupSession::end_recording(std::string why) {
  if (ended_.ok()) ended_ = Status::unavailable(std::move(why));
  is_demoted_ = false;
  record_.reset({}, 0);
  std::string().swap(staged_);
  brake_.reset();
}

Status BackupSession::why_ended() const {
  return ended_.ok() ? Status::unavailable("the connection is closed") : ended_;
}

void BackupSession::check_routing(const Routing& routing) {
  SlotRanges slots = slots_of_own_shard(routing);
  if (slots == slots_) return;
  is_abreast_ = false;
  // During a failover, the node that a replica takes for its primary has no slots for a moment.
  if (mode_ == Mode::kStandby && slots.empty()) return;
  slots_ = std::move(slots);
  recorder_.keep_slots(slots_);
  record_.change_slots(now_ms_, slots_);
  // A replica learns of new slots by gossip, and may have passed over their first commits.
  whole_from_ = record_.offset();
}

// Each commit asks, so slots that leave and return between two requests are noticed.
bool BackupSession::is_recording() {
  if (!ended_.ok() || client_->shared.closing) return false;
  const uint64_t wall_ms = server_.clock.wall_ms();
  if (wall_ms + kMostClockStepBackMs < now_ms_) end_recording("this node's clock was set back");
  now_ms_ = std::max(now_ms_, wall_ms);
  if (is_copying_redis(server_)) end_recording("this node is loading a new copy of its data");
  if (server_.cluster == nullptr) return ended_.ok();
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  if (ended_.ok() && mode_ != Mode::kStandby && (routing->primary || !is_log_writer(keyspace_))) {
    ended_ = Status::unavailable("this node is no longer a primary");
    is_demoted_ = true;
  }
  if (ended_.ok() && std::exchange(checked_, routing->serial) != routing->serial) {
    check_routing(*routing);
  }
  return ended_.ok();
}

void BackupSession::committing(const CommitView& commit) {
  const std::lock_guard lock(mutex_);
  if (!is_recording()) return;
  if (!is_log_writer(keyspace_) && !is_abreast_) recorder_.keep_slots({});
  const size_t room_bytes = kMostPendingBytes - std::min(kMostPendingBytes, record_.bytes());
  if (!recorder_.add_commit(keyspace_, commit, slots_, room_bytes, &staged_))
    end_recording("more than 256 MiB of changes were waiting for the archiver");
}

// An archiver that hangs must not keep the keys of spools locked.
void BackupSession::update_brake() {
  const bool is_behind = mode_ != Mode::kStandby && record_.bytes() > kBrakeBytes &&
                         now_ms_ < taken_ms_ + kBrakeTimeoutMs;
  if (!is_behind) {
    brake_.reset();
  } else if (!brake_) {
    brake_.emplace(keyspace_.spools());
  }
}

void BackupSession::committed(const CommitView& commit, bool written) {
  if (!commit.has_writes()) return;
  const std::lock_guard lock(mutex_);
  std::string items = std::exchange(staged_, {});
  if (!ended_.ok()) brake_.reset();
  if (!written || !ended_.ok()) return;
  const ReplicationLog* const log = keyspace_.replication_log();
  const uint64_t offset = log == nullptr ? 0 : log->offset();
  // Rows that a replica copies have no place in the log, so nobody can tell which the archiver has.
  if (mode_ == Mode::kStandby && !items.empty() && offset <= record_.offset())
    return end_recording("this node has taken rows from outside its primary's log");
  if (mode_ == Mode::kStandby && offset < record_.offset())
    return end_recording("this node has writes that its primary's log lacks");
  record_.add(now_ms_, offset, std::move(items));
  update_brake();
}

void BackupSession::rows_reset(KilledRows killed) {
  if (killed != KilledRows::kAll) return;
  const std::lock_guard lock(mutex_);
  end_recording("this node has discarded its data");
}

// Only while this node writes the log is its history that of the recorded commits.
LogPoint BackupSession::point_at(uint64_t offset) {
  if (const ReplicationLog* const log = keyspace_.replication_log();
      log != nullptr && ended_.ok()) {
    LogPosition present = log->position();
    if (log->writer()) position_ = std::move(present);
  }
  position_.offset = offset;
  return {position_.lineage(), offset};
}

Result<BackupSession::Changes> BackupSession::take_changes() {
  const std::lock_guard lock(mutex_);
  if (mode_ == Mode::kStandby) return Status::invalid_argument("send BACKUP RESUME first");
  const bool records = is_recording();
  if (!records && (!is_demoted_ || record_.bytes() == 0)) return why_ended();
  CommitRecord::Chunk chunk = record_.take();
  taken_ms_ = now_ms_;
  update_brake();
  Changes changes{.items = std::move(chunk.items),
                  .has_more = chunk.next_ms.has_value(),
                  .point = point_at(chunk.offset),
                  .slots = std::move(chunk.slots)};
  // If it was replaced, another node takes writes that aren't recorded.
  if (records && !may_be_replaced(server_))
    changes.complete_ms = chunk.next_ms.value_or(now_ms_) - 1;
  return changes;
}

Result<BackupSession::Standing> BackupSession::keep_from(uint64_t offset,
                                                         const std::optional<SlotRanges>& slots) {
  const std::lock_guard lock(mutex_);
  if (mode_ != Mode::kStandby) return Status::invalid_argument("send BACKUP OPEN STANDBY first");
  if (!is_recording()) return why_ended();
  record_.discard_up_to(offset);
  whole_from_ = std::max(whole_from_, offset);
  // A standby that is behind may yet get rows that the primary has not archived: rows from before the
  // backup, or of slots that were not the primary's yet.
  is_abreast_ = slots == slots_ && record_.offset() >= offset;
  const Result<SlotRanges> served = served_slots(server_, Mode::kRows);
  return Standing{record_.offset(), served.ok() && is_log_writer(keyspace_)};
}

Status BackupSession::resume(const LogPoint& from, const SlotRanges& slots) {
  const std::lock_guard lock(mutex_);
  if (mode_ != Mode::kStandby) return Status::invalid_argument("send BACKUP OPEN STANDBY first");
  if (!is_recording()) return why_ended();
  if (!is_log_writer(keyspace_)) return Status::unavailable("this node is not a primary");
  if (!keyspace_.replication_log()->position().contains(from))
    return Status::unavailable("this node lacks writes of the former primary that are archived");
  if (from.offset < whole_from_ || slots != slots_)
    return Status::unavailable("this node's record does not reach back to the last archived write");
  record_.discard_up_to(from.offset);
  whole_from_ = from.offset;
  mode_ = Mode::kFollow;
  return {};
}

}  // namespace syntropy

#include "server/commands/server/backup_session.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "server/cluster/cluster.h"
#include "server/execution/context.h"
#include "server/execution/execution.h"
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
    if (!is_replica || !routing->has_copy || server.engine.log()->state().is_installing)
      return Status::unavailable("this node is no replica with a whole copy");
    return slots_of_own_shard(*routing);
  }
  if (routing == nullptr) return SlotRanges::all();
  SlotRanges slots = slots_of_own_shard(*routing);
  if (is_replica || server.keyspace.is_follower() || (slots.empty() && mode != Mode::kFollow))
    return Status::unavailable("this node owns no slots");
  return slots;
}

BackupSession::~BackupSession() {
  if (!kept_) return;
  keyspace_.engine().log()->remove_listener(this);
  --keyspace_.interest().in_archive;
}

// It may wait for a write-back, so the keyspace's lock must not be held.
Status BackupSession::listen_to_log() {
  CommitLog& log = *server_.engine.log();
  if (Status added = log.add_listener(this, /*replays=*/false); !added.ok()) return added;
  kept_.emplace(server_, log.state().applied);
  ++keyspace_.interest().in_archive;
  return {};
}

// At the moment of the frozen rows.
Status BackupSession::begin(Mode mode, Start* start) {
  const Result<SlotRanges> slots = served_slots(server_, mode);
  if (!slots.ok()) return slots.status();
  const std::lock_guard lock(mutex_);
  mode_ = mode;
  start->slots = saved_slots_ = slots_ = *slots;
  const LogPosition position = server_.engine.log()->position();
  start->point = {position.lineage(), position.offset};
  start->time_ms = started_ms_ = taken_ms_ = server_.clock.wall_ms();
  put_database_numbers(keyspace_.database_mapping(), &start->items);
  if (mode == Mode::kRows) {
    ended_ = Status::invalid_argument("send BACKUP OPEN FOLLOW first");
    return {};
  }
  seen_ = taken_ = same_slots_from_ = position.offset;
  if (mode == Mode::kStandby) return {};
  // The archive would lack the first chunks of a long write that is being spooled.
  keyspace_.spools().spoil_open();
  reader_.emplace(server_.engine, ArchiveReader::Start{start->point, *slots, start->time_ms});
  return {};
}

Status BackupSession::freeze(const std::function<Status()>& begin, Start* start) {
  Status begun;
  Result<FrozenRows> rows = freeze_whole_values(keyspace_, [&] { begun = begin(); });
  if (!rows.ok()) return rows.status();
  if (!begun.ok()) return begun;
  rows_ = *std::move(rows);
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
  const auto begin = [&] { return session->begin(mode, &start); };
  Status opened = mode == Mode::kRows ? Status() : session->listen_to_log();
  if (!opened.ok()) return opened;
  // The archive has the earlier records of a pending spool from the primary.
  if (mode == Mode::kStandby) {
    server.keyspace.between_commits([&] { opened = begin(); });
  } else {
    opened = session->freeze(begin, &start);
  }
  if (!opened.ok()) return opened;
  server.feed->set_tap(session->client_, session);
  return start;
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
  if (!is_key && !saves_feed_row(row_key, saved_slots_)) return false;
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
    const std::optional<std::string> plain = plain_backup_row(value);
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

Status BackupSession::end_following(Status why) {
  if (ended_.ok()) ended_ = std::move(why);
  is_demoted_ = false;
  brake_.reset();
  return ended_;
}

Status BackupSession::why_ended() const {
  return ended_.ok() ? Status::unavailable("the connection is closed") : ended_;
}

void BackupSession::check_routing(const Routing& routing) {
  SlotRanges slots = slots_of_own_shard(routing);
  if (slots == slots_) return;
  if (mode_ == Mode::kStandby) {
    // During a failover, the node that a replica takes for its primary has no slots for a moment.
    if (slots.empty()) return;
    // A replica learns of new slots by gossip, so it can't tell at which commit they have changed.
    same_slots_from_ = server_.engine.log()->state().end;
  } else {
    slot_changes_.push_back({seen_, server_.clock.wall_ms(), slots});
  }
  slots_ = std::move(slots);
}

// Each commit asks, so slots that leave and return between two requests are noticed.
bool BackupSession::is_following() {
  if (!ended_.ok() || client_->shared.closing) return false;
  if (is_copying_redis(server_))
    return end_following(Status::unavailable("this node is loading a new copy of its data")).ok();
  if (server_.cluster == nullptr) return true;
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  if (mode_ != Mode::kStandby && (routing->primary || keyspace_.is_follower())) {
    ended_ = Status::unavailable("this node is no longer a primary");
    is_demoted_ = true;
    return false;
  }
  if (std::exchange(checked_, routing->serial) != routing->serial) check_routing(*routing);
  return true;
}

// An archiver that hangs must not keep the keys of spools locked.
void BackupSession::update_brake() {
  const bool is_behind = mode_ == Mode::kFollow && ended_.ok() && seen_ > taken_ + kBrakeBytes &&
                         keyspace_.clock().wall_ms() < taken_ms_ + kBrakeTimeoutMs;
  if (!is_behind) {
    brake_.reset();
  } else if (!brake_) {
    brake_.emplace(keyspace_.spools());
  }
}

void BackupSession::applied(const AppliedCommit& commit) {
  const std::lock_guard lock(mutex_);
  if (mode_ == Mode::kRows) return;  // the session has yet to begin
  if (is_following()) seen_ = commit.end;
  update_brake();
}

void BackupSession::tend() {
  if (!kept_) return;
  std::unique_lock lock(mutex_);
  update_brake();
  const bool needs_log = ended_.ok() || is_demoted_;
  lock.unlock();
  needs_log ? kept_->tend() : kept_->keep_from(server_.engine.log()->state().end);
}

Result<BackupSession::Changes> BackupSession::take_changes() {
  std::unique_lock lock(mutex_);
  if (mode_ == Mode::kStandby) return Status::invalid_argument("send BACKUP RESUME first");
  const uint64_t now_ms = server_.clock.wall_ms();
  const bool follows = is_following();
  if (!follows && (!is_demoted_ || (taken_ >= seen_ && slot_changes_.empty()))) return why_ended();
  // All commits of one reply were made while the node had the same slots.
  Changes changes;
  if (!slot_changes_.empty() && slot_changes_.front().offset <= taken_) {
    changes.items += reader_->change_slots(std::move(slot_changes_.front().slots),
                                           slot_changes_.front().time_ms);
    slot_changes_.pop_front();
  }
  const std::optional<uint64_t> change_at =
      slot_changes_.empty() ? std::nullopt : std::optional(slot_changes_.front().offset);
  // The archive takes nothing that a failover could still discard.
  const uint64_t committed = server_.engine.log()->state().committed;
  const ArchiveReader::Bounds bounds{.now_ms = now_ms,
                                     .end = change_at ? UINT64_MAX : seen_,
                                     .max_offset = std::min(committed, change_at.value_or(seen_))};
  lock.unlock();

  const Result<ArchiveReader::Chunk> chunk = reader_->read(bounds);
  if (chunk.ok()) kept_->keep_from(reader_->offset());
  lock.lock();
  if (!chunk.ok()) return end_following(Status::unavailable(std::string(chunk.status().message())));
  const bool is_held_up = !chunk->has_more && reader_->offset() < change_at.value_or(seen_);
  // A former primary may never learn that its last commits count. Its successor has them if they do.
  if (is_held_up && !follows) is_demoted_ = false;
  // The restart of the log has joined commits from both sides of the change.
  if (is_held_up && change_at && *change_at <= committed && server_.engine.health().ok())
    return end_following(Status::unavailable("this node's disk has failed while slots moved"));
  taken_ = reader_->offset();
  taken_ms_ = now_ms;
  update_brake();
  changes.items += chunk->items;
  changes.has_more = chunk->has_more || (change_at && *change_at <= taken_);
  changes.point = reader_->point();
  changes.slots = reader_->slots();
  // If it was replaced, another node takes writes that this log lacks.
  if (follows && !may_be_replaced(server_)) changes.complete_ms = chunk->complete_ms;
  return changes;
}

Result<BackupSession::Standing> BackupSession::keep_from(uint64_t offset) {
  {
    const std::lock_guard lock(mutex_);
    if (mode_ != Mode::kStandby) return Status::invalid_argument("send BACKUP OPEN STANDBY first");
    if (!is_following()) return why_ended();
  }
  kept_->keep_from(offset);
  const bool is_primary = served_slots(server_, Mode::kRows).ok() && !keyspace_.is_follower();
  return Standing{server_.engine.log()->state().end, is_primary};
}

Status BackupSession::resume(const LogPoint& from, const SlotRanges& slots) {
  const std::lock_guard lock(mutex_);
  if (mode_ != Mode::kStandby) return Status::invalid_argument("send BACKUP OPEN STANDBY first");
  if (!is_following()) return why_ended();
  if (keyspace_.is_follower()) return Status::unavailable("this node is not a primary");
  if (Status leads_on = kept_->leads_on_from(from); !leads_on.ok()) return leads_on;
  if (from.offset < same_slots_from_ || slots != slots_)
    return Status::unavailable("this node's log may have commits of other slots behind that point");
  mode_ = Mode::kFollow;
  taken_ = from.offset;
  reader_.emplace(server_.engine, ArchiveReader::Start{from, slots});
  return {};
}

}  // namespace syntropy

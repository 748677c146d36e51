#include "server/backup/node_source.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "server/cluster/cluster.h"
#include "server/commands/server/backup_session.h"
#include "server/commands/server/last_backup.h"
#include "server/services/health/cluster_problems.h"
#include "server/services/health/health_board.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

class OwnRows final : public FrozenShard {
 public:
  OwnRows(ServerContext& server, NodeCalls& calls) : session_(server, nullptr), calls_(calls) {}

  BackupSession& session() { return session_; }
  Result<BackupPage> read_rows(const std::string& from, const std::string& to,
                               const std::string& hashes) override {
    return session_.read_rows(from, to, hashes);
  }
  Status close_rows() override {
    session_.close_rows();
    return {};
  }
  Result<std::vector<std::string>> list_users() override {
    const Result<RespReply> users = calls_.ask_self({"ACL", "LIST"});
    if (!users.ok()) return Status::invalid_argument(std::string(users.status().message()));
    return users->flattened();
  }

 private:
  BackupSession session_;
  NodeCalls& calls_;
};

class JournalChanges final : public ChangeSource {
 public:
  /// A mass deletion from before `begun_ms` is no event of this archive.
  JournalChanges(const ServerContext& server, CommitJournal& journal,
                 std::shared_ptr<CommitJournal::Cursor> cursor, uint64_t begun_ms)
      : server_(server), journal_(journal), cursor_(std::move(cursor)), begun_ms_(begun_ms) {}

  std::vector<Commits> poll(Round /*round*/, ArchiveEvents& events) override {
    is_behind_ = false;
    if (!trouble_.empty() || !is_archiving_primary(server_)) return {};
    Result<CommitJournal::Chunk> chunk = journal_.read(cursor_.get(), committed());
    if (!chunk.ok()) {
      trouble_ = chunk.status().message();
      return {};
    }
    is_behind_ = chunk->has_more;
    // If this node was replaced, another one takes writes that the journal lacks.
    const Cluster* const cluster = server_.cluster;
    if (cluster == nullptr ||
        (cluster->gate().may_serve(server_.clock.lease_ms(), server_.clock.wall_ms()) &&
         is_archiving_primary(server_))) {
      reach_ms_ = std::max(reach_ms_, chunk->complete_ms);
    }
    const MassDeletion deletion = server_.health->deletions().last_mass_deletion();
    if (deletion.before_ms >= begun_ms_)
      events.note_mass_deletion(0, deletion.before_ms, deletion.keys);
    return {{0, std::move(chunk->items)}};
  }
  bool is_behind() const override { return is_behind_; }
  uint64_t reach_ms() const override { return reach_ms_; }
  std::optional<LogPoint> point() const override { return cursor_->point; }
  std::string trouble() const override { return trouble_; }

 private:
  // The archive takes nothing that a failover could still discard.
  uint64_t committed() const {
    return server_.cluster == nullptr ? UINT64_MAX : server_.cluster->replication().committed;
  }

  const ServerContext& server_;
  CommitJournal& journal_;
  const std::shared_ptr<CommitJournal::Cursor> cursor_;
  const uint64_t begun_ms_;
  uint64_t reach_ms_ = 0;
  bool is_behind_ = false;
  std::string trouble_;
};

}  // namespace

bool is_archiving_primary(const ServerContext& server) {
  const Cluster* const cluster = server.cluster;
  if (cluster == nullptr) return true;
  const std::shared_ptr<const Routing> routing = cluster->gate().routing();
  const ReplicationLog* const log = server.keyspace.replication_log();
  return routing && routing->leads_set() && log != nullptr && log->writer();
}

std::unique_ptr<ChangeSource> NodeSource::changes_from(const CommitJournal::Cursor& cursor,
                                                       uint64_t begun_ms) {
  const auto shared = std::make_shared<CommitJournal::Cursor>(cursor);
  std::erase_if(cursors_, [](const auto& listed) { return listed.expired(); });
  cursors_.push_back(shared);
  return std::make_unique<JournalChanges>(server_, journal_, shared, begun_ms);
}

Result<FrozenShards> NodeSource::freeze(uint64_t /*number*/) {
  const std::lock_guard lock(mutex_);
  const auto rows = std::make_shared<OwnRows>(server_, calls_);
  CommitJournal::Cursor cursor;
  const Result<BackupSession::Start> start = rows->session().open_rows([&](const auto& frozen) {
    // The archive would lack the first chunks of a long write that is being spooled.
    server_.keyspace.spools().spoil_open();
    cursor = journal_.cursor_at_end();
    cursor.floor_ms = frozen.time_ms;
  });
  if (!start.ok()) return start.status();
  return FrozenShards{.time_ms = start->time_ms,
                      .shards = {{"this node", start->slots, start->items}},
                      .rows = {rows},
                      .changes = changes_from(cursor, start->time_ms)};
}

Result<FrozenShards> NodeSource::resume(const Backup& backup) {
  constexpr uint64_t kMaxSkewMs = 5000;
  if (!backup.point) return Status::unavailable("'syntropy backup' has written it");
  if (backup.last_ms() > server_.clock.wall_ms() + kMaxSkewMs)
    return Status::unavailable("this node's clock is behind that moment");
  const std::lock_guard lock(mutex_);
  Result<CommitJournal::Cursor> cursor = journal_.cursor_at(*backup.point);
  if (!cursor.ok()) return cursor.status();
  // The archive has promised that it has all commits up to that time.
  cursor->floor_ms = backup.last_ms() + 1;
  std::string databases;
  put_database_numbers(server_.keyspace.database_mapping(), &databases);
  return FrozenShards{.shards = {{"this node", SlotRanges::all(), databases}},
                      .rows = {},
                      .changes = changes_from(*cursor, backup.last_ms())};
}

void NodeSource::announce(const Backup& newest) {
  const LogPoint& end = newest.point.value();
  announced_number_ = std::max(announced_number_, newest.number);
  (void)note_last_backup(server_, newest.last_ms(), end);  // the next note is stored again
  server_.health->archive().note_progress(ArchiveBoard::Role::kArchiving,
                                          server_.clock.monotonic_us() / 1000);
  {
    // The archive of the next backup may not have read as far.
    const std::lock_guard lock(mutex_);
    uint64_t offset = end.offset;
    for (const auto& listed : cursors_) {
      if (const auto cursor = listed.lock()) offset = std::min(offset, cursor->point.offset);
    }
    journal_.discard_up_to(offset);
  }
  RespCommand note = {"BACKUP", "NOTE", std::to_string(newest.last_ms()), ""};
  put_log_point(end, &note.back());
  send_note(note);
}

void NodeSource::announce_loss(const Status& why, BackupLoss loss) {
  ArchiveBoard& board = server_.health->archive();
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  if (!board.state().is_newest_lost) logger().error("backup: backups are lost: {}", why.message());
  board.note_loss(std::string(why.message()), loss == BackupLoss::kNewest, now_ms);
  if (loss == BackupLoss::kOlder) return;
  (void)note_last_backup(server_, 0, std::nullopt);  // the next note is stored again
  send_note({"BACKUP", "NOTE", "0"});
}

void NodeSource::send_note(const RespCommand& note) {
  using Sharing = ArchiveBoard::Sharing;
  constexpr std::chrono::milliseconds kNoteTimeout{1000};
  const Result<std::vector<ClusterMember>> members = calls_.members();
  if (!members.ok()) return;
  std::vector<NodeCalls::Question> questions;
  for (const ClusterMember& member : *members) {
    if (!member.myself && can_be_asked(member)) questions.push_back({member, note});
  }
  const std::vector<Result<RespReply>> answers = calls_.ask_all(questions, kNoteTimeout);
  // A member that is down keeps its last answer until it has left the set.
  std::erase_if(blind_, [&](const auto& listed) {
    return !std::ranges::contains(*members, listed.first, &ClusterMember::id);
  });
  bool has_proof = members->size() == 1;
  bool awaits_proof = false;
  for (size_t i = 0; i < answers.size(); ++i) {
    if (!answers[i].ok() || !answers[i]->is_integer()) continue;
    const ClusterMember& member = questions[i].node;
    const auto sharing = static_cast<Sharing>(answers[i]->integer);
    if (sharing == Sharing::kProved) blind_.erase(member.id);
    if (sharing == Sharing::kDisproved) blind_[member.id] = member.address();
    has_proof = has_proof || sharing == Sharing::kProved;
    awaits_proof = awaits_proof || sharing == Sharing::kUnknown;
  }
  ArchiveBoard& board = server_.health->archive();
  if (!blind_.empty()) {
    board.set_sharing(Sharing::kDisproved,
                      fmt::format("archives to a folder that is not seen by {}",
                                  fmt::join(blind_ | std::views::values, ", ")));
  } else if (has_proof && !awaits_proof) {
    board.set_sharing(Sharing::kProved);
  }
}

}  // namespace syntropy

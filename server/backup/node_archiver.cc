#include "server/backup/node_archiver.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>

#include "server/backup/node_source.h"
#include "server/cluster/cluster.h"
#include "server/commands/server/backup_session.h"
#include "server/config/config_store.h"
#include "server/config/paths.h"
#include "server/services/access/user.h"
#include "server/services/health/health_board.h"
#include "server/services/replica_feed.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/thread_role.h"
#include "storage/engine/private_files.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using ArchiveRole = ArchiveBoard::Role;

constexpr uint64_t kStandbyRoundMs = 250;
constexpr uint64_t kMaxRetryMs = 15'000;
constexpr uint64_t kEndingMs = 3000;  // for the last changes and the lock, if the bucket is slow

bool is_bucket(const std::string& folder) { return folder.starts_with("s3://"); }

BackupLocation location_of(const Config& config) {
  const BackupConfig& backup = config.backup;
  const char* const endpoint = std::getenv("AWS_ENDPOINT_URL");
  return {is_bucket(backup.to) ? backup.to : locate_file(config, backup.to),
          locate_file(config, backup.key_file),
          backup.s3_endpoint.empty() && endpoint != nullptr ? endpoint : backup.s3_endpoint};
}

// Of the nodes that may take each other's lock. A standalone node may take its own, after a kill.
std::string writer_group(const Config& config) {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  std::error_code ignored;
  const std::string folder = std::filesystem::absolute(config.storage.dir, ignored);
  return sha256_hex(config.cluster.is_set() ? config.cluster.replica_set : host.data() + folder);
}

}  // namespace

Status NodeArchiver::check_options(const Config& config) {
  const Status usable =
      config.backup.to.empty() ? Status() : BackupFolder::check(location_of(config));
  if (usable.ok()) return {};
  return Status::invalid_argument(fmt::format("'backup-to': {}", usable.message()));
}

Result<std::unique_ptr<NodeArchiver>> NodeArchiver::open(ServerContext& server) {
  const auto config = server.config.current();
  const std::string folder = config->storage.dir + "/backup-journal";
  if (config->backup.to.empty() || config->cluster.is_witness) {
    std::error_code ignored;
    std::filesystem::remove_all(folder, ignored);
    return std::unique_ptr<NodeArchiver>();
  }
  if (Status usable = check_options(*config); !usable.ok()) return usable;
  if (const std::error_code error = create_private_folder(folder))
    return Status::io_error(fmt::format("cannot create {}: {}", folder, error.message()));
  std::shared_ptr<CommitJournal> journal;
  const auto owner = std::make_shared<Client>();
  owner->id = UINT64_MAX;  // no connection gets that far
  server.keyspace.between_commits([&] {
    journal = std::make_shared<CommitJournal>(server, folder);
    server.feed->set_tap(owner, journal);
    // A successor may go on behind any record that has a patch (row_recorder.h).
    ++server.keyspace.interest().in_lone_patches;
  });
  return std::make_unique<NodeArchiver>(server, std::move(journal));
}

NodeArchiver::NodeArchiver(ServerContext& server, std::shared_ptr<CommitJournal> journal)
    : server_(server), journal_(std::move(journal)) {
  server_.health->archive().note_progress(ArchiveRole::kWaiting, now_ms());
}

NodeArchiver::~NodeArchiver() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  stopped_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void NodeArchiver::start() {
  thread_ = std::thread([this] {
    name_this_thread("backup");
    run();
  });
}

uint64_t NodeArchiver::now_ms() const { return server_.clock.monotonic_us() / 1000; }

bool NodeArchiver::must_end() const { return stopping_ || !is_archiving_primary(server_); }

void NodeArchiver::run() {
  ArchiveBoard& board = server_.health->archive();
  std::string logged;
  for (uint64_t retry_ms = 0; !stopping_;) {
    board.set_journal_bytes(journal_->bytes());
    if (!is_archiving_primary(server_)) {
      stand_by();
      retry_ms = 0;
      logged.clear();
    } else if (now_ms() >= retry_ms) {
      if (board.state().role != ArchiveRole::kArchiving)
        board.note_progress(ArchiveRole::kArchiving, now_ms());
      const Status ended = archive();
      if (ended.ok() || must_end()) continue;
      board.note_error(std::string(ended.message()));
      // The pause grows with the time for which nothing was saved.
      const uint64_t stalled_ms = now_ms() - board.state().progress_ms;
      retry_ms = now_ms() + std::min(stalled_ms / 4, kMaxRetryMs);
      // A former primary keeps the lock for a moment, and a new one may wait for its term.
      const bool is_usual = ended.is(StatusCode::kUnavailable) && stalled_ms < kEndingMs;
      if (!is_usual && std::exchange(logged, ended.message()) != ended.message())
        logger().warn("backup: {}; trying again", logged);
    }
    std::unique_lock lock(mutex_);
    stopped_.wait_for(lock, std::chrono::milliseconds(kStandbyRoundMs),
                      [this] { return stopping_.load(); });
  }
}

void NodeArchiver::stand_by() {
  ArchiveBoard& board = server_.health->archive();
  const std::optional<LogPoint> end = board.state().end;
  if (end) journal_->discard_up_to(end->offset);
  const bool can_go_on = end && journal_->cursor_at(*end).ok();
  board.note_progress(can_go_on ? ArchiveRole::kStandby : ArchiveRole::kWaiting, now_ms());
}

// After a disaster, an empty set is started with the old options, to be restored. Its first backup would
// pass for the newest moment of the lost set.
Status NodeArchiver::check_owner(const BackupLocation& location) const {
  std::error_code ignored;
  if (server_.health->last_backup_ms() != 0) return {};
  if (!is_bucket(location.folder) && !std::filesystem::exists(location.folder, ignored)) return {};
  const Result<BackupFolder> folder = BackupFolder::open(location);
  if (!folder.ok()) return folder.status().is(StatusCode::kNotFound) ? Status() : folder.status();
  // The first primary may have failed before it could tell this member.
  const std::optional<LogPoint>& end = folder->catalog().rbegin()->second.point;
  const ReplicationLog* const log = server_.keyspace.replication_log();
  if (end && log != nullptr && log->position().contains(*end)) return {};
  return Status::invalid_argument(
      location.folder +
      " has the backups of another store. Restore from it first. Then name a new folder in "
      "'backup-to', or run 'syntropy backup create' on this one once");
}

Status NodeArchiver::archive() {
  const Status served = BackupSession::served_slots(server_, BackupSession::Mode::kRecord).status();
  if (!served.ok()) return served;
  const auto config = server_.config.current();
  ArchiveBoard& board = server_.health->archive();
  BackupOptions options{.location = location_of(*config),
                        .archives = true,
                        .every_s = config->backup.every_s,
                        .wait_s = 0,
                        .keep_days = {},
                        .announce_ms = 1000};
  if (config->backup.keep_days != 0) options.keep_days = config->backup.keep_days;
  std::optional<uint64_t> deadline_ms;
  const auto watch = [&](std::string_view failure) {
    if (!failure.empty()) board.note_error(std::string(failure));
    board.set_journal_bytes(journal_->bytes());
    if (!deadline_ms && must_end()) deadline_ms = now_ms() + kEndingMs;
    return !deadline_ms || now_ms() < *deadline_ms;
  };
  const Cluster* const cluster = server_.cluster;
  options.location.writer = {writer_group(*config),
                             cluster != nullptr ? cluster->replication().term : 0, watch};
  if (Status ours = check_owner(options.location); !ours.ok()) return ours;
  const auto pulse = [&](std::string_view work, uint64_t, uint64_t) {
    // Beside the first backup, no archive shows progress.
    if (!work.empty()) board.note_progress(ArchiveRole::kArchiving, now_ms());
    board.set_journal_bytes(journal_->bytes());
    return must_end() ? Status::unavailable("this node no longer archives") : Status();
  };
  NodeSource source(server_, *journal_, stopping_);
  return run_backup(options, source, pulse,
                    [](const std::string& event) { logger().info("backup: {}", event); });
}

}  // namespace syntropy

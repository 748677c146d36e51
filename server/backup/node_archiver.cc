#include "server/backup/node_archiver.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "server/backup/migrate/old_journal.h"
#include "server/cluster/cluster.h"
#include "server/commands/server/backup_session.h"
#include "server/config/config_store.h"
#include "server/config/paths.h"
#include "server/services/access/user.h"
#include "server/services/health/health_board.h"
#include "server/services/replica_feed.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/shell_quote.h"
#include "storage/base/thread_role.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

using ArchiveRole = ArchiveBoard::Role;
using FolderSharing = ArchiveBoard::Sharing;

constexpr uint64_t kStandbyRoundMs = 250;
constexpr uint64_t kMaxRetryMs = 15'000;
constexpr uint64_t kEndingMs = 3000;  // for the last changes and the lock, if the bucket is slow

BackupLocation location_of(const Config& config) {
  const BackupConfig& backup = config.backup;
  BackupLocation location{backup.to, locate_file(config, backup.key_file), backup.s3_endpoint};
  if (!location.is_url()) location.folder = locate_file(config, backup.to);
  return location;
}

bool holds_no_backup(const BackupLocation& location) {
  std::error_code ignored;
  if (!location.is_url() && !std::filesystem::exists(location.folder, ignored)) return true;
  return BackupFolder::open(location).status().is(StatusCode::kNotFound);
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
  if (const std::string removed = remove_old_journal(config->storage.dir); !removed.empty())
    logger().info("backup: {}", removed);
  if (config->backup.to.empty() || config->cluster.is_witness)
    return std::unique_ptr<NodeArchiver>();
  if (Status usable = check_options(*config); !usable.ok()) return usable;
  // Until the archive's end is known, any commit of the log may be needed.
  const auto kept = std::make_shared<KeptLog>(server, server.engine.log()->state().begin);
  // The feed tends the kept log also while this thread waits for the folder, and keeps it until the store is closed.
  const auto owner = std::make_shared<Client>();
  owner->id = UINT64_MAX;  // no connection gets that far
  server.feed->set_tap(owner, kept);
  return std::make_unique<NodeArchiver>(server, kept);
}

NodeArchiver::NodeArchiver(ServerContext& server, std::shared_ptr<KeptLog> kept)
    : server_(server),
      kept_(std::move(kept)),
      location_(location_of(*server.config.current())),
      place_(server.engine, location_) {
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
    board.set_journal_bytes(kept_->bytes());
    if (!is_archiving_primary(server_)) {
      stand_by();
      retry_ms = 0;
      logged.clear();
    } else if (now_ms() >= retry_ms) {
      if (board.state().role != ArchiveRole::kArchiving)
        board.note_progress(ArchiveRole::kArchiving, now_ms());
      const uint64_t end_before_ms = board.state().end_ms;
      const Status ended = archive();
      if (ended.ok() || must_end()) continue;
      const bool has_saved = board.state().end_ms != end_before_ms;
      wants_full_ = ended.is(StatusCode::kCorruption) || (wants_full_ && !has_saved);
      board.note_error(std::string(ended.message()));
      // The pause grows with the time for which nothing was saved.
      const uint64_t stalled_ms = now_ms() - board.state().progress_ms;
      retry_ms = now_ms() + std::min(stalled_ms / 4, kMaxRetryMs);
      // A former primary keeps the lock for a moment, and a new one may wait for its term.
      const bool is_usual = ended.is(StatusCode::kUnavailable) && stalled_ms < kEndingMs;
      has_failed_ = !is_usual && !has_saved;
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
  source_.reset();
  wants_full_ = has_failed_ = false;
  const ArchiveBoard::State told = board.state();
  if (told.end) kept_->keep_from(told.end->offset);
  const bool can_go_on =
      told.end && told.sharing == FolderSharing::kProved && kept_->leads_on_from(*told.end).ok();
  board.note_progress(can_go_on ? ArchiveRole::kStandby : ArchiveRole::kWaiting, now_ms());
  if (told.is_newest_lost) {
    first_missed_ms_ = 0;  // the primary doesn't find the archive either
  } else if (told.end && now_ms() >= next_proof_ms_) {
    prove_sharing(told);
  }
}

// The primary has saved a moment before it announces it. So only the primary's own folder has that moment
// already, and only with the right key and credentials.
Status NodeArchiver::find_announced(const ArchiveBoard::State& told,
                                    const BackupLocation& location) const {
  const Result<Backup> newest = BackupFolder::read_newest(location, told.end_ms);
  if (!newest.ok()) return newest.status();
  const std::optional<LogPoint>& end = newest->point;
  if (end && (end->lineage == told.end->lineage || server_.engine.log()->position().contains(*end)))
    return {};
  return Status::corruption(location.folder + " has the backups of another writer");
}

void NodeArchiver::prove_sharing(const ArchiveBoard::State& told) {
  constexpr uint64_t kProofEveryMs = 5000;
  constexpr uint64_t kProofRetryMs = 1000;
  constexpr uint64_t kMaxMissedMs = 10'000;
  ArchiveBoard& board = server_.health->archive();
  BackupLocation location = location_;
  const uint64_t deadline_ms = now_ms() + kMaxMissedMs;
  location.writer.watch = [this, deadline_ms](std::string_view /*failure*/) {
    return now_ms() < deadline_ms && !stopping_ && !is_archiving_primary(server_);
  };
  const Status found = find_announced(told, location);
  next_proof_ms_ = now_ms() + (found.ok() ? kProofEveryMs : kProofRetryMs);
  if (found.ok()) {
    first_missed_ms_ = 0;
    place_.remember();
    return board.set_sharing(FolderSharing::kProved);
  }
  if (first_missed_ms_ == 0) first_missed_ms_ = told.end_ms;
  // A folder that was right, or that can't be read now, may have a trouble that the primary has too. Then the
  // primary's archive doesn't go on either.
  const bool may_be_common = place_.is_known() || found.is(StatusCode::kIoError);
  if (may_be_common && told.end_ms < first_missed_ms_ + kMaxMissedMs) return;
  board.set_sharing(FolderSharing::kDisproved,
                    fmt::format("doesn't see the primary's backups: {}", found.message()));
  // This member may have archived there as the primary, and a restore must not take that for the newest state.
  if (told.sharing != FolderSharing::kDisproved && place_.is_known() && !holds_no_backup(location))
    (void)BackupFolder::set_shared(location, false);  // the problem is reported in any case
}

// After a disaster, an empty set is started with the old options, to be restored. Its first backup would
// pass for the newest moment of the lost set.
Status NodeArchiver::check_owner(const BackupLocation& location) const {
  std::error_code ignored;
  if (server_.health->last_backup_ms() != 0) return {};
  if (!location.is_url() && !std::filesystem::exists(location.folder, ignored)) return {};
  const Result<BackupFolder> folder = BackupFolder::open(location);
  if (!folder.ok()) return folder.status().is(StatusCode::kNotFound) ? Status() : folder.status();
  // The first primary may have failed before it could tell this member.
  const std::optional<LogPoint>& end = folder->catalog().rbegin()->second.point;
  if (end && server_.engine.log()->position().contains(*end)) return {};
  return Status::invalid_argument(
      location.folder +
      " has the backups of another store. Restore from it first. Then name a new folder in "
      "'backup-to', or take one backup into this one: syntropy backup create " +
      shell_quote_path(location.folder));
}

// Reports what the folder has lost since this node last saw it. Fails if new backups must not go there.
Status NodeArchiver::check_folder(const BackupLocation& location) {
  if (!place_.is_known()) return check_owner(location);
  const Status kept =
      BackupFolder::read_newest(location, server_.health->archive().state().end_ms).status();
  if (!kept.is(StatusCode::kCorruption)) return kept;
  const bool is_bare = !location.is_url() && !place_.is_same() && holds_no_backup(location);
  if (!is_bare) {
    source_->announce_loss(kept, BackupLoss::kNewest);
    return {};
  }
  // Backups in a bare mount point would fill the wrong disk, and vanish when the volume returns.
  const Status unmounted = Status::io_error(fmt::format(
      "{}, and is not the folder that had the backups. Mount that volume again. If it is gone for "
      "good, take one backup into the new folder: syntropy backup create {}",
      kept.message(), shell_quote_path(location.folder)));
  source_->announce_loss(unmounted, BackupLoss::kNewest);
  return unmounted;
}

Status NodeArchiver::archive() {
  const Status served = BackupSession::served_slots(server_, BackupSession::Mode::kRows).status();
  if (!served.ok()) return served;
  const auto config = server_.config.current();
  ArchiveBoard& board = server_.health->archive();
  if (!source_) source_.emplace(server_, *kept_, stopping_);
  BackupOptions options{.location = location_,
                        .full = wants_full_,
                        .archives = true,
                        .every_s = config->backup.every_s,
                        .wait_s = 0,
                        .keep_days = {},
                        .announce_ms = 1000,
                        .min_number = source_->announced_number() + 1};
  if (config->backup.keep_days != 0) options.keep_days = config->backup.keep_days;
  std::optional<uint64_t> deadline_ms;
  const auto watch = [&](std::string_view failure) {
    if (!failure.empty()) board.note_error(std::string(failure));
    board.set_journal_bytes(kept_->bytes());
    if (!deadline_ms && must_end()) deadline_ms = now_ms() + kEndingMs;
    return !deadline_ms || now_ms() < *deadline_ms;
  };
  const Term term = server_.cluster != nullptr ? server_.cluster->replication().term : 0;
  options.location.writer = {writer_group(*config), term, watch};
  if (Status usable = check_folder(options.location); !usable.ok()) return usable;
  uint64_t end_ms = board.state().end_ms;
  bool has_announced = false;
  FolderSharing noted = FolderSharing::kUnknown;  // in the folder
  const auto pulse = [&](std::string_view work, uint64_t, uint64_t) {
    const ArchiveBoard::State state = board.state();
    if (std::exchange(end_ms, state.end_ms) != state.end_ms) {
      if (!std::exchange(has_announced, true)) place_.remember();
      if (state.sharing != noted && state.sharing != FolderSharing::kUnknown &&
          BackupFolder::set_shared(options.location, state.sharing == FolderSharing::kProved).ok())
        noted = state.sharing;
    }
    // Beside the first backup, no archive shows progress. But a backup that fails again and again is none.
    if (!work.empty() && !has_failed_) board.note_progress(ArchiveRole::kArchiving, now_ms());
    board.set_journal_bytes(kept_->bytes());
    return must_end() ? Status::unavailable("this node no longer archives") : Status();
  };
  return run_backup(options, *source_, pulse,
                    [](const std::string& event) { logger().info("backup: {}", event); });
}

}  // namespace syntropy

#include "server/backup/backup_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

#include "server/backup/archiver.h"
#include "server/backup/backup_audit.h"
#include "server/backup/row_copier.h"
#include "server/system/figure_text.h"
#include "server/system/steady_time.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr uint64_t kLongestRetryMs = 1000;
constexpr uint64_t kRetryAfterLongHoldMs = 10'000;  // each such attempt holds writes for a second
constexpr uint64_t kKeepAliveMs = 100;

class BackupRun {
 public:
  BackupRun(const BackupOptions& options, BackupFolder& folder, BackupSource& source,
            const BackupPulse& pulse, const BackupReport& report)
      : options_(options),
        folder_(folder),
        pulse_(pulse),
        report_(report),
        source_(source),
        audit_(options.location),
        wants_full_(options.full) {}

  Status run() {
    Status done = options_.archives && !options_.full ? resume() : Status();
    if (done.ok()) done = take_patiently();
    if (!done.ok() || !options_.archives) return done;
    while (done.ok()) done = is_backup_wanted() ? take_patiently() : idle();
    return is_stopped_ ? end_archive() : done;
  }

 private:
  bool is_backup_wanted() const {
    return !current_ || steady_ms() >= due_ms_ || !current_->trouble().empty();
  }

  // Leaves `current_` null if the newest archive can't go on.
  Status resume() {
    if (folder_.catalog().empty()) return {};
    const Backup& last = folder_.catalog().rbegin()->second;
    for (const Status& damage :
         {chain_of(folder_.catalog(), last).status(), last.archive_damage, last.archive_cut}) {
      // A file that can't be read now is no reason for a gap.
      if (damage.is(StatusCode::kIoError)) return damage;
      if (damage.ok()) continue;
      report_(
          fmt::format("the archive of backup {} can't go on: {}", last.number, damage.message()));
      return {};
    }
    Result<FrozenShards> resumed = source_.resume(last);
    if (resumed.status().is(StatusCode::kNotFound)) return {};
    if (!resumed.ok()) {
      report_(fmt::format("the archive of backup {} ends at {}: {}", last.number,
                          moment_text(last.last_ms()), resumed.status().message()));
      return {};
    }
    number_ = last.number;
    Result<BlockWriter> changes = folder_.add_part(number_);
    if (!changes.ok()) return changes.status();
    current_ = std::make_unique<Archiver>(folder_, newest(), std::move(*changes), *resumed);
    const uint64_t due_wall_ms = newest().time_ms + uint64_t{options_.every_s} * 1000;
    due_ms_ = steady_ms() + due_wall_ms - std::min(due_wall_ms, SystemClock().wall_ms());
    report_(fmt::format("the archive of backup {} goes on from {}", number_,
                        moment_text(newest().last_ms())));
    return {};
  }

  Status tend(std::string_view work, uint64_t done, uint64_t total) {
    Status tended = pulse_(work, done, total);
    is_stopped_ = !tended.ok();
    if (is_stopped_ || !current_) return tended;
    tended = current_->tend();
    if (tended.ok()) tended = audit();
    if (tended.ok() && steady_ms() >= announced_ms_ + options_.announce_ms) announce();
    return tended;
  }

  Status audit() {
    const std::optional<BackupAudit::Finding> finding = audit_.tend(folder_);
    if (!finding) return {};
    // Without the lock, the files may be a successor's to remove, or the path may lead elsewhere for now.
    if (Status held = folder_.confirm_lock(); !held.ok()) return held;
    source_.announce_loss(finding->why, finding->loss);
    has_lost_newest_ = finding->loss == BackupLoss::kNewest;
    return has_lost_newest_ ? finding->why : Status();
  }

  Status idle() {
    if (!current_ || !current_->is_behind())
      std::this_thread::sleep_for(std::chrono::milliseconds(Archiver::kPollMs));
    return tend({}, 0, 0);
  }

  const Backup& newest() const { return folder_.catalog().at(number_); }

  void announce() {
    source_.announce(newest());
    announced_ms_ = steady_ms();
  }

  // `until_ms`: it is told only if the archive ends before that.
  Status end_archive(uint64_t until_ms = UINT64_MAX) {
    if (Status finished = current_->finish(); !finished.ok()) return finished;
    std::string why = current_->trouble();
    if (why.empty() && is_stopped_ && newest().point) return {};  // the next primary goes on
    if (why.empty()) why = is_stopped_ ? "the archiver was stopped" : "a new backup was due";
    if (newest().last_ms() < until_ms) {
      report_(fmt::format("the archive of backup {} ends at {}: {}", number_,
                          moment_text(newest().last_ms()), why));
    }
    return {};
  }

  Status take_patiently() {
    std::optional<uint64_t> deadline_ms;
    std::string told;
    for (uint64_t pause_ms = Archiver::kPollMs; is_backup_wanted();
         pause_ms = std::min(2 * pause_ms, kLongestRetryMs)) {
      const Status taken = take();
      if (taken.ok() || is_stopped_ || has_lost_newest_ || !source_.was_reached()) return taken;
      if (taken.is(StatusCode::kCorruption) && !std::exchange(wants_full_, true)) {
        report_(fmt::format("{}; taking a full backup", taken.message()));
        continue;
      }
      if (!deadline_ms) deadline_ms = steady_ms() + uint64_t{options_.wait_s} * 1000;
      const bool held_long = taken.is(StatusCode::kIncomplete);
      const bool may_pass = held_long || taken.is(StatusCode::kUnavailable);
      if (!may_pass || (!current_ && steady_ms() >= *deadline_ms)) return taken;
      if (told != taken.message()) report_(told.assign(taken.message()) + "; trying again");
      const uint64_t again_ms = steady_ms() + (held_long ? kRetryAfterLongHoldMs : pause_ms);
      while (steady_ms() < again_ms) {
        if (Status waited = idle(); !waited.ok()) return waited;
      }
    }
    return {};
  }

  // A node first ends its long writes, whose changes the present archive must take meanwhile.
  Result<FrozenShards> freeze(uint64_t number) {
    if (!current_) return source_.freeze(number);
    auto frozen = std::async(std::launch::async, [&] { return source_.freeze(number); });
    Status tended;
    for (uint64_t pause_ms = Archiver::kPollMs;
         tended.ok() &&
         frozen.wait_for(std::chrono::milliseconds(pause_ms)) != std::future_status::ready;
         pause_ms = current_->is_behind() ? 0 : Archiver::kPollMs) {
      tended = current_->tend();
    }
    return tended.ok() ? frozen.get() : tended;
  }

  // Copies and verifies the rows.
  Status write(FrozenShards& frozen, Backup* backup, const BackupPulse& pulse) {
    Result<BlockWriter> rows = BlockWriter::create(folder_.rows_file(*backup));
    if (!rows.ok()) return rows.status();
    const bool follows_newest = backup->number == folder_.next_number();
    const Backup* const parent =
        wants_full_ || !follows_newest ? nullptr : next_parent(folder_.catalog());
    if (parent != nullptr) backup->parent_id = parent->id;
    const Result<std::vector<std::string>> users = frozen.rows.front()->list_users();
    if (users.status().is(StatusCode::kInvalidArgument))
      report_(fmt::format("the users are not saved: {}", users.status().message()));
    if (users.status().is(StatusCode::kUnavailable)) return users.status();
    Status done =
        copy_backup_rows(frozen, parent != nullptr ? BackupRows(folder_, *parent) : BackupRows(),
                         *rows, pulse, backup);
    backup->rows_bytes = rows->bytes();
    if (done.ok()) done = rows->sync();
    if (done.ok() && users.ok()) done = folder_.write_users(*backup, *users);
    backup->has_users_file = users.ok() && !users->empty();
    return done.ok() ? verify_backup(folder_, *backup, pulse) : done;
  }

  // The former archive goes on until this backup is complete, so a failure leaves no gap.
  Status take() {
    Result<Backup> begun = folder_.begin(options_.min_number);
    if (!begun.ok()) return begun.status();
    if (current_) {
      if (Status tended = tend({}, 0, 0); !tended.ok() || !is_backup_wanted()) return tended;
    }
    Result<FrozenShards> frozen = freeze(begun->number);
    if (!frozen.ok()) return frozen.status();
    Backup& backup = *begun;
    backup.time_ms = frozen->time_ms;
    backup.shards = frozen->shards;
    std::unique_ptr<Archiver> next;
    if (options_.archives) {
      Result<BlockWriter> changes = BlockWriter::create(folder_.changes_file(backup));
      if (!changes.ok()) return changes.status();
      next = std::make_unique<Archiver>(folder_, backup, std::move(*changes), *frozen);
    }
    uint64_t kept_alive_ms = 0;
    Status taken = write(*frozen, &backup, [&](std::string_view work, uint64_t done, uint64_t all) {
      if (!next && steady_ms() >= kept_alive_ms + kKeepAliveMs) {
        for (const auto& shard : frozen->rows) shard->keep_alive();
        kept_alive_ms = steady_ms();
      }
      const Status tended = tend(work, done, all);
      return tended.ok() && next ? next->tend() : tended;
    });
    // Replicas forget what the former archive has. So a successor must find that in this one.
    if (taken.ok() && next) taken = next->cover(&backup);
    if (taken.ok()) taken = folder_.add(backup);
    if (!taken.ok()) {
      (void)folder_.discard(backup);  // otherwise a later attempt does it
      return taken;
    }
    if (current_) {
      // It is complete only up to the last millisecond, and must reach the new backup's.
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      taken = end_archive(backup.time_ms - 1);
    }
    current_ = std::move(next);
    note_taken(backup.number, frozen->held_us);
    return taken.ok() ? remove_old() : taken;
  }

  void note_taken(uint64_t number, uint64_t held_us) {
    wants_full_ = false;
    number_ = number;
    due_ms_ = steady_ms() + uint64_t{options_.every_s} * 1000;
    const Backup& backup = newest();
    std::string line =
        fmt::format("backup {} ({}) as of {}: {} keys, {} written and verified", backup.number,
                    backup.parent_id == 0 ? "full" : "incremental", moment_text(backup.time_ms),
                    with_separators(backup.keys), bytes_text(backup.rows_bytes));
    if (backup.shard_count() > 1)
      line += fmt::format("; {} shards held writes for {} ms", backup.shard_count(),
                          (held_us + 999) / 1000);
    report_(line);
    announce();
  }

  Status remove_old() {
    if (!options_.keep_days) return {};
    const uint64_t now_ms = newest().time_ms;
    const uint64_t kept_ms = *options_.keep_days * 86'400'000;
    const uint64_t first = first_needed(folder_.catalog(), now_ms - std::min(now_ms, kept_ms));
    const Result<uint64_t> removed = folder_.remove_before(first);
    if (removed.ok() && *removed != 0)
      report_(fmt::format("removed the backups before backup {}", first));
    return removed.status();
  }

  const BackupOptions& options_;
  BackupFolder& folder_;
  const BackupPulse& pulse_;
  const BackupReport& report_;
  BackupSource& source_;
  BackupAudit audit_;
  std::unique_ptr<Archiver> current_;  // null before the first backup, and unless it archives
  uint64_t number_ = 0;                // of the last backup that it has taken
  uint64_t due_ms_ = 0;                // steady: when the next one is taken
  uint64_t announced_ms_ = 0;          // steady
  bool wants_full_;
  bool is_stopped_ = false;
  bool has_lost_newest_ = false;  // so the run ends
};

}  // namespace

Status run_backup(const BackupOptions& options, BackupSource& source, const BackupPulse& pulse,
                  const BackupReport& report) {
  Result<BackupFolder> folder = BackupFolder::open_for_writing(options.location);
  return folder.ok() ? BackupRun(options, *folder, source, pulse, report).run() : folder.status();
}

}  // namespace syntropy

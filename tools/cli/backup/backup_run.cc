#include "tools/cli/backup/backup_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "tools/cli/backup/archive_reach.h"
#include "tools/cli/backup/backup_source.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr uint64_t kPollMs = 100;
constexpr uint64_t kSaveMs = 1000;
constexpr uint64_t kLongestRetryMs = 1000;
constexpr uint64_t kRetryAfterLongHoldMs = 10'000;  // each such attempt holds writes for a second

uint64_t steady_ms() { return SystemClock().monotonic_us() / 1000; }

// One backup with its sessions on the nodes, and the archive that follows it. Its functions return the
// folder's errors. Those of nodes only end the archive.
class OpenBackup {
 public:
  OpenBackup(BackupFolder& folder, FrozenShards frozen, double timeout_s)
      : folder_(folder),
        frozen_(std::move(frozen)),
        complete_ms_(frozen_.links.size()),
        timeout_ms_(static_cast<uint64_t>(timeout_s * 1000)) {
    backup_.number = folder.next_number();
    backup_.id = SeededRandom(system_seed()).next() | 1;
    backup_.time_ms = frozen_.time_ms;
    backup_.shards = frozen_.shards;
  }

  /// Copies, verifies and adds the backup. This one returns the nodes' errors too.
  Status write(const Backup* parent, bool archives, const BackupPulse& pulse) {
    if (archives) {
      Result<BlockWriter> changes =
          BlockWriter::create(folder_.changes_path(backup_.number), ~backup_.id);
      if (!changes.ok()) return changes.status();
      changes_ = std::move(*changes);
    }
    Result<BlockWriter> rows = BlockWriter::create(folder_.rows_path(backup_.number), backup_.id);
    if (!rows.ok()) return rows.status();
    if (parent != nullptr) backup_.parent_id = parent->id;
    Status done =
        copy_backup_rows(frozen_, parent != nullptr ? BackupRows(folder_, *parent) : BackupRows(),
                         *rows, pulse, &backup_);
    backup_.rows_bytes = rows->bytes();
    if (done.ok()) done = rows->sync();
    if (done.ok()) done = verify_backup(folder_, backup_, pulse);
    return done.ok() ? folder_.add(backup_) : done;
  }

  /// Fetches and saves changes if that is due.
  Status tend() {
    if (!is_behind_ && steady_ms() - polled_ms_ < kPollMs) return {};
    const Status polled = poll();
    return polled.ok() && steady_ms() - saved_ms_ >= kSaveMs ? save() : polled;
  }

  /// Fetches and saves the changes that wait now.
  Status finish() {
    constexpr int kMostRounds = 33;  // for all that a node can hold
    Status polled = poll();
    for (int i = 0; i < kMostRounds && polled.ok() && is_behind_; ++i) polled = poll();
    return polled.ok() ? save() : polled;
  }

  bool is_behind() const { return is_behind_; }
  /// Why the archive has ended; ok if it hasn't.
  const Status& ended() const { return ended_; }
  const Backup& saved() const { return folder_.catalog().at(backup_.number); }
  uint64_t held_us() const { return frozen_.held_us; }

 private:
  Status poll() {
    is_behind_ = false;
    for (size_t shard = 0; shard < frozen_.links.size(); ++shard) {
      if (!changes_ || !ended_.ok()) {
        (void)frozen_.links[shard].ask({"INFO", "cluster"});  // a node may close idle connections
      } else if (Status fetched = fetch(shard); !fetched.ok()) {
        return fetched;
      }
    }
    polled_ms_ = steady_ms();
    return {};
  }

  Status fetch(size_t shard) {
    BackupLink& link = frozen_.links[shard];
    const Result<RespReply> reply = link.ask({"BACKUP", "CHANGES"}, 3);
    ended_ = reply.status();
    if (!reply.ok()) return {};
    if (const std::string& items = reply->elements[0].text; !items.empty()) {
      std::string block;
      put_backup_item(&block, {BackupItem::Kind::kShard, shard});
      if (Status written = changes_->append(block + items); !written.ok()) return written;
    }
    is_behind_ |= reply->elements[2].integer != 0;
    if (reply->elements[1].integer != 0) {
      complete_ms_[shard] = static_cast<uint64_t>(reply->elements[1].integer);
      cut_off_ms_.erase(shard);
    } else if (cut_off_ms_.try_emplace(shard, steady_ms()).first->second + timeout_ms_ <
               steady_ms()) {
      ended_ = Status::unavailable(link.address() + " is cut off from its cluster");
    }
    if (!reply->elements[0].text.empty())
      newest_change_ms_ = std::max(newest_change_ms_, complete_ms_[shard] + 1);
    return {};
  }

  Status save() {
    if (!changes_ || !folder_.catalog().contains(backup_.number)) return {};
    const uint64_t archived_ms = *std::min_element(complete_ms_.begin(), complete_ms_.end());
    Status done;
    // The marks of idle shards matter only once another shard has changed.
    if (marked_ms_ < newest_change_ms_ && marked_ms_ < archived_ms) {
      for (size_t shard = 0; shard < complete_ms_.size() && done.ok(); ++shard)
        done = changes_->append(archive_mark(shard, complete_ms_[shard]));
      marked_ms_ = archived_ms;
    }
    if (done.ok()) done = changes_->sync();
    if (done.ok()) done = folder_.set_coverage(backup_.number, archived_ms, changes_->bytes());
    saved_ms_ = steady_ms();
    return done;
  }

  BackupFolder& folder_;
  FrozenShards frozen_;
  Backup backup_;
  std::optional<BlockWriter> changes_;
  std::vector<uint64_t> complete_ms_;      // by shard, on its own clock
  std::map<size_t, uint64_t> cut_off_ms_;  // by shard: since when it may have been replaced
  const uint64_t timeout_ms_;
  uint64_t newest_change_ms_ = 0;  // no fetched change is later, on the nodes' clocks
  uint64_t marked_ms_ = 0;         // the marks in the file reach this far
  uint64_t polled_ms_ = 0;
  uint64_t saved_ms_ = 0;
  bool is_behind_ = false;
  Status ended_;
};

class BackupRun {
 public:
  using Tell = std::function<void(const std::string&)>;

  BackupRun(const BackupOptions& options, BackupFolder& folder, const BackupPulse& pulse,
            const Tell& tell)
      : options_(options),
        folder_(folder),
        pulse_(pulse),
        tell_(tell),
        source_(options.address),
        wants_full_(options.full) {}

  Status run() {
    Status done = take_patiently(/*is_first=*/true);
    if (!done.ok() || !options_.archives) return done;
    while (done.ok()) {
      const uint64_t due_ms = steady_ms() + uint64_t{options_.every_s} * 1000;
      while (done.ok() && current_ && steady_ms() < due_ms) done = idle();
      if (done.ok()) done = take_patiently(/*is_first=*/false);
    }
    if (!is_stopped_) return done;
    return current_ ? end_archive("the archiver was stopped") : Status();
  }

 private:
  Status tend(std::string_view work, uint64_t done, uint64_t total) {
    Status tended = pulse_(work, done, total);
    is_stopped_ = !tended.ok();
    if (is_stopped_ || !current_) return tended;
    tended = current_->tend();
    return !tended.ok() || current_->ended().ok()
               ? tended
               : end_archive(std::string(current_->ended().message()));
  }

  Status idle() {
    if (!current_ || !current_->is_behind())
      std::this_thread::sleep_for(std::chrono::milliseconds(kPollMs));
    return tend({}, 0, 0);
  }

  Status end_archive(const std::string& why) {
    if (Status finished = current_->finish(); !finished.ok()) return finished;
    const Backup& backup = current_->saved();
    tell_(fmt::format("the archive of backup {} ends at {}: {}", backup.number,
                      moment_text(backup.last_ms()), why));
    current_.reset();
    return {};
  }

  Status take_patiently(bool is_first) {
    std::optional<uint64_t> deadline_ms;
    std::string told;
    for (uint64_t pause_ms = kPollMs;; pause_ms = std::min(2 * pause_ms, kLongestRetryMs)) {
      const Status taken = take();
      if (taken.ok() || is_stopped_ || !source_.was_reached()) return taken;
      if (taken.is(StatusCode::kCorruption) && !std::exchange(wants_full_, true)) {
        tell_(fmt::format("{}; taking a full backup", taken.message()));
        continue;
      }
      if (!deadline_ms) deadline_ms = steady_ms() + uint64_t{options_.wait_s} * 1000;
      const bool held_long = taken.is(StatusCode::kIncomplete);
      const bool may_pass = held_long || taken.is(StatusCode::kUnavailable);
      if (!may_pass || (is_first && steady_ms() >= *deadline_ms)) return taken;
      if (told != taken.message()) tell_(told.assign(taken.message()) + "; trying again");
      const uint64_t again_ms = steady_ms() + (held_long ? kRetryAfterLongHoldMs : pause_ms);
      while (steady_ms() < again_ms) {
        if (Status waited = idle(); !waited.ok()) return waited;
      }
    }
  }

  // The former archive goes on until this backup is complete, so a failure leaves no gap.
  Status take() {
    if (Status discarded = folder_.discard_unfinished(); !discarded.ok()) return discarded;
    Result<FrozenShards> frozen = source_.freeze(options_.archives);
    if (!frozen.ok()) return frozen.status();
    auto next =
        std::make_unique<OpenBackup>(folder_, std::move(*frozen), options_.address.timeout_s);
    const auto tend_both = [&](std::string_view work, uint64_t done, uint64_t total) {
      const Status tended = tend(work, done, total);
      return tended.ok() ? next->tend() : tended;
    };
    Status taken = next->write(wants_full_ ? nullptr : next_parent(folder_.catalog()),
                               options_.archives, tend_both);
    if (!taken.ok()) {
      (void)folder_.discard_unfinished();  // otherwise the next attempt does it
      return taken;
    }
    wants_full_ = false;
    if (current_) {
      // It is complete only up to the last millisecond, and must reach the new backup's.
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      taken = current_->finish();
    }
    current_ = std::move(next);
    tell_taken();
    return taken.ok() ? remove_old() : taken;
  }

  void tell_taken() const {
    const Backup& backup = current_->saved();
    std::string line =
        fmt::format("backup {} ({}) as of {}: {} keys, {} written and verified", backup.number,
                    backup.parent_id == 0 ? "full" : "incremental", moment_text(backup.time_ms),
                    with_separators(backup.keys), bytes_text(backup.rows_bytes));
    if (backup.shards.size() > 1)
      line += fmt::format("; {} shards held writes for {} ms", backup.shards.size(),
                          (current_->held_us() + 999) / 1000);
    tell_(line);
  }

  Status remove_old() {
    if (!options_.keep_days) return {};
    const uint64_t now_ms = current_->saved().time_ms;
    const uint64_t kept_ms = *options_.keep_days * 86'400'000;
    const uint64_t first = first_needed(folder_.catalog(), now_ms - std::min(now_ms, kept_ms));
    const Result<uint64_t> removed = folder_.remove_before(first);
    if (removed.ok() && *removed != 0)
      tell_(fmt::format("removed the backups before backup {}", first));
    return removed.status();
  }

  const BackupOptions& options_;
  BackupFolder& folder_;
  const BackupPulse& pulse_;
  const Tell& tell_;
  BackupSource source_;
  std::unique_ptr<OpenBackup> current_;  // null in a gap
  bool wants_full_;
  bool is_stopped_ = false;
};

}  // namespace

Status run_backup(const BackupOptions& options, const BackupPulse& pulse,
                  const std::function<void(const std::string&)>& tell) {
  Result<BackupFolder> folder = BackupFolder::open_for_writing(options.folder);
  return folder.ok() ? BackupRun(options, *folder, pulse, tell).run() : folder.status();
}

}  // namespace syntropy

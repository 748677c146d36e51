#include "server/backup/archiver.h"

#include <algorithm>

#include "server/backup/archive_reach.h"
#include "server/system/steady_time.h"

namespace syntropy {

Archiver::Archiver(BackupFolder& folder, const Backup& backup, BlockWriter changes,
                   FrozenShards& frozen)
    : folder_(folder),
      number_(backup.number),
      shards_(frozen.shards.size()),
      resumed_ms_(backup.archived_ms),
      source_(std::move(frozen.changes)),
      changes_(std::move(changes)),
      events_(backup.events) {
  for (size_t shard = 0; shard < shards_; ++shard) {
    if (const auto items = parse_backup_items(frozen.shards[shard].items); items.ok())
      events_.note_items(shard, *items);
  }
}

Status Archiver::poll(ChangeSource::Round round) {
  for (const ChangeSource::Commits& commits : source_->poll(round, events_)) {
    if (commits.items.empty()) continue;
    const Result<std::vector<BackupItem>> items = parse_backup_items(commits.items);
    if (!items.ok()) return items.status();
    events_.note_items(commits.shard, *items);
    for (const BackupItem& item : *items) {
      if (item.kind == BackupItem::Kind::kTime)
        newest_change_ms_ = std::max(newest_change_ms_, item.number);
    }
    std::string block;
    put_backup_item(&block, {BackupItem::Kind::kShard, commits.shard});
    if (Status written = changes_.append(block + commits.items); !written.ok()) return written;
  }
  polled_ms_ = steady_ms();
  return {};
}

// A gain of slots needs a round behind it.
Status Archiver::catch_up(ChangeSource::Round round) {
  constexpr int kMaxRounds = 70;  // for all that a node can hold
  Status polled;
  for (int i = 0; i < kMaxRounds && polled.ok() && (i < 2 || is_behind()); ++i)
    polled = poll(round);
  return polled;
}

Result<ArchiveCoverage> Archiver::sync() {
  const uint64_t archived_ms = std::max(source_->reach_ms(), resumed_ms_);
  Status done;
  // The marks of idle shards matter only once another shard has changed.
  if (marked_ms_ < newest_change_ms_ && marked_ms_ < archived_ms) {
    for (size_t shard = 0; shard < shards_ && done.ok(); ++shard)
      done = changes_.append(archive_mark(shard, archived_ms));
    marked_ms_ = archived_ms;
  }
  if (done.ok()) done = changes_.sync();
  if (!done.ok()) return done;
  return ArchiveCoverage{archived_ms, changes_.bytes(), events_.events(), source_->point()};
}

Status Archiver::save() {
  if (!folder_.catalog().contains(number_)) return {};
  const Result<ArchiveCoverage> coverage = sync();
  Status saved = coverage.ok() ? folder_.set_coverage(number_, *coverage) : coverage.status();
  saved_ms_ = steady_ms();
  return saved;
}

Status Archiver::tend() {
  constexpr uint64_t kSaveMs = 1000;
  if (!is_behind() && steady_ms() - polled_ms_ < kPollMs) return {};
  const Status polled = poll(ChangeSource::Round::kUsual);
  return polled.ok() && steady_ms() - saved_ms_ >= kSaveMs ? save() : polled;
}

Status Archiver::cover(Backup* backup) {
  const Status polled = catch_up(ChangeSource::Round::kUsual);
  const Result<ArchiveCoverage> coverage = polled.ok() ? sync() : polled;
  if (coverage.ok()) static_cast<ArchiveCoverage&>(*backup) = *coverage;
  return coverage.status();
}

// The first round may find a promoted standby.
Status Archiver::finish() {
  Status polled = poll(ChangeSource::Round::kEnding);
  if (polled.ok()) polled = catch_up(ChangeSource::Round::kFinal);
  return polled.ok() ? save() : polled;
}

}  // namespace syntropy

#include "storage/engine/logged/log_recovery.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "storage/engine/logged/checkpointer.h"
#include "storage/engine/logged/migrate/old_log.h"
#include "storage/engine/logged/segment_replay.h"
#include "storage/engine/logged/write_back.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// The record goes straight to the tables, so no commit of the damaged log can take it back.
Status count_damaged_log(Engine& tables) {
  std::string bytes;
  Status done = tables.get(damaged_logs_record_key(), ReadTier::kDisk, &bytes);
  if (!done.ok() && !done.is(StatusCode::kNotFound)) return done;
  const Result<uint64_t> count = done.ok() ? decode_u64(bytes) : uint64_t{0};
  if (!count.ok()) return Status::corruption("the store's record 'damaged-logs' is ill-formed");
  const std::unique_ptr<EngineBatch> batch = tables.new_batch();
  batch->put(damaged_logs_record_key(), encode_u64(*count + 1));
  done = tables.write(*batch);
  return done.ok() ? tables.sync() : done;
}

Status refuse_damage(const LogSurvey& survey, LogDamagePolicy policy) {
  if (survey.damage.ok() || policy == LogDamagePolicy::kKeepAll) return {};
  const std::string what(survey.damage.message());
  if (survey.breaks_tables) {
    return Status::corruption(what +
                              ", and the table files hold a part of its writes. Run 'syntropy "
                              "salvage' on the directory, which keeps what is left, or restore it "
                              "from a snapshot");
  }
  if (policy == LogDamagePolicy::kKeepPrefix) return {};
  return Status::corruption(what +
                            ". Restore the directory from a snapshot, or start with --wal-recovery "
                            "salvage to keep what was written before the damage and drop all that "
                            "came after it; a node that has replicas recovers the rest from them");
}

// The file before the first one doesn't exist, so no start takes the old files for the log's past.
LogCheckpoint checkpoint_after(uint64_t last_file, uint64_t offset) {
  const uint64_t first_file = last_file == 0 ? 1 : last_file + 2;
  return {
      .first_file = first_file, .last_file = first_file, .offset = offset, .begun_offset = offset};
}

// A salvage may find a checkpoint that is older than the files, or none.
Result<bool> has_old_files(SegmentFiles& files) {
  const Result<std::vector<uint64_t>> numbers = files.list();
  if (!numbers.ok()) return numbers.status();
  for (const uint64_t file : *numbers | std::views::reverse) {
    const Result<std::string> bytes = files.read_part(file, 0, CommitHeader::kBytes);
    if (!bytes.ok()) return bytes.status();
    if (kOldLogGrammar.read_header(*bytes, {file, 0})) return true;
    if (kLogGrammar.read_header(*bytes, {file, 0})) return false;
  }
  return false;
}

Result<FoundLog> replay_ended_log(SegmentFiles& files, LogCheckpoint checkpoint, ScanScope scope,
                                  const LogGrammar& grammar) {
  EndedLog ended;
  SegmentReplay replay;
  LoggedChanges decoded;
  const auto apply = [&](LogPlace place, const LogCommit& commit) {
    const bool is_decoded = decoded.decode(commit.changes);
    if (is_decoded && commit.header.kind == CommitKind::kRestart) {
      for (const std::shared_ptr<DirtyTable>& table : ended.segments)
        SegmentReplay(table).complete_chains(decoded.all());
    }
    if (place.position == 0) {
      replay = SegmentReplay();
      ended.segments.push_back(replay.table());
    }
    if (is_decoded && replay.apply(decoded.all(), 1)) return Status();
    return Status::corruption(files.path(place.file) + " has an ill-formed commit at byte " +
                              std::to_string(place.position));
  };
  const Result<ScannedLog> scanned = scan_log(files, checkpoint, scope, grammar, apply);
  if (!scanned.ok()) return scanned.status();
  ended.survey = scanned->survey;
  if (scope == ScanScope::kPrefix) {
    checkpoint.begun_offset = std::max(checkpoint.begun_offset, scanned->end);
    ended.begun = encode_old_checkpoint(checkpoint);
  }
  return FoundLog{checkpoint_after(scanned->last_file, scanned->end), std::move(ended)};
}

Status sync_whole_file(SegmentFiles& files, uint64_t file) {
  for (uint64_t size = 0;;) {
    const Result<std::string> part = files.read_part(file, size, kScanWindowBytes);
    if (!part.ok()) return part.status();
    size += part->size();
    if (part->size() < kScanWindowBytes) return files.reopen(file, size).status();
  }
}

}  // namespace

Status accept_damage(Engine& tables, const LogSurvey& survey, LogDamagePolicy policy) {
  if (Status refused = refuse_damage(survey, policy); !refused.ok()) return refused;
  const bool drops_commits = has_damage(survey) && policy != LogDamagePolicy::kKeepAll;
  return drops_commits ? count_damaged_log(tables) : Status();
}

Result<FoundLog> find_log(Engine& tables, SegmentFiles& files, LogDamagePolicy policy) {
  std::string record;
  const Status read = tables.get(checkpoint_record_key(), ReadTier::kDisk, &record);
  if (!read.ok() && !read.is(StatusCode::kNotFound)) return read;
  const std::optional<LogCheckpoint> present = read.ok() ? decode_checkpoint(record) : std::nullopt;
  const std::optional<LogCheckpoint> old = read.ok() ? decode_old_checkpoint(record) : std::nullopt;
  if (read.ok() && !present && !old)
    return Status::corruption("the store's record 'checkpoint' is ill-formed");
  if (policy == LogDamagePolicy::kKeepAll) {
    const Result<bool> is_old = has_old_files(files);
    if (!is_old.ok()) return is_old.status();
    return replay_ended_log(files, present.value_or(old.value_or(LogCheckpoint{.first_file = 1})),
                            ScanScope::kAllSegments, *is_old ? kOldLogGrammar : kLogGrammar);
  }
  if (present) return FoundLog{*present};
  if (old) return replay_ended_log(files, *old, ScanScope::kPrefix, kOldLogGrammar);
  // The store is new, or an earlier version has closed it cleanly and may have left files.
  const Result<std::vector<uint64_t>> left = files.list();
  if (!left.ok()) return left.status();
  return FoundLog{checkpoint_after(left->empty() ? 0 : left->back(), 0), EndedLog()};
}

Status write_back_ended_log(Engine& tables, SegmentFiles& files, const EndedLog& ended,
                            const LogCheckpoint& checkpoint, uint64_t buffer_bytes) {
  constexpr size_t kStepBytes = size_t{256} << 10;
  const Result<std::vector<uint64_t>> numbers = files.list();
  if (!numbers.ok()) return numbers.status();
  // What was replayed may have been in the page cache alone, and the tables are about to get a part of it.
  for (const uint64_t file : ended.segments.empty() ? std::vector<uint64_t>() : *numbers) {
    if (Status synced = sync_whole_file(files, file); !synced.ok()) return synced;
  }
  for (const std::shared_ptr<DirtyTable>& table : ended.segments) {
    WriteBack write_back(tables, {.table = table,
                                  .begun = ended.begun,
                                  .trusts_absence = false,
                                  .sync_bytes = buffer_bytes});
    while (!write_back.is_done()) {
      if (Status stepped = write_back.step(kStepBytes); !stepped.ok()) return stepped;
    }
  }
  if (Status made = files.create(checkpoint.first_file).status(); !made.ok()) return made;
  // The mark may name an offset that the new log has yet to reach.
  files.write_mark(encode_synced_mark({}), /*is_durable=*/true);
  return store_checkpoint(tables, checkpoint);
}

}  // namespace syntropy

// `syntropy backup`: create, archive, list and verify.
#include "tools/cli/backup.h"

#include <fmt/format.h>

#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>

#include "server/backup/backup_run.h"
#include "tools/cli/backup/remote_source.h"

namespace syntropy {
namespace {

struct BackupRequest : BackupOptions {
  NodeAddress address;
};

int write_backups(const BackupRequest& request) {
  Progress line;
  const BackupReport report = [&](const std::string& event) {
    line.clear();
    std::puts(event.c_str());
    std::fflush(stdout);
  };
  RemoteSource source(request.address, request.archives, report);
  Status done = run_backup(request, source, pulse_until_signal(line), report);
  line.clear();
  // A folder that is gone shows as a failed write. The nodes must not go on reporting its backups.
  if (!done.ok() && source.announced_ms() != 0) {
    const Status kept = BackupFolder::read_newest(request.location, source.announced_ms()).status();
    if (kept.is(StatusCode::kCorruption)) {
      source.announce_loss(kept, BackupLoss::kNewest);
      done = kept;
    }
  }
  return done.ok() ? kExitOk : report_failure(done);
}

Status known_damage(const BackupCatalog& catalog, const Backup& backup) {
  const Status chain = chain_of(catalog, backup).status();
  return chain.ok() ? backup.archive_damage : chain;
}

bool is_whole(const BackupCatalog& catalog, const Backup& backup) {
  return known_damage(catalog, backup).ok() && backup.archive_cut.ok();
}

void print_backup_table(const BackupCatalog& catalog) {
  constexpr std::string_view kColumns = "{:>6}  {:<11}  {:<27}  {:>6}  {:>13}  {:>10}  {}\n";
  fmt::print(kColumns, "backup", "kind", "as of", "shards", "keys", "size", "archived until");
  uint64_t archived_ms = 0;
  for (const auto& [number, backup] : catalog) {
    if (archived_ms != 0 && archived_ms + 1 < backup.time_ms)
      fmt::print("        gap of {:.3f} s\n",
                 static_cast<double>(backup.time_ms - archived_ms) / 1000);
    archived_ms = backup.archived_ms;
    if (const Status damage = known_damage(catalog, backup); !damage.ok()) {
      fmt::print("{:>6}  {}\n", number, damage.message());
      continue;
    }
    fmt::print(kColumns, number, backup.parent_id == 0 ? "full" : "incremental",
               moment_text(backup.time_ms), backup.shard_count(), with_separators(backup.keys),
               bytes_text(backup.rows_bytes + backup.archive_bytes()),
               archived_ms == 0 ? "-" : moment_text(backup.last_ms()));
    if (!backup.archive_cut.ok()) fmt::print("        {}\n", backup.archive_cut.message());
    for (const ArchiveEvent& event : backup.events) {
      fmt::print("        {:<11}  {:<27}  {}\n", fmt::format("event {}.{}", number, event.number),
                 moment_text(event.time_ms), event.text);
    }
  }
}

void print_backup_json(const BackupCatalog& catalog) {
  std::string_view before = "[";
  for (const auto& [number, backup] : catalog) {
    fmt::print(R"({}{{"backup": {}, "damaged": {}, "full": {}, "time_ms": {}, "last_ms": {}, )"
               R"("shards": {}, "keys": {}, "rows_bytes": {}, "changes_bytes": {}, "events": [)",
               std::exchange(before, ",\n "), number, !is_whole(catalog, backup),
               backup.parent_id == 0, backup.time_ms, backup.last_ms(), backup.shard_count(),
               backup.keys, backup.rows_bytes, backup.archive_bytes());
    std::string_view comma;
    for (const ArchiveEvent& event : backup.events) {
      fmt::print(
          R"({}{{"event": "{}.{}", "kind": "{}", "time_ms": {}, "text": {}}})",
          std::exchange(comma, ", "), number, event.number,
          event.kind == ArchiveEvent::Kind::kFlush ? "flush" : "mass-deletion", event.time_ms,
          nlohmann::json(event.text).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace));
    }
    std::fputs("]}", stdout);
  }
  std::puts("]");
}

int list_backups(const BackupLocation& location, bool as_json) {
  const Result<BackupFolder> folder = BackupFolder::open(location);
  if (!folder.ok()) return report_failure(folder.status());
  (as_json ? print_backup_json : print_backup_table)(folder->catalog());
  if (const Status shared = folder->check_shared(); !shared.ok()) {
    fmt::print(stderr, "{}\n", shared.message());
    return kExitUnhealthy;
  }
  for (const auto& [number, backup] : folder->catalog()) {
    if (!is_whole(folder->catalog(), backup)) return kExitUnhealthy;
  }
  return kExitOk;
}

int verify_backups(const BackupLocation& location, std::optional<uint64_t> only) {
  const Result<BackupFolder> folder = BackupFolder::open(location);
  if (!folder.ok()) return report_failure(folder.status());
  if (only && !folder->catalog().contains(*only))
    return report_failure(find_restore_point(folder->catalog(), only, {}).status());
  Progress line;
  const BackupPulse pulse = pulse_until_signal(line);
  int exit_code = kExitOk;
  for (const auto& [number, backup] : folder->catalog()) {
    if (only && only != number) continue;
    Status verified = verify_backup(*folder, backup, pulse);
    if (verified.ok() && !backup.archive_cut.ok()) {
      verified = Status::corruption(fmt::format("{}; it can be restored up to {}",
                                                backup.archive_cut.message(),
                                                moment_text(backup.last_ms())));
    }
    line.clear();
    if (!verified.ok() && !verified.is(StatusCode::kCorruption)) return report_failure(verified);
    fmt::print("backup {}: {}\n", number, verified.ok() ? "ok" : verified.message());
    if (!verified.ok()) exit_code = kExitUnhealthy;
  }
  return exit_code;
}

void add_backup_writer(CLI::App& command, bool archives, int* exit_code) {
  const auto options = std::make_shared<BackupRequest>();
  options->archives = archives;
  options->address.timeout_s = 10;
  add_folder_options(command, &options->location);
  add_address_options(command, &options->address);
  command.add_flag("--full", options->full, "Copy all rows, even if the last backup has them");
  command
      .add_option(
          "--keep-days", options->keep_days,
          "Remove backups that aren't needed to restore this many days back (default: keep all)")
      ->check(CLI::Range(0, 36'500));
  command.add_option("--wait", options->wait_s, "Seconds to try again if a shard is not ready")
      ->capture_default_str();
  if (archives) {
    command.add_option("--every", options->every_s, "Seconds between backups")
        ->capture_default_str()
        ->check(CLI::Range(1, 31'622'400));
  }
  command.callback([options, exit_code] { *exit_code = write_backups(*options); });
}

void add_backup_readers(CLI::App& backup, int* exit_code) {
  struct ReadOptions {
    BackupLocation location;
    bool as_json = false;
    std::optional<uint64_t> number;
  };
  const auto options = std::make_shared<ReadOptions>();
  CLI::App* const list = backup.add_subcommand(
      "list", "Show the backups, the times that can be restored, and flushes");
  add_folder_options(*list, &options->location);
  list->add_flag("--json", options->as_json, "Print JSON");
  list->callback(
      [options, exit_code] { *exit_code = list_backups(options->location, options->as_json); });
  CLI::App* const verify =
      backup.add_subcommand("verify", "Read the backups and check them; needs no node");
  add_folder_options(*verify, &options->location);
  verify->add_option("--backup", options->number, "Check only the backup with this number");
  verify->callback(
      [options, exit_code] { *exit_code = verify_backups(options->location, options->number); });
}

}  // namespace

void add_folder_access_options(CLI::App& command, BackupLocation* location) {
  command
      .add_option("--encryption-key-file", location->key_file,
                  "File with the key of an encrypted folder; a new folder is encrypted with it")
      ->envname("SYNTROPY_BACKUP_KEY_FILE")
      ->check(CLI::Validator([](const std::string& path) { return path.empty() ? "is empty" : ""; },
                             ""));
  command.add_option(
      "--s3-endpoint", location->s3_endpoint,
      "URL of the service for s3:// (default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon's)");
}

void add_folder_options(CLI::App& command, BackupLocation* location) {
  command.add_option("folder", location->folder, "Folder of the backups, or s3://BUCKET/FOLDER")
      ->required();
  add_folder_access_options(command, location);
}

BackupPulse pulse_until_signal(Progress& line) {
  catch_stop_signals();
  return [&line](std::string_view work, uint64_t done, uint64_t total) {
    if (!work.empty()) line.show(work, done, total);
    return has_stop_signal() ? Status::unavailable("interrupted") : Status();
  };
}

void add_backup_command(CLI::App& app, int* exit_code) {
  CLI::App* const backup =
      app.add_subcommand("backup", "Back up a node or a cluster to a folder or a bucket");
  backup->require_subcommand(1);
  backup->footer(
      "A backup has all shards as of one moment. Name any node of the cluster. If the folder has "
      "a\n"
      "backup, only the rows that differ are copied. 'syntropy restore' brings the data back.\n"
      "For s3://, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION. In place of\n"
      "the two keys, AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN will do.\n"
      "\n"
      "Exit code: 0 done; 1 a backup is damaged; 2 failed.\n"
      "\n"
      "Examples:\n"
      "  syntropy backup create backups -h db1\n"
      "  syntropy backup archive backups -h db1 --keep-days 7\n"
      "  syntropy backup archive s3://shop/db -h db1 --encryption-key-file backup.key\n"
      "  syntropy backup list backups\n"
      "  syntropy backup verify backups");
  add_backup_writer(*backup->add_subcommand("create", "Take one backup"), false, exit_code);
  add_backup_writer(
      *backup->add_subcommand("archive", "Take backups and save all changes, until stopped"), true,
      exit_code);
  add_backup_readers(*backup, exit_code);
}

}  // namespace syntropy
